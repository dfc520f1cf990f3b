//! Families of samples, each with its help and type: in the text format of Prometheus, version 0.0.4, or in OTLP's JSON.

use std::fmt::{self, Display, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};

use model::write_json_string;

/// How the page is announced.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Closes a family in OTLP: only the next one, or the end of the page, says that it is over.
const FAMILY_END: &str = "]}}";

/// What a family may take, about: clients choose how many groups there are, and their names.
const FAMILY_BYTES_MAX: usize = 16 << 20;

/// What a family's values mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It only rises, but for a restart.
    Counter,
    /// It goes up and down.
    Gauge,
}

/// A page under way.
#[derive(Debug, Default)]
pub struct Page {
    text: String,
    format: Format,
    /// Samples for which their families had no room.
    left_out: u64,
}

/// How samples are written.
#[derive(Debug, Default)]
pub enum Format {
    /// For Prometheus.
    #[default]
    Text,
    /// The elements of `metrics` in OTLP.
    Otlp {
        /// When counters were 0, in nanoseconds since 1970.
        since: u128,
        /// When the samples are taken.
        now: u128,
    },
}

impl Page {
    /// An empty page of that format.
    pub fn of(format: Format) -> Page {
        Page {
            format,
            ..Page::default()
        }
    }

    /// Begins a family. What follows until the next one belongs to it.
    fn family(&mut self, name: &'static str, kind: Kind, help: &str) -> Family<'_> {
        Family {
            start: self.text.len(),
            page: self,
            name,
            kind,
            help: help.to_owned(),
            has_begun: false,
        }
    }

    /// A family with one value.
    pub(crate) fn one(&mut self, name: &'static str, kind: Kind, help: &str, value: impl Display) {
        self.family(name, kind, help).add(&[], value);
    }

    /// One value that goes up and down.
    pub fn gauge(&mut self, name: &'static str, help: &str, value: impl Display) {
        self.one(name, Kind::Gauge, help, value);
    }

    /// One value that only rises.
    pub fn counter(&mut self, name: &'static str, help: &str, count: &AtomicU64) {
        self.one(name, Kind::Counter, help, count.load(Ordering::Relaxed));
    }

    /// Begins a family of values that go up and down.
    pub fn gauges(&mut self, name: &'static str, help: &str) -> Family<'_> {
        self.family(name, Kind::Gauge, help)
    }

    /// Begins a family of values that only rise.
    pub fn counters(&mut self, name: &'static str, help: &str) -> Family<'_> {
        self.family(name, Kind::Counter, help)
    }

    /// How many samples are missing so far.
    pub fn left_out(&self) -> u64 {
        self.left_out
    }

    pub fn finish(mut self) -> String {
        if matches!(self.format, Format::Otlp { .. }) && !self.text.is_empty() {
            self.text.push_str(FAMILY_END);
        }
        self.text
    }
}

/// A family; one without samples is left out.
pub struct Family<'p> {
    page: &'p mut Page,
    /// Where it begins in the page.
    start: usize,
    name: &'static str,
    kind: Kind,
    help: String,
    has_begun: bool,
}

impl Family<'_> {
    /// Adds a sample. Labels with an empty value say nothing, and are kept: a dashboard may select by that.
    pub fn add(&mut self, labels: &[(&str, &str)], value: impl Display) {
        if self.page.text.len() - self.start >= FAMILY_BYTES_MAX {
            self.page.left_out += 1;
            return;
        }
        let is_first = !std::mem::replace(&mut self.has_begun, true);
        // A text takes everything that is written to it.
        let _ = match self.page.format {
            Format::Text => self.add_text(is_first, labels, value),
            Format::Otlp { since, now } => self.add_point(is_first, (since, now), labels, value),
        };
    }

    fn add_text(&mut self, is_first: bool, labels: &[(&str, &str)], value: impl Display) -> fmt::Result {
        let text = &mut self.page.text;
        if is_first {
            let kind = match self.kind {
                Kind::Counter => "counter",
                Kind::Gauge => "gauge",
            };
            writeln!(text, "# HELP {} {}", self.name, self.help)?;
            writeln!(text, "# TYPE {} {kind}", self.name)?;
        }
        text.push_str(self.name);
        for (place, (label, value)) in labels.iter().enumerate() {
            text.push(if place == 0 { '{' } else { ',' });
            write!(text, "{label}=")?;
            quote_label(text, value);
        }
        if !labels.is_empty() {
            text.push('}');
        }
        writeln!(text, " {value}")
    }

    fn add_point(
        &mut self,
        is_first: bool,
        (since, now): (u128, u128),
        labels: &[(&str, &str)],
        value: impl Display,
    ) -> fmt::Result {
        let text = &mut self.page.text;
        if is_first {
            if !text.is_empty() {
                text.push_str(FAMILY_END);
                text.push(',');
            }
            write!(text, "{{\"name\":\"{}\",\"description\":", self.name)?;
            write_json_string(text, &self.help)?;
            text.push_str(match self.kind {
                Kind::Counter => {
                    ",\"sum\":{\"aggregationTemporality\":2,\"isMonotonic\":true,\"dataPoints\":["
                }
                Kind::Gauge => ",\"gauge\":{\"dataPoints\":[",
            });
        } else {
            text.push(',');
        }
        write!(text, "{{\"timeUnixNano\":\"{now}\"")?;
        if self.kind == Kind::Counter {
            write!(text, ",\"startTimeUnixNano\":\"{since}\"")?;
        }
        text.push_str(",\"attributes\":[");
        for (place, (label, value)) in labels.iter().enumerate() {
            text.push_str(if place == 0 { "" } else { "," });
            attribute(text, label, value)?;
        }
        write!(text, "],\"asDouble\":{value}}}")
    }
}

/// An attribute of OTLP.
pub fn attribute(text: &mut String, key: &str, value: &str) -> fmt::Result {
    write!(text, "{{\"key\":\"{key}\",\"value\":{{\"stringValue\":")?;
    write_json_string(text, value)?;
    text.push_str("}}");
    Ok(())
}

/// Writes a label value. The text format has only these three escapes, and takes any other character as it is.
fn quote_label(text: &mut String, value: &str) {
    text.push('"');
    for letter in value.chars() {
        match letter {
            '\\' => text.push_str("\\\\"),
            '"' => text.push_str("\\\""),
            '\n' => text.push_str("\\n"),
            letter => text.push(letter),
        }
    }
    text.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_families_with_their_samples_and_no_others() {
        let mut page = Page::default();
        page.one("up", Kind::Gauge, "Whether it is.", 1);
        page.family("nothing", Kind::Gauge, "Never seen.");
        let mut family = page.family("bytes_total", Kind::Counter, "Bytes.");
        family.add(&[("group", "a\"b\\c\nd"), ("topic", "")], 7);
        family.add(&[("group", "e")], 0.5);
        assert_eq!(
            page.finish(),
            "# HELP up Whether it is.\n# TYPE up gauge\nup 1\n\
             # HELP bytes_total Bytes.\n# TYPE bytes_total counter\n\
             bytes_total{group=\"a\\\"b\\\\c\\nd\",topic=\"\"} 7\nbytes_total{group=\"e\"} 0.5\n"
        );
    }

    #[test]
    fn the_same_page_is_otlp() {
        let mut page = Page::of(Format::Otlp { since: 1, now: 2 });
        page.one("up", Kind::Gauge, "Whether it is.", 1);
        page.family("nothing", Kind::Gauge, "Never seen.");
        let mut family = page.family("bytes_total", Kind::Counter, "Bytes.");
        family.add(&[("group", "a\"b\\c\nd")], 7);
        family.add(&[], 0.5);
        assert_eq!(
            page.finish(),
            r#"{"name":"up","description":"Whether it is.","gauge":{"dataPoints":[{"timeUnixNano":"2","attributes":[],"asDouble":1}]}},"#
                .to_owned()
                + r#"{"name":"bytes_total","description":"Bytes.","sum":{"aggregationTemporality":2,"isMonotonic":true,"dataPoints":["#
                + r#"{"timeUnixNano":"2","startTimeUnixNano":"1","attributes":[{"key":"group","value":{"stringValue":"a\"b\\c\nd"}}],"asDouble":7},"#
                + r#"{"timeUnixNano":"2","startTimeUnixNano":"1","attributes":[],"asDouble":0.5}]}}"#
        );
    }

    #[test]
    fn labels_keep_their_control_characters() {
        let otlp = Format::Otlp { since: 1, now: 2 };
        for (format, expected) in [
            (Format::Text, "{group=\"a \t\r\0\x1f\\n\\\\tb\"} 1\n"),
            (otlp, r#""a \t\r\u0000\u001F\n\\tb""#),
        ] {
            let mut page = Page::of(format);
            page.gauges("lag", "").add(&[("group", "a \t\r\0\x1f\n\\tb")], 1);
            let text = page.finish();
            assert!(text.contains(expected), "{text:?}");
        }
    }

    #[test]
    fn a_family_is_bounded_and_keeps_no_other_from_the_page() {
        let (mut page, name) = (Page::default(), "g".repeat(1 << 20));
        let mut family = page.family("many", Kind::Gauge, "");
        for _ in 0..20 {
            family.add(&[("group", &name)], 1);
        }
        page.one("up", Kind::Gauge, "", 1);
        assert_eq!(page.left_out(), 4);
        let text = page.finish();
        assert!(text.len() < FAMILY_BYTES_MAX + name.len() && text.ends_with("\nup 1\n"));
    }
}
