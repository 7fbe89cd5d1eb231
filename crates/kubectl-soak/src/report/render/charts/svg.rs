//! SVG drawings with axes. Colors are CSS classes of the page, so that they adapt to light and dark mode.

use std::fmt::Write;

use soak_api::unit::{Dimension, Unit};

/// SVG drawing. The origin of its coordinates is the upper left corner.
pub(crate) struct Svg {
    width: f64,
    height: f64,
    title: String,
    body: String,
}

impl Svg {
    /// Creates a drawing. Screen readers read the title.
    pub(crate) fn new(width: f64, height: f64, title: &str) -> Self {
        Self { width, height, title: title.to_owned(), body: String::new() }
    }

    /// Adds a rectangle with an optional tooltip. Narrow rectangles are widened to stay visible.
    pub(crate) fn rect(&mut self, class: &str, (x, y): (f64, f64), (width, height): (f64, f64), hint: &str) {
        let width = width.max(0.75);
        self.push(format_args!(
            r#"<rect class="{class}" x="{x:.1}" y="{y:.1}" width="{width:.1}" height="{height:.1}""#
        ));
        if hint.is_empty() {
            self.push(format_args!("/>"));
        } else {
            self.push(format_args!("><title>{}</title></rect>", escape(hint)));
        }
    }

