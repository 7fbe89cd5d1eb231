//! Types that are generated from the list of fault kinds.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{
    ClientsFault, DeleteFault, DnsFault, FaultLifetime, FaultSpec, NetworkFault, NodeFault, PatchFault, PodKillFault,
    ProcessFault, ResourceFault, ScaleFault, StressFault, ToxiproxyFault, VolumeFillFault,
};
use crate::{each_fault, fault_kinds};

macro_rules! declare {
    (() $($(#[$doc:meta])* $field:ident $name:literal $variant:ident($type:ident);)+) => {
        /// Fault to inject. Exactly one of the kinds is set.
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
        #[serde(rename_all = "camelCase")]
        pub struct FaultBody {
            $(
                $(#[$doc])*
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub $field: Option<Box<$type>>,
            )+
        }

        impl FaultBody {
            /// Returns the fault, or `None` unless exactly one kind is set.
            pub fn fault(&self) -> Option<Fault> {
                let mut set = [$(self.$field.clone().map(Fault::$variant)),+].into_iter().flatten();
                set.next().filter(|_| set.next().is_none())
            }
        }

        /// Fault of any kind.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Fault {
            $(
                $(#[$doc])*
                $variant(Box<$type>),
            )+
        }

        /// Kind of a fault, without its fields.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray, strum::IntoStaticStr)]
        pub enum FaultType {
            $(
                $(#[$doc])*
                #[strum(serialize = $name)]
                $variant,
            )+
        }

        impl FaultType {
            /// Returns the API version and kind of the objects that the fault affects. `None` if it can affect any kind.
            pub const fn target_kind(self) -> Option<(&'static str, &'static str)> {
                match self {
                    $(Self::$variant => <$type as FaultSpec>::TARGET_KIND,)+
                }
            }
        }

        impl Fault {
            /// Names of all kinds in a manifest.
            pub const KINDS: &[&str] = &[$($name),+];

            /// Returns the kind of the fault.
            pub const fn type_(&self) -> FaultType {
                match self {
                    $(Self::$variant(_) => FaultType::$variant,)+
                }
            }
        }
    };
}

fault_kinds!([declare]());

impl Fault {
    /// Returns the name of the kind in a manifest.
    pub fn kind(&self) -> &'static str {
        self.type_().into()
    }

    /// Returns the API version and kind of the objects that the fault affects. `None` if it can affect any kind.
    pub const fn hits(&self) -> Option<(&'static str, &'static str)> {
        self.type_().target_kind()
    }

    /// Returns whether the fault must be reverted.
    pub fn lifetime(&self) -> FaultLifetime {
        each_fault!(self, it => it.lifetime())
    }

    /// Returns whether the fault affects objects that `target` selects.
    pub fn has_target(&self) -> bool {
        each_fault!(self, it => it.has_target())
    }

    /// Checks rules that the schema can't express. Returns the invalid field and the accepted values.
    pub fn problem(&self) -> Option<(&'static str, String)> {
        each_fault!(self, it => it.problem())
    }
}
