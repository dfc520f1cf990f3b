//! One line of the audit log: an object of JSON whose members are texts, whatever a client has put into them.

use std::fmt::Write as _;

use crate::request::ConnectionInfo;

/// The characters of a text that are written; an ellipsis stands for the rest.
const TEXT_MAX: usize = 1024;

/// A line that is being made.
pub(super) struct Line(String);

impl Line {
    /// Begins with the time and the kind of event.
    pub(super) fn of(event: &str) -> Line {
        Line(format!(r#"{{"time":"{:.3}""#, jiff::Timestamp::now())).with("event", event)
    }

    /// Adds who is at the other end of a connection, and where.
    pub(super) fn by(self, connection: &ConnectionInfo) -> Line {
        self.with("principal", &connection.principal)
            .with("address", &connection.peer.ip().to_string())
            .with("listener", &connection.listener.name)
    }

    /// Adds a member.
    pub(super) fn with(mut self, name: &'static str, text: &str) -> Line {
        let line = &mut self.0;
        let _ = write!(line, r#","{name}":""#);
        let mut letters = text.chars();
        for letter in letters.by_ref().take(TEXT_MAX) {
            match letter {
                '"' | '\\' => line.extend(['\\', letter]),
                // Some readers end a line at the last two.
                '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' => {
                    let _ = write!(line, "\\u{:04x}", u32::from(letter));
                }
                _ => line.push(letter),
            }
        }
        line.extend(letters.next().map(|_| '…'));
        line.push('"');
        self
    }

    /// How long it is so far.
    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    /// The line, with its end.
    pub(super) fn finish(mut self) -> String {
        self.0.push_str("}\n");
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_ends_its_member_or_its_line_and_none_is_endless() {
        let line = Line::of("test").with("name", "a\",\"b\\\n\u{1b}é").finish();
        let (time, rest) = line.split_once(',').unwrap();
        assert!(
            time.starts_with(r#"{"time":"2"#) && time.ends_with("Z\""),
            "{time}"
        );
        assert_eq!(
            rest,
            concat!(r#""event":"test","name":"a\",\"b\\\u000a\u001bé"}"#, "\n")
        );
        let long = Line::of("test").with("name", &"n".repeat(30_000)).finish();
        assert!(long.len() < 2 * TEXT_MAX && long.ends_with("n…\"}\n"));
    }
}
