//! Tables that the page and the Markdown file share.

use serde::Serialize;

/// Cell without a value.
pub(super) const NONE: &str = "–";

/// Table without empty columns.
#[derive(Serialize)]
pub(super) struct Table {
    pub(super) columns: Vec<&'static str>,
    pub(super) rows: Vec<Row>,
}

#[derive(Serialize)]
pub(super) struct Row {
    pub(super) name: String,
    pub(super) cells: Vec<String>,
}

impl Table {
    /// Creates a table from rows with their names.
    pub(super) fn new<const N: usize>(
        columns: [&'static str; N],
        rows: impl Iterator<Item = (String, [String; N])>,
    ) -> Self {
        let rows: Vec<_> = rows.collect();
        let has_value = |column: &usize| rows.iter().any(|(_, cells)| !["", NONE].contains(&cells[*column].as_str()));
        let kept: Vec<usize> = (0..N).filter(has_value).collect();
        let row = |(name, mut cells): (String, [String; N])| Row {
            name,
            cells: kept.iter().map(|column| std::mem::take(&mut cells[*column])).collect(),
        };
        Self {
            columns: kept.iter().map(|column| columns[*column]).collect(),
            rows: rows.into_iter().map(row).collect(),
        }
    }
}
