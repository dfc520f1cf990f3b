//! What a backslash makes of the characters behind it.

use std::fmt::Write as _;

use super::sets::{self, Set};
use super::translator::Translator;
use super::{Dialect, Error};

/// Something that matches one character.
pub(super) enum Atom {
    Char(char),
    /// With case folding applied.
    Set(Set),
}

/// Escapes each character between `\Q` and `\E`.
pub(super) fn expand_quotes(mut rest: &str) -> String {
    let mut text = String::new();
    while let Some((before, after)) = rest.split_once('\\') {
        text += before;
        let mut chars = after.chars();
        let escaped = chars.next();
        rest = chars.as_str();
        if escaped == Some('Q') {
            let quoted;
            (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
            quoted
                .chars()
                .for_each(|it| _ = write!(text, r"\x{{{:X}}}", u32::from(it)));
        } else {
            text.push('\\');
            text.extend(escaped);
        }
    }
    text + rest
}

impl Translator<'_> {
    pub(super) fn atom(&mut self, first: char) -> Result<Atom, Error> {
        if first != '\\' {
            return Ok(Atom::Char(first));
        }
        let letter = self
            .next_char()
            .ok_or_else(|| Error::new("trailing backslash at end of expression"))?;
        let set = match letter.to_ascii_lowercase() {
            'p' => self.property()?,
            'd' => self.posix("digit")?,
            'w' => self.posix("word")?,
            's' if self.is_java() => self.posix("space")?,
            's' => sets::of_chars("\t\n\x0c\r "),
            'h' if self.is_java() => self.look_up(r"[\t\p{Zs}\u180e]")?,
            'v' if self.is_java() => sets::of_chars("\n\x0b\x0c\r\u{85}\u{2028}\u{2029}"),
            _ => {
                let escaped = self.code_point(letter).and_then(char::from_u32);
                return escaped
                    .map(Atom::Char)
                    .ok_or_else(|| Error::new(format!(r"invalid escape sequence: `\{letter}`")));
            }
        };
        Ok(Atom::Set(if letter.is_uppercase() {
            sets::negated(set)
        } else {
            set
        }))
    }

    fn code_point(&mut self, letter: char) -> Option<u32> {
        match (letter, self.dialect) {
            ('a', _) => Some(0x07),
            ('t', _) => Some(0x09),
            ('n', _) => Some(0x0a),
            ('v', _) => Some(0x0b),
            ('f', _) => Some(0x0c),
            ('r', _) => Some(0x0d),
            ('x', _) if self.eat("{") => self.number(16, 1, 8).filter(|_| self.eat("}")),
            ('x', _) => self.number(16, 2, 2),
            ('e', Dialect::Java) => Some(0x1b),
            ('c', Dialect::Java) => self.next_char().map(|it| u32::from(it) ^ 0x40),
            ('u', _) => match self.number(16, 4, 4)? {
                high @ 0xd800..0xdc00 if self.eat(r"\u") => {
                    let low = self.number(16, 4, 4).filter(|it| (0xdc00..0xe000).contains(it))?;
                    Some(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00))
                }
                unit => Some(unit),
            },
            ('0', Dialect::Java) if self.rest.starts_with(['0', '1', '2', '3']) => self.number(8, 1, 3),
            ('0', Dialect::Java) => self.number(8, 1, 2),
            ('0', Dialect::Re2) => self.number(8, 1, 2).or(Some(0)),
            ('1'..='7', Dialect::Re2) => {
                let two_digits = letter.to_digit(8)? * 8 + self.number(8, 1, 1)?;
                Some(
                    self.number(8, 1, 1)
                        .map_or(two_digits, |third| two_digits * 8 + third),
                )
            }
            _ => (!letter.is_ascii_alphanumeric()).then_some(letter.into()),
        }
    }

    fn number(&mut self, radix: u32, digits_min: usize, digits_max: usize) -> Option<u32> {
        let length = self
            .rest
            .chars()
            .take(digits_max)
            .take_while(|it| it.is_digit(radix))
            .count();
        let digits;
        (digits, self.rest) = self.rest.split_at(length);
        u32::from_str_radix(digits, radix)
            .ok()
            .filter(|_| length >= digits_min)
    }
}
