//! Small charts of the page, as SVG. They need no script.
//!
//! This folder may use the data of a report.

pub(crate) mod bars;
pub(crate) mod phases;
pub(crate) mod plots;
pub(crate) mod svg;
