//! Charts of the HTML report, as SVG.
//!
//! This folder may use the data of a report.

pub(crate) mod load_plots;
pub(crate) mod plots;
pub(crate) mod svg;
pub(crate) mod timeline;
