//! Character classes, resolved to sets. Java nests and intersects them; for RE2/J, `[` and `&&` in a class are plain characters.

use super::Error;
use super::escapes::Atom;
use super::sets::{self, Set};
use super::translator::Translator;

const NESTING_MAX: usize = 32;
/// Each one walks a table of Unicode.
const LOOKUPS_MAX: usize = 256;
/// Each union sorts the ranges so far.
const ITEMS_MAX: usize = 512;

/// Java's names of the POSIX classes, and what each is under `(?U)`.
const POSIX: [(&str, &str); 14] = [
    ("Alnum", r"[\p{Alphabetic}\d]"),
    ("Alpha", r"\p{Alphabetic}"),
    ("ASCII", r"\p{ASCII}"),
    ("Blank", r"[\p{Zs}\t]"),
    ("Cntrl", r"\p{Cc}"),
    ("Digit", r"\d"),
    ("Graph", r"[^\s\p{Cc}\p{Cn}]"),
    ("Lower", r"\p{Lowercase}"),
    ("Print", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Punct", r"\p{P}"),
    ("Space", r"\s"),
    ("Upper", r"\p{Uppercase}"),
    ("Word", r"\w"),
    ("XDigit", r"[\d\p{Hex_Digit}]"),
];

impl Translator<'_> {
    /// The class whose `[` has been read.
    pub(super) fn class(&mut self, depth: usize) -> Result<Set, Error> {
        if depth == NESTING_MAX {
            return Err(Error::new(format!(
                "classes nested deeper than the limit of {NESTING_MAX}"
            )));
        }
        let is_negated = self.eat("^");
        let (mut intersection, mut operand) = (sets::negated(Set::empty()), None::<Set>);
        for index in 0..=ITEMS_MAX {
            let first = self.class_token()?;
            let ends = first == ']' && index > 0;
            if ends || first == '&' && self.is_java() && self.eat("&") {
                operand.take().inspect(|operand| intersection.intersect(operand));
            } else {
                let item = self.class_item(first, depth)?;
                operand.get_or_insert_with(Set::empty).union(&item);
            }
            if ends {
                return Ok(if is_negated {
                    sets::negated(intersection)
                } else {
                    intersection
                });
            }
        }
        Err(Error::new(format!(
            "a class has more than the limit of {ITEMS_MAX} items"
        )))
    }

    fn class_token(&mut self) -> Result<char, Error> {
        self.next_token().ok_or_else(|| Error::new("missing closing ]"))
    }

    fn class_item(&mut self, first: char, depth: usize) -> Result<Set, Error> {
        let start = self.rest;
        if first == '[' && self.is_java() {
            return self.class(depth + 1);
        }
        if first == '[' && self.eat(":") {
            let is_negated = self.eat("^");
            let name = self.take_while(|it| it.is_ascii_alphabetic());
            if self.eat(":]") {
                return self
                    .posix(name)
                    .map(|set| if is_negated { sets::negated(set) } else { set });
            }
            self.rest = start;
        }
        let atom = self.atom(first)?;
        let is_plain_dash = self.rest.starts_with("-]") || self.is_java() && self.rest.starts_with("-[");
        match atom {
            Atom::Char(low) if !is_plain_dash && self.eat("-") => {
                match self.class_token().and_then(|it| self.atom(it))? {
                    Atom::Char(high) if low <= high => self.fold_case(sets::range(low, high)),
                    _ => Err(Error::new(format!("invalid character class range from `{low}`"))),
                }
            }
            atom => self.set_of(atom),
        }
    }

    pub(super) fn set_of(&mut self, atom: Atom) -> Result<Set, Error> {
        match atom {
            Atom::Char(it) => self.fold_case(sets::range(it, it)),
            Atom::Set(set) => Ok(set),
        }
    }

    /// A POSIX class by its name in lower case. These are ASCII in both dialects, and Unicode in Rust.
    pub(super) fn posix(&mut self, name: &str) -> Result<Set, Error> {
        let known = POSIX.iter().find(|(java, _)| java.eq_ignore_ascii_case(name));
        let set = match known.filter(|_| !name.contains(char::is_uppercase)) {
            Some((_, unicode)) if self.flags.unicode_classes => self.look_up(unicode)?,
            Some(_) => sets::parse(&format!("[[:{name}:]]")).ok_or_else(|| unknown_class(name))?,
            None => return Err(unknown_class(name)),
        };
        self.fold_case(set)
    }

    /// The class whose `\p` has been read.
    pub(super) fn property(&mut self) -> Result<Set, Error> {
        let is_braced = self.eat("{");
        let is_negated = is_braced && !self.is_java() && self.eat("^");
        let name = match is_braced {
            true => self
                .take_while(|it| it.is_ascii_alphanumeric() || "_= ".contains(it))
                .to_owned(),
            false => self
                .next_char()
                .filter(char::is_ascii_alphabetic)
                .into_iter()
                .collect(),
        };
        if is_braced && !self.eat("}") {
            return Err(unknown_class(&name));
        }
        let class = match name.as_str() {
            _ if self.is_java() && POSIX.iter().any(|(java, _)| *java == name) => {
                return self.posix(&name.to_lowercase());
            }
            "LD" | "javaLetterOrDigit" if self.is_java() => r"[\p{L}\d]".to_owned(),
            "javaWhitespace" if self.is_java() => r"[\t-\r\x1c-\x1f\p{Z}--[\xa0\u2007\u202f]]".to_owned(),
            _ if self.is_java() => format!(r"\p{{{}}}", name.strip_prefix("java").unwrap_or(&name)),
            "Any" | "Yi" => format!(r"\p{{{name}}}"),
            // RE2/J has categories and scripts, and no other properties.
            _ if name.len() <= 2 => format!(r"\p{{gc={name}}}"),
            _ => format!(r"\p{{sc={name}}}"),
        };
        self.count_lookup()?;
        let mut set = sets::parse(&class).ok_or_else(|| unknown_class(&name))?;
        if self.flags.ignore_case {
            set = sets::fold_unicode(sets::fold_ascii(set));
        }
        Ok(if is_negated { sets::negated(set) } else { set })
    }

    /// A Unicode class in Rust's syntax.
    pub(super) fn look_up(&mut self, class: &str) -> Result<Set, Error> {
        self.count_lookup()?;
        sets::parse(class).ok_or_else(|| unknown_class(class))
    }

    fn count_lookup(&mut self) -> Result<(), Error> {
        self.lookups += 1;
        match self.lookups <= LOOKUPS_MAX {
            true => Ok(()),
            false => Err(Error::new(format!(
                "more than the limit of {LOOKUPS_MAX} Unicode classes"
            ))),
        }
    }

    /// Java's `(?i)` folds ASCII alone, so the Kelvin sign in a certificate does not pass for a `k`.
    fn fold_case(&mut self, mut set: Set) -> Result<Set, Error> {
        if !self.flags.ignore_case {
            return Ok(set);
        }
        if self.flags.unicode_case && !set.is_ascii() {
            self.count_lookup()?;
            set = sets::fold_unicode(set);
        }
        Ok(sets::fold_ascii(set))
    }
}

fn unknown_class(name: &str) -> Error {
    Error::new(format!("unknown character class `{name:.40}`"))
}
