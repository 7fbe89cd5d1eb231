//! Manifests and parameters that users pass to commands.
//!
//! This folder needs no cluster, and may use no command.

mod hints;
pub(crate) mod loads;
pub(crate) mod manifest;
pub(crate) mod parameters;
pub(crate) mod runs;
pub(crate) mod schema;
pub(crate) mod text;
