//! Problems that a worker notices, and that don't fail its load.

use serde::{Deserialize, Serialize};

/// Problem of a load or its script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Warning {
    ManyUrls,
    RepeatedVuNumbers,
    MultipliedShape,
    KilledAfterStop,
    PublicConnectionTimeout,
    /// Warning of a later version.
    #[serde(other)]
    Unknown,
}

impl Warning {
    /// Returns the problem and its cure.
    pub const fn message(self) -> &'static str {
        match self {
            Self::ManyUrls => {
                "k6 keeps about 10 KB for each distinct URL, and will run out of memory; give such requests the tag name"
            }
            Self::RepeatedVuNumbers => "__VU starts at 1 on each worker; use exec.vu.idInTest",
            Self::MultipliedShape => {
                "each worker starts all users of the LoadTestShape; to divide them, set locust.shareShape"
            }
            Self::KilledAfterStop => {
                "the script was killed because it took too long to stop, so its exit code is unknown"
            }
            Self::PublicConnectionTimeout => {
                "connections to a public address time out, and their replacement may have used up the ports of a NAT gateway; \
                 set connectionLifetime above 30s"
            }
            Self::Unknown => "a worker has a warning that needs a newer operator",
        }
    }
}