    pub(crate) fn line(&mut self, class: &str, (x1, y1): (f64, f64), (x2, y2): (f64, f64)) {
        self.push(format_args!(r#"<line class="{class}" x1="{x1:.1}" y1="{y1:.1}" x2="{x2:.1}" y2="{y2:.1}"/>"#));
    }

    /// Adds text. The CSS class determines its alignment.
    pub(crate) fn text(&mut self, class: &str, (x, y): (f64, f64), text: &str) {
        self.push(format_args!(r#"<text class="{class}" x="{x:.1}" y="{y:.1}">{}</text>"#, escape(text)));
    }

    /// Adds dots as a single element, because thousands of elements would slow down the page.
    pub(crate) fn dots(&mut self, class: &str, points: impl IntoIterator<Item = (f64, f64)>) {
        let mut path = String::new();
        for (x, y) in points {
            let _ = write!(path, "M{x:.1} {y:.1}h0");
        }
        if !path.is_empty() {
            self.push(format_args!(r#"<path class="{class}" d="{path}"/>"#));
        }
    }

    fn push(&mut self, text: std::fmt::Arguments<'_>) {
        // Writing to a string can't fail.
        let _ = self.body.write_fmt(text);
    }

    /// Returns the drawing as an HTML element.
    pub(crate) fn finish(self) -> String {
        let Self { width, height, title, body } = self;
        let title = escape(&title);
        format!(
            r#"<svg viewBox="0 0 {width:.0} {height:.0}" width="{width:.0}" height="{height:.0}" role="img" aria-label="{title}">{body}</svg>"#
        )
    }
}

/// Escapes text for HTML elements and attributes. Removes control characters, which XML doesn't allow.
pub(crate) fn escape(text: &str) -> String {
    let mut plain = soak_api::text::without_colors(text);
    plain.retain(|c| !c.is_control() || c == '\n' || c == '\t');
    quick_xml::escape::escape(plain).into_owned()
}

/// Linear scale from values to coordinates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scale {
    low: f64,
    high: f64,
    from: f64,
    to: f64,
}

impl Scale {
    /// Creates a scale that maps `low` to `from` and `high` to `to`. An empty range of values is widened.
    pub(crate) fn new((low, high): (f64, f64), (from, to): (f64, f64)) -> Self {
        if high > low {
            return Self { low, high, from, to };
        }
        let margin = if low == 0.0 { 1.0 } else { low.abs() * 0.1 };
        Self { low: low - margin, high: low + margin, from, to }
    }

    /// Returns the coordinate of a value. Values outside the range are moved to its nearest end.
    pub(crate) fn at(&self, value: f64) -> f64 {
        let share = (value / (self.high - self.low) - self.low / (self.high - self.low)).clamp(0.0, 1.0);
        self.from + share * (self.to - self.from)
    }

    /// Returns about `count` round numbers in the range.
    pub(crate) fn ticks(&self, count: u32) -> Vec<f64> {
        let rough = (self.high - self.low) / f64::from(count.max(1));
        self.round_ticks(count, &[1.0, 2.0, 5.0, 10.0], 10_f64.powf(rough.log10().floor()))
    }

    /// Returns about `count` values in the range that are round when they are formatted in their unit.
    pub(crate) fn ticks_in(&self, count: u32, unit: &str) -> Vec<f64> {
        let unit = Unit::from_symbol(unit);
        let largest = unit.to_base(self.low.abs().max(self.high.abs()));
        let size = unit.express(match unit.dimension() {
            Dimension::Size => 1_024_f64.powf(largest.max(1.0).log(1_024.0).floor()),
            Dimension::Time if largest >= 3.0 * 3_600.0 => 3_600.0,
            Dimension::Time if largest >= 180.0 => 60.0,
            _ => return self.ticks(count),
        });
        let inner = Self { low: self.low / size, high: self.high / size, ..*self };
        inner.ticks(count).into_iter().map(|tick| tick * size).collect()
    }

    /// Returns about `count` round times in the range, in seconds.
    pub(crate) fn time_ticks(&self, count: u32) -> Vec<f64> {
        let (unit, steps): (f64, &[f64]) = match (self.high - self.low) / f64::from(count) {
            each if each > 43_200.0 => (86_400.0, &[1.0, 2.0, 7.0, 14.0, 28.0]),
            each if each > 1_800.0 => (3_600.0, &[1.0, 2.0, 3.0, 6.0, 12.0]),
            each if each > 30.0 => (60.0, &[1.0, 2.0, 5.0, 10.0, 15.0, 30.0]),
            each if each > 1.0 => (1.0, &[2.0, 5.0, 10.0, 15.0, 30.0]),
            _ => return self.ticks(count),
        };
        self.round_ticks(count, steps, unit)
    }

    /// Returns the multiples of the first step that is large enough. `steps` are multiples of `unit`.
    fn round_ticks(&self, count: u32, steps: &[f64], unit: f64) -> Vec<f64> {
        let rough = (self.high - self.low) / f64::from(count.max(1));
        let step =
            steps.iter().map(|step| step * unit).find(|step| *step >= rough).unwrap_or((rough / unit).ceil() * unit);
        if !step.is_finite() || step <= 0.0 {
            return Vec::new();
        }
        let mut ticks = Vec::new();
        let mut tick = (self.low / step).ceil() * step;
        while tick <= self.high + step * 1e-9 && ticks.len() < 50 {
            ticks.push(if tick.abs() < step * 1e-9 { 0.0 } else { tick });
            tick += step;
        }
        ticks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_in_text_is_escaped() {
        let mut svg = Svg::new(10.0, 10.0, "<\"'&>\u{7}");
        svg.text("t", (1.0, 2.0), "</svg><script>");
        svg.rect("r", (0.0, 0.0), (0.0, 1.0), "\"><b>");
        let text = svg.finish();
        assert!(!text.contains("<script"), "{text}");
        assert!(!text.contains("<b>"), "{text}");
        assert!(!text.contains('\u{7}'), "{text}");
    }

    #[test]
    fn ticks_are_round_and_few() {
        let scale = |low, high| Scale::new((low, high), (0.0, 100.0));
        assert_eq!(scale(0.0, 97.0).ticks(5), [0.0, 20.0, 40.0, 60.0, 80.0]);
        assert_eq!(scale(-1.0, 1.0).ticks(4), [-1.0, -0.5, 0.0, 0.5, 1.0]);
        assert_eq!(scale(0.0, 86_400.0).time_ticks(5), [0.0, 21_600.0, 43_200.0, 64_800.0, 86_400.0]);
        assert_eq!(scale(0.0, 300.0).time_ticks(5), [0.0, 60.0, 120.0, 180.0, 240.0, 300.0]);
        assert_eq!(scale(0.0, 200.0).time_ticks(5), [0.0, 60.0, 120.0, 180.0]);
        assert_eq!(scale(0.0, 12_000.0).time_ticks(5), [0.0, 3_600.0, 7_200.0, 10_800.0]);
        for (low, high) in [(0.0, 0.0), (5.0, 5.0), (f64::MIN, f64::MAX), (0.0, 1e-300), (1e300, 1.1e300)] {
            let scale = scale(low, high);
            assert!(scale.ticks(5).len() <= 12 && scale.time_ticks(5).len() <= 50, "{low} to {high}");
            assert!((0.0..=100.0).contains(&scale.at(low)), "{low} to {high}");
        }
    }
}
