//! From the name in a certificate to a principal, by `ssl.principal.mapping.rules` (KIP-371).

use regex::bytes::{Regex, RegexBuilder};
use security::mapping::{self, Replacement};

use crate::pattern;

/// The rules; the first that fits counts.
#[derive(Debug)]
pub(crate) struct Rules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace {
        /// Says whether the rule fits.
        whole: Regex,
        /// Finds what is replaced: in Java that need not be the whole name.
        anywhere: Regex,
        by: String,
        case: fn(&str) -> String,
    },
}

impl Rules {
    /// `None` for a text that is not rules through and through: Apache Kafka passes over what it does not understand.
    pub(crate) fn parse(text: &str) -> Option<Rules> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|letter: char| letter == ',' || letter.is_whitespace());
            if rest.is_empty() {
                return Some(Rules(rules));
            }
            if let Some(after) = rest.strip_prefix("DEFAULT") {
                rules.push(Rule::Default);
                rest = after;
                continue;
            }
            let (wanted, after) = until_slash(rest.strip_prefix("RULE:")?)?;
            let (by, after) = until_slash(after)?;
            let (flag, after) = after.split_once(',').unwrap_or((after, ""));
            let whole = pattern::whole(wanted)?;
            let anywhere = RegexBuilder::new(&mapping::pattern(wanted))
                .unicode(false)
                .build()
                .ok()?;
            let by = Replacement::of_java(by, &anywhere.capture_names().collect::<Vec<_>>()).text;
            rules.push(Rule::Replace {
                whole,
                anywhere,
                by,
                case: mapping::case(flag.trim())?,
            });
            rest = after;
        }
    }

    /// `User:` and what the first rule that fits makes of a distinguished name.
    pub(crate) fn principal(&self, name: &str) -> Option<String> {
        let fits = |rule: &&Rule| match rule {
            Rule::Default => true,
            Rule::Replace { whole, .. } => whole.is_match(name.as_bytes()),
        };
        Some(match self.0.iter().find(fits)? {
            Rule::Default => format!("User:{name}"),
            Rule::Replace {
                anywhere, by, case, ..
            } => {
                let made = anywhere.replace_all(name.as_bytes(), by.as_bytes());
                format!("User:{}", case(std::str::from_utf8(&made).ok()?))
            }
        })
    }
}

/// What stands before the first slash that is not escaped, and what behind it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, letter) in text.char_indices() {
        if letter == '/' && !is_escaped {
            return Some((&text[..at], &text[at + 1..]));
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_fits_the_whole_name_makes_the_principal() {
        let rules =
            r"RULE:^CN=(.*?),OU=Service.*$/$1/L, RULE:^CN=([^,]*),O=a\/(b)$/$10@$2\/$4/U,RULE:CN=x/y/";
        let principal = |rules: &str, name| Rules::parse(rules).unwrap().principal(name);
        assert_eq!(principal(rules, "CN=Jörg,OU=Services,C=DE").unwrap(), "User:jörg");
        assert_eq!(principal(rules, "CN=n,O=a/b").unwrap(), "User:N0@B/$4");
        assert_eq!(principal(rules, "CN=x,O=z"), None);
        assert_eq!(
            principal(&format!("{rules},DEFAULT"), "CN=x,O=z").unwrap(),
            "User:CN=x,O=z"
        );
        assert_eq!(
            principal(r"RULE:^CN=([\w-.]+)$/$1/", "CN=svc-a.b").unwrap(),
            "User:svc-a.b"
        );
        for wrong in ["RULE:a/b", "RULE:(/b/", "RULE:a/b/X", "default"] {
            assert!(Rules::parse(wrong).is_none(), "{wrong}");
        }
    }
}
