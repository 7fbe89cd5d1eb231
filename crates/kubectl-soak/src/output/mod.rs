//! Text for terminals.
//!
//! This folder may use the reports, but no command.

pub(crate) mod findings;
pub(crate) mod markdown;
pub(crate) mod print;
pub(crate) mod progress;
pub(crate) mod screen;
pub(crate) mod table;
pub(crate) mod text;
