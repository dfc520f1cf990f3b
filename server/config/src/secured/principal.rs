//! From the name in a certificate to a principal, by `ssl.principal.mapping.rules` (KIP-371).

use security::mapping::{self, Replacement};
use text::regex::{self, Pattern};

/// The rules; the first that fits counts.
#[derive(Debug)]
pub struct Rules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace {
        pattern: Pattern,
        by: String,
        case: fn(&str) -> String,
    },
}

impl Rules {
    /// An error for a text that is not rules through and through: Apache Kafka passes over what it does not understand.
    pub(crate) fn parse(text: &str) -> Result<Rules, String> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|letter: char| letter == ',' || letter.is_whitespace());
            if rest.is_empty() {
                return Ok(Rules(rules));
            }
            if let Some(after) = rest.strip_prefix("DEFAULT") {
                rules.push(Rule::Default);
                rest = after;
                continue;
            }
            let number = rules.len() + 1;
            let malformed = || format!("rule {number} is neither DEFAULT nor RULE:pattern/replacement/[L|U]");
            let (wanted, after) = rest
                .strip_prefix("RULE:")
                .and_then(until_slash)
                .ok_or_else(malformed)?;
            let (by, after) = until_slash(after).ok_or_else(malformed)?;
            let (flag, after) = after.split_once(',').unwrap_or((after, ""));
            let pattern = regex::java(wanted)
                .map_err(|cause| format!("rule {number} has the invalid pattern `{wanted}`: {cause}"))?;
            rules.push(Rule::Replace {
                by: Replacement::of_java(by, &pattern.group_names()).text,
                pattern,
                case: mapping::case(flag.trim()).ok_or_else(malformed)?,
            });
            rest = after;
        }
    }

    /// `User:` and what the first rule that fits makes of a distinguished name.
    pub fn principal(&self, name: &str) -> Option<String> {
        for rule in &self.0 {
            let Rule::Replace { pattern, by, case } = rule else {
                return Some(format!("User:{name}"));
            };
            // An abandoned match refuses the client: a later rule would give it another principal.
            if pattern.matches(name).ok()? {
                return Some(format!(
                    "User:{}",
                    case(&pattern.replace(name, by, usize::MAX).ok()?)
                ));
            }
        }
        None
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
            assert!(Rules::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn rules_in_the_syntax_of_java_give_the_principals_of_kafka() {
        for (rule, name, user) in [
            (r"^CN=(?<name>\p{Alnum}+).*$/${name}/", "CN=App.One,DC=com", "App"),
            (r"^CN=(\p{L}+).*$/$1/", "CN=Jörg 1", "Jörg"),
            (
                r"^(?!.*OU=Data).*CN=([^,]+).*$/other-$1/",
                "CN=app,O=x",
                "other-app",
            ),
            (
                r"^(?!.*OU=Data).*CN=([^,]+).*$/other-$1/",
                "CN=sr,OU=Data",
                "CN=sr,OU=Data",
            ),
            (
                r".*(?<=CN=)([^,]+).*/$1/",
                "CN=*.example.com,O=Größe",
                "*.example.com",
            ),
            (r"^CN=(.*?)(?=,|$).*/$1/", "CN=app+UID=7,O=x", "app+UID=7"),
            (r"^\QCN=\E([^,]*+).*/$1/", r"CN=Doe\, Jane,O=x", r"Doe\"),
            (
                r"^CN=((\\,|[^,])+),O=.*$/org\/$1/ ",
                r"CN=Doe\, Jane,O=x",
                r"org/Doe\, Jane",
            ),
            (r"(?i)^cn=([^,]+).*$/$1/L", "CN=App.One,DC=com", "app.one"),
            (r".*CN[\s]?=[\s]?([a-zA-Z0-9.]*)?.*/$1/", "CN=*.example.com", ""),
            ("(.*)/$1@corp/", "CN=a", "CN=a@corp@corp"),
        ] {
            let rules = Rules::parse(&format!("RULE:{rule},DEFAULT")).unwrap();
            assert_eq!(rules.principal(name), Some(format!("User:{user}")), "{rule}");
        }
    }

    #[test]
    fn a_name_that_exhausts_a_rule_does_not_fall_through_to_the_next() {
        let rules = Rules::parse(r"RULE:(a|aa|(?=a).)*\1b./x/,DEFAULT").unwrap();
        assert_eq!(rules.principal(&format!("{}b", "a".repeat(100))), None);
    }
}
