//! Last line of a terminal, which shows what a command is waiting for.

use std::{
    sync::{LazyLock, OnceLock},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};

static LINE: OnceLock<ProgressBar> = OnceLock::new();
static IS_VISIBLE: LazyLock<bool> = LazyLock::new(|| !ProgressBar::new_spinner().is_hidden());

/// Returns whether standard error is a terminal that can redraw a line.
pub(crate) fn is_visible() -> bool {
    *IS_VISIBLE
}

pub(crate) fn show(text: &str) {
    let line = LINE.get_or_init(|| {
        let style = ProgressStyle::with_template("  {spinner:.cyan}        {wide_msg}");
        let line = ProgressBar::new_spinner().with_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()));
        line.enable_steady_tick(Duration::from_millis(200));
        line
    });
    line.set_message(soak_api::text::printable(text));
}

pub(crate) fn clear() {
    if let Some(line) = LINE.get() {
        line.finish_and_clear();
    }
}

/// Hides the line while a function writes others.
pub(super) fn suspend<T>(write: impl FnOnce() -> T) -> T {
    match LINE.get() {
        Some(line) => line.suspend(write),
        None => write(),
    }
}
