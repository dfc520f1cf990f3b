//! `sasl.kerberos.principal.to.local.rules`: the name of a user, out of a principal of Kerberos.

use security::mapping::{self, Replacement};
use text::regex::{self, Pattern};

use super::messages::Principal;

enum Rule {
    /// The first part, of principals of the default realm.
    Default,
    Written(Written),
}

/// `RULE:[parts:format](filter)s/from/to/g/L`
struct Written {
    parts: usize,
    /// Texts, each with the number that follows it: 0 for the realm, else a part.
    format: Vec<(String, Option<usize>)>,
    filter: Option<Pattern>,
    /// From, to, and how often at most.
    substitution: Option<(Pattern, String, usize)>,
    case: fn(&str) -> String,
}

pub(super) struct Rules {
    rules: Vec<Rule>,
    default_realm: String,
}

impl Rules {
    pub(super) fn read(texts: &[String], default_realm: &str) -> Result<Rules, String> {
        let rule = |text: &String| match text.as_str() {
            "DEFAULT" => Ok(Rule::Default),
            _ => Written::read(text).map(Rule::Written),
        };
        Ok(Rules {
            rules: texts.iter().map(rule).collect::<Result<_, _>>()?,
            default_realm: default_realm.to_owned(),
        })
    }

    /// What the first rule that applies makes of it, if that is a simple name.
    pub(super) fn name_of(&self, principal: &Principal) -> Option<String> {
        // With a separator inside a part, one principal could pass for another.
        let is_simple =
            |it: &String| !it.is_empty() && !it.contains(|c: char| c == '/' || c == '@' || c.is_control());
        let words: Vec<&String> = std::iter::once(&principal.realm)
            .chain(&principal.parts)
            .collect();
        if !(2..=3).contains(&words.len()) || !words.iter().all(|it| is_simple(it)) {
            return None;
        }
        let name = self.rules.iter().find_map(|rule| match rule {
            Rule::Default => (principal.realm == self.default_realm).then(|| Ok(words[1].clone())),
            Rule::Written(written) => written.apply(&words).transpose(),
        });
        name?.ok().filter(is_simple)
    }
}

impl Written {
    fn read(text: &str) -> Result<Written, String> {
        let malformed =
            || format!("`{text}` is neither DEFAULT nor RULE:[n:format](regex)s/regex/to/[g][/L|/U]");
        let compile = |pattern| {
            regex::java(pattern)
                .map_err(|cause| format!("`{text}` has the invalid pattern `{pattern}`: {cause}"))
        };
        let body = text.strip_prefix("RULE:[").ok_or_else(malformed)?;
        let (head, mut rest) = body.split_once(']').ok_or_else(malformed)?;
        let (parts, format) = head.split_once(':').ok_or_else(malformed)?;
        let parts = parts.parse().ok().ok_or_else(malformed)?;
        let (mut filter, mut substitution) = (None, None);
        if let Some(after) = rest.strip_prefix('(') {
            let (pattern, after) = after.split_once(')').ok_or_else(malformed)?;
            (filter, rest) = (Some(compile(pattern)?), after);
        }
        if let Some(after) = rest.strip_prefix("s/") {
            let (from, after) = after.split_once('/').ok_or_else(malformed)?;
            let (to, after) = after.split_once('/').ok_or_else(malformed)?;
            let from = compile(from)?;
            let to = Replacement::of_java(to, &from.group_names());
            let to = to.is_sound.then_some(to.text).ok_or_else(malformed)?;
            substitution = Some((from, to, if after.starts_with('g') { usize::MAX } else { 1 }));
            rest = after.strip_prefix('g').unwrap_or(after);
        }
        Ok(Written {
            parts,
            format: pieces(format, parts).ok_or_else(malformed)?,
            filter,
            substitution,
            case: mapping::case(rest.strip_prefix('/').unwrap_or(rest)).ok_or_else(malformed)?,
        })
    }

    fn apply(&self, words: &[&String]) -> Result<Option<String>, regex::Error> {
        if words.len() - 1 != self.parts {
            return Ok(None);
        }
        let word = |number: &Option<usize>| number.map_or("", |it| words[it].as_str());
        let base: String = self
            .format
            .iter()
            .flat_map(|(text, number)| [text.as_str(), word(number)])
            .collect();
        if let Some(filter) = &self.filter
            && !filter.matches(&base)?
        {
            return Ok(None);
        }
        Ok(Some(match &self.substitution {
            Some((from, to, limit)) => (self.case)(&from.replace(&base, to, *limit)?),
            None => (self.case)(&base),
        }))
    }
}

fn pieces(mut format: &str, parts: usize) -> Option<Vec<(String, Option<usize>)>> {
    let mut pieces = Vec::new();
    while let Some((text, after)) = format.split_once('$') {
        let (digits, after) = after.split_at(after.bytes().take_while(u8::is_ascii_digit).count());
        pieces.push((
            text.to_owned(),
            Some(digits.parse().ok().filter(|it| *it <= parts)?),
        ));
        format = after;
    }
    pieces.push((format.to_owned(), None));
    Some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_applies_gives_the_name() {
        let rules = [
            "RULE:[1:$1@$0](.*@OTHER)s/@.*///L",
            "RULE:[2:$1.$2](app\\..*)s/app\\.(.*)/$1x/",
            "RULE:[2:$1](banana)s/a/o/g/U",
            "RULE:[1:$1@$0](.*@RAW)",
            r"RULE:[1:$1@$0]([\w-.]+@A.B)s/\Q@A.B\E//",
            r"RULE:[1:$1@$0](\p{Lower}+@AD)s/(?<=.)@.*//",
            "DEFAULT",
        ];
        let rules = Rules::read(&rules.map(str::to_owned), "HOME").unwrap();
        for (principal, name) in [
            ("Alice@OTHER", Some("alice")),
            ("Alice@OTHERS", None),
            ("app/one@ANY", Some("onex")),
            ("banana/h@ANY", Some("BONONO")),
            ("kafka/h@HOME", Some("kafka")),
            ("bob@RAW", None),
            ("bob@AD", Some("bob")),
            ("böb@AD", None),
            ("svc-a@A.B", Some("svc-a")),
            ("admin@x@OTHER", None),
            ("a/b/c@HOME", None),
        ] {
            assert_eq!(
                rules
                    .name_of(&Principal::parse(principal, None).unwrap())
                    .as_deref(),
                name,
                "{principal}"
            );
        }
    }

    #[test]
    fn a_rule_that_could_not_be_applied_is_refused() {
        for text in [
            "default",
            "RULE:[1:$2]",
            "RULE:[1:$]",
            "RULE:[1:$1](",
            "RULE:[1:$1]s/a/$1/",
            "RULE:[1:$1]/X",
        ] {
            assert!(Rules::read(&[text.to_owned()], "R").is_err(), "{text}");
        }
        for text in ["RULE:[1:$1](a{300000})", "RULE:[1:$1]s/a{300000}//"] {
            let error = Rules::read(&[text.to_owned()], "R").map(drop).unwrap_err();
            assert!(error.contains("the limit of 1 MiB"), "{error}");
        }
    }
}
