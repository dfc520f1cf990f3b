//! Groups, flags, anchors and quantifiers. Flags are applied here and never passed on, since the engines' flags differ from Java's.

use std::fmt::Write as _;

use super::sets::{self, Set};
use super::{Alphabet, Dialect, Error};

/// `\p{L}` alone is translated to about 5 KiB.
const OUTPUT_BYTES_MAX: usize = 256 << 10;
/// RE2/J's limit.
const REPEATS_MAX: u32 = 1000;

#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    pub(super) ignore_case: bool,
    pub(super) unicode_case: bool,
    pub(super) unicode_classes: bool,
    multi_line: bool,
    dot_all: bool,
    unix_lines: bool,
    comments: bool,
    ungreedy: bool,
}

pub(super) struct Translator<'p> {
    pub(super) rest: &'p str,
    pub(super) dialect: Dialect,
    pub(super) flags: Flags,
    /// Lookups in Unicode's tables so far.
    pub(super) lookups: usize,
    alphabet: Alphabet,
    /// The flags outside each open group.
    outer_flags: Vec<Flags>,
    captures: u32,
    output: String,
}

/// The pattern in the syntax of the crate `regex`, in bounded time and memory. Java's look-around, atomic groups and back
/// references come out in the syntax of `fancy-regex`.
pub fn translate(pattern: &str, dialect: Dialect, alphabet: Alphabet) -> Result<String, Error> {
    let is_re2 = dialect == Dialect::Re2;
    let mut translator = Translator {
        rest: &super::escapes::expand_quotes(pattern),
        dialect,
        flags: Flags {
            unicode_case: is_re2,
            unix_lines: is_re2,
            ..Flags::default()
        },
        lookups: 0,
        alphabet,
        outer_flags: Vec::new(),
        captures: 0,
        output: String::new(),
    };
    while let Some(first) = translator.next_token() {
        translator.item(first)?;
        if translator.output.len() > OUTPUT_BYTES_MAX {
            return Err(Error::new(
                "larger than the limit of 256 KiB once its classes are expanded",
            ));
        }
    }
    match translator.outer_flags.is_empty() {
        true => Ok(translator.output),
        false => Err(Error::new("missing closing )")),
    }
}

impl<'p> Translator<'p> {
    pub(super) fn is_java(&self) -> bool {
        self.dialect == Dialect::Java
    }

    pub(super) fn next_char(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    /// The next character outside the white space and comments of `(?x)`.
    pub(super) fn next_token(&mut self) -> Option<char> {
        loop {
            match self.next_char()? {
                ' ' | '\t'..='\r' if self.flags.comments => {}
                '#' if self.flags.comments => _ = self.take_while(|it| it != '\n'),
                token => return Some(token),
            }
        }
    }

    pub(super) fn eat(&mut self, prefix: &str) -> bool {
        self.rest
            .strip_prefix(prefix)
            .map(|rest| self.rest = rest)
            .is_some()
    }

    pub(super) fn take_while(&mut self, wanted: fn(char) -> bool) -> &'p str {
        let taken;
        (taken, self.rest) = self
            .rest
            .split_at(self.rest.find(|it| !wanted(it)).unwrap_or(self.rest.len()));
        taken
    }

    fn item(&mut self, first: char) -> Result<(), Error> {
        match first {
            '(' => self.open_group()?,
            ')' => {
                self.flags = self
                    .outer_flags
                    .pop()
                    .ok_or_else(|| Error::new("unmatched closing )"))?;
                self.output.push(')');
            }
            '^' | '$' if self.flags.multi_line => _ = write!(self.output, "(?m:{first})"),
            '^' | '$' | '|' => self.output.push(first),
            '*' | '+' | '?' => self.quantifier(&first.to_string())?,
            '{' => match self.repeat_counts()? {
                Some(counts) => self.quantifier(&format!("{{{counts}}}"))?,
                None if self.is_java() => return Err(Error::new(r"illegal repetition; write a brace as \{")),
                None => self.output += r"\{",
            },
            '\\' if self.assertion_or_reference()? => {}
            _ => {
                let set = match first {
                    '.' => self.dot(),
                    '[' => self.class(0)?,
                    _ => self.atom(first).and_then(|atom| self.set_of(atom))?,
                };
                sets::write(&mut self.output, set, self.alphabet);
            }
        }
        Ok(())
    }

    fn dot(&self) -> Set {
        sets::negated(sets::of_chars(match self.alphabet {
            _ if self.flags.dot_all => "",
            _ if self.flags.unix_lines => "\n",
            Alphabet::Unicode => "\n\r\u{85}\u{2028}\u{2029}",
            Alphabet::Bytes | Alphabet::Ascii => "\n\r",
        }))
    }

