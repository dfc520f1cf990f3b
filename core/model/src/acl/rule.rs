//! Rules of access, and the filters by which they are listed and removed.

use std::fmt;
use std::sync::Arc;

use super::{ANY_CODE, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// Who may or may not do what to which resources, from where: Apache Kafka's `AclBinding`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rule {
    /// The kind of resource.
    pub resource_type: ResourceType,
    /// Its name, or how its name begins; literally [`WILDCARD`] for all.
    pub resource_name: Arc<str>,
    /// Which of the two.
    pub pattern_type: PatternType,
    /// Who, such as `User:alice`; [`super::EVERYBODY`] for all.
    pub principal: Arc<str>,
    /// From which address or network; [`WILDCARD`] for all.
    pub host: Arc<str>,
    /// What.
    pub operation: Operation,
    /// Whether they may.
    pub permission: Permission,
}

impl Rule {
    /// Whether it is about the resource of its kind that has this name.
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => &*self.resource_name == name || &*self.resource_name == WILDCARD,
            PatternType::Prefixed => name.starts_with(&*self.resource_name),
        }
    }
}

/// `ALLOW User:alice from * READ on TOPIC:PREFIXED:orders-`.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (permission, principal, host) = (self.permission, &self.principal, &self.host);
        let (kind, pattern, name) = (self.resource_type, self.pattern_type, &self.resource_name);
        let operation = self.operation;
        write!(
            f,
            "{permission} {principal} from {host} {operation} on {kind}:{pattern}:{name}"
        )
    }
}

/// How a filter's name is compared with those of rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// Rules with that very name, literal or prefixed.
    #[default]
    Any,
    /// Rules that hold for a resource of that name: its own, those of its prefixes, and the wildcard's.
    Match,
    /// Rules with that very name and this kind of pattern.
    Is(PatternType),
}

impl PatternFilter {
    /// Every one.
    pub const ALL: [PatternFilter; 4] = [
        PatternFilter::Any,
        PatternFilter::Match,
        PatternFilter::Is(PatternType::Literal),
        PatternFilter::Is(PatternType::Prefixed),
    ];

    /// Its number on the wire.
    pub fn code(self) -> i8 {
        match self {
            PatternFilter::Any => ANY_CODE,
            PatternFilter::Match => 2,
            PatternFilter::Is(pattern) => pattern.code(),
        }
    }

    /// The one of a number.
    pub fn from_code(code: i8) -> Option<PatternFilter> {
        Self::ALL.into_iter().find(|it| it.code() == code)
    }

    /// Its name as Apache Kafka prints it.
    pub fn name(self) -> &'static str {
        match self {
            PatternFilter::Any => "ANY",
            PatternFilter::Match => "MATCH",
            PatternFilter::Is(pattern) => pattern.name(),
        }
    }

    /// The one of a name, in any case.
    pub fn from_name(name: &str) -> Option<PatternFilter> {
        Self::ALL
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    }
}

/// Which rules are meant. What is `None` fits all, and is [`ANY_CODE`] or null on the wire; the default fits every rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// The kind of resource.
    pub resource_type: Option<ResourceType>,
    /// The name.
    pub resource_name: Option<Arc<str>>,
    /// How that is compared.
    pub pattern_type: PatternFilter,
    /// The principal, as the rule spells it.
    pub principal: Option<Arc<str>>,
    /// The host, as the rule spells it.
    pub host: Option<Arc<str>>,
    /// The operation, as the rule has it: nothing is implied.
    pub operation: Option<Operation>,
    /// Allowing rules, or denying ones.
    pub permission: Option<Permission>,
}

impl Filter {
    /// Whether a rule is meant.
    pub fn matches(&self, rule: &Rule) -> bool {
        fn fits<T: PartialEq>(wanted: Option<&T>, it: &T) -> bool {
            wanted.is_none_or(|wanted| wanted == it)
        }
        let name = self.resource_name.as_ref();
        let is_named = || match self.pattern_type {
            PatternFilter::Any => fits(name, &rule.resource_name),
            PatternFilter::Match => name.is_none_or(|name| rule.covers(name)),
            PatternFilter::Is(pattern) => pattern == rule.pattern_type && fits(name, &rule.resource_name),
        };
        fits(self.resource_type.as_ref(), &rule.resource_type)
            && fits(self.operation.as_ref(), &rule.operation)
            && fits(self.permission.as_ref(), &rule.permission)
            && is_named()
            && fits(self.principal.as_ref(), &rule.principal)
            && fits(self.host.as_ref(), &rule.host)
    }
}

/// The filter that fits this rule and no other.
impl From<&Rule> for Filter {
    fn from(rule: &Rule) -> Filter {
        Filter {
            resource_type: Some(rule.resource_type),
            resource_name: Some(rule.resource_name.clone()),
            pattern_type: PatternFilter::Is(rule.pattern_type),
            principal: Some(rule.principal.clone()),
            host: Some(rule.host.clone()),
            operation: Some(rule.operation),
            permission: Some(rule.permission),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules() -> [Rule; 4] {
        let patterns = [
            (PatternType::Literal, "orders"),
            (PatternType::Literal, "*"),
            (PatternType::Prefixed, "ord"),
            (PatternType::Prefixed, "orders"),
        ];
        patterns.map(|(pattern_type, name)| Rule {
            resource_type: ResourceType::Topic,
            resource_name: name.into(),
            pattern_type,
            principal: "User:*".into(),
            host: "*".into(),
            operation: Operation::All,
            permission: Permission::Allow,
        })
    }

    #[test]
    fn a_filter_compares_names_as_its_pattern_says() {
        let fitting = |pattern_type, name: Option<&str>| {
            let filter = Filter {
                pattern_type,
                resource_name: name.map(Into::into),
                ..Filter::default()
            };
            rules().map(|rule| u8::from(filter.matches(&rule)))
        };
        let prefixed = PatternFilter::Is(PatternType::Prefixed);
        assert_eq!(fitting(PatternFilter::Any, Some("orders")), [1, 0, 0, 1]);
        assert_eq!(fitting(PatternFilter::Match, Some("orders")), [1, 1, 1, 1]);
        assert_eq!(fitting(PatternFilter::Match, Some("order")), [0, 1, 1, 0]);
        assert_eq!(fitting(PatternFilter::Match, None), [1, 1, 1, 1]);
        assert_eq!(fitting(prefixed, Some("orders")), [0, 0, 0, 1]);
        assert_eq!(fitting(prefixed, None), [0, 0, 1, 1]);
    }

    #[test]
    fn a_filter_knows_no_wildcards_but_those_of_resources() {
        let [rule, ..] = rules();
        let own = Filter::from(&rule);
        assert!(own.matches(&rule));
        let changes: [fn(&mut Filter); 5] = [
            |it| it.principal = Some("User:alice".into()),
            |it| it.host = Some("10.0.0.1".into()),
            |it| it.operation = Some(Operation::Read),
            |it| it.permission = Some(Permission::Deny),
            |it| it.resource_type = Some(ResourceType::Group),
        ];
        for change in changes {
            let mut other = own.clone();
            change(&mut other);
            assert!(!other.matches(&rule), "{other:?}");
        }
    }
}