    /// `2`, `2,` or `2,5`, if that and `}` follow.
    fn repeat_counts(&mut self) -> Result<Option<&'p str>, Error> {
        let start = self.rest;
        let counts = self.take_while(|it| it.is_ascii_digit() || it == ',');
        let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
        if least.is_empty() || most.contains(',') || !self.eat("}") {
            self.rest = start;
            return Ok(None);
        }
        let most = if most.is_empty() { least } else { most };
        match (least.parse::<u32>(), most.parse::<u32>()) {
            (Ok(least), Ok(most)) if least <= most && (self.is_java() || most <= REPEATS_MAX) => {
                Ok(Some(counts))
            }
            _ => Err(Error::new(format!("invalid repeat count: `{{{counts:.30}}}`"))),
        }
    }

    fn quantifier(&mut self, quantifier: &str) -> Result<(), Error> {
        // As literals these characters are written in hexadecimal.
        if self.output.is_empty() || self.output.ends_with(['(', '|', ':', '=', '!']) {
            return Err(Error::new(format!(
                "missing argument to repetition operator: `{quantifier}`"
            )));
        }
        self.output += quantifier;
        if self.eat("?") != self.flags.ungreedy {
            self.output.push('?');
        }
        Ok(())
    }

    fn open_group(&mut self) -> Result<(), Error> {
        self.outer_flags.push(self.flags);
        if let Some(kind) = ["?=", "?!", "?<=", "?<!", "?>"]
            .into_iter()
            .find(|kind| self.eat(kind))
        {
            if !self.is_java() {
                return Err(Error::new(format!(
                    "invalid or unsupported Perl syntax: `({kind}`"
                )));
            }
            let _ = write!(self.output, "({kind}");
        } else if self.eat("?<") || self.eat("?P<") {
            let name = self.group_name()?;
            self.captures += 1;
            let _ = write!(self.output, "(?<{name}>");
        } else if self.eat("?") {
            self.set_flags()?;
        } else {
            self.captures += 1;
            self.output.push('(');
        }
        Ok(())
    }

    fn group_name(&mut self) -> Result<&'p str, Error> {
        let name = self.take_while(|it| it.is_ascii_alphanumeric() || it == '_');
        match !name.is_empty() && self.eat(">") {
            true => Ok(name),
            false => Err(Error::new("invalid group name")),
        }
    }

    fn set_flags(&mut self) -> Result<(), Error> {
        let (is_java, mut on) = (self.is_java(), true);
        loop {
            let flag = self.next_char().ok_or_else(|| Error::new("missing closing )"))?;
            let flags = &mut self.flags;
            match flag {
                ':' => {
                    self.output += "(?:";
                    return Ok(());
                }
                ')' => {
                    self.outer_flags.pop();
                    return Ok(());
                }
                '-' if on => on = false,
                'i' => flags.ignore_case = on,
                'm' => flags.multi_line = on,
                's' => flags.dot_all = on,
                'd' if is_java => flags.unix_lines = on,
                'u' if is_java => flags.unicode_case = on,
                'U' if is_java => (flags.unicode_classes, flags.unicode_case) = (on, on),
                'U' => flags.ungreedy = on,
                // Ruby writes every pattern as `(?-mix:...)`.
                'x' if is_java || !on => flags.comments = on,
                _ => return Err(Error::new(format!("unknown flag `{flag}`"))),
            }
        }
    }

    /// Translates what follows a backslash, unless it stands for one character.
    fn assertion_or_reference(&mut self) -> Result<bool, Error> {
        let start = self.rest;
        let case = if self.flags.ignore_case { "i" } else { "" };
        let text = match (self.next_char(), self.dialect) {
            (Some(letter @ ('A' | 'z' | 'b' | 'B')), _) => format!(r"(?:\{letter})"),
            (Some('Z'), Dialect::Java) => r"(?=\r?\n?\z)".to_owned(),
            (Some('R'), Dialect::Java) => r"(?:\r\n|(?u:[\n-\r\x85\u2028\u2029]))".to_owned(),
            (Some('k'), Dialect::Java) if self.eat("<") => format!(r"(?{case}:\k<{}>)", self.group_name()?),
            (Some(digit @ '1'..='9'), Dialect::Java) => {
                let mut group = u32::from(digit) - u32::from('0');
                while let Some(next) = self.rest.chars().next().and_then(|it| it.to_digit(10))
                    && group * 10 + next <= self.captures
                {
                    group = group * 10 + next;
                    self.next_char();
                }
                format!(r"(?{case}:\{group})")
            }
            _ => {
                self.rest = start;
                return Ok(false);
            }
        };
        self.output += &text;
        Ok(true)
    }
}
