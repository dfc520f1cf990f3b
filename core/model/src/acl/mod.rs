//! The words of access control (KIP-11, KIP-290): what is done, and to what. The numbers are those of the wire and of the
//! metadata log.

mod host;
mod rule;

pub use host::Host;
pub use rule::{Filter, PatternFilter, Rule};

/// As the literal name of a resource or as a host: all of them.
pub const WILDCARD: &str = "*";
/// As the principal of a rule: everybody, of whatever type.
pub const EVERYBODY: &str = "User:*";
/// The number that stands for any kind of resource, pattern, operation or permission in a filter.
pub const ANY_CODE: i8 = 1;

/// What somebody wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum Operation {
    /// Everything: in a rule only.
    All = 2,
    /// Consume, and be a member of a group.
    Read = 3,
    /// Produce.
    Write = 4,
    /// Make.
    Create = 5,
    /// Remove.
    Delete = 6,
    /// Change.
    Alter = 7,
    /// See.
    Describe = 8,
    /// What nodes ask of each other.
    ClusterAction = 9,
    /// See the configuration.
    DescribeConfigs = 10,
    /// Change the configuration.
    AlterConfigs = 11,
    /// Get a producer id.
    IdempotentWrite = 12,
    /// Make delegation tokens for a user.
    CreateTokens = 13,
    /// See a user's delegation tokens.
    DescribeTokens = 14,
    /// Take part in a transaction that somebody else decides (KIP-939).
    TwoPhaseCommit = 15,
}

/// What kind of thing it is done to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum ResourceType {
    /// A topic, by its name.
    Topic = 2,
    /// A group of any kind.
    Group = 3,
    /// The cluster, whose name is [`CLUSTER_NAME`].
    Cluster = 4,
    /// A transactional id.
    TransactionalId = 5,
    /// A delegation token, by its id.
    DelegationToken = 6,
    /// A user, by the principal.
    User = 7,
}

/// How the name in a rule is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum PatternType {
    /// As the whole name.
    Literal = 3,
    /// As the beginning of names.
    Prefixed = 4,
}

/// What a rule says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum Permission {
    /// No, whatever other rules say.
    Deny = 2,
    /// Yes, unless another rule denies it.
    Allow = 3,
}

/// Gives the variants of an enum their numbers and names.
macro_rules! words {
    ($kind:ident: $($variant:ident $name:literal),*) => {
        impl $kind {
            /// Every one, by ascending number.
            pub const ALL: &[$kind] = &[$($kind::$variant),*];

            /// Its number on the wire and in the metadata log.
            pub const fn code(self) -> i8 {
                self as i8
            }

            /// The one of a number.
            pub fn from_code(code: i8) -> Option<$kind> {
                Self::ALL.iter().copied().find(|it| it.code() == code)
            }

            /// Its name as Apache Kafka prints it: capitals, with `_` between words.
            pub const fn name(self) -> &'static str {
                match self {
                    $($kind::$variant => $name),*
                }
            }

            /// The one of a name, in any case, with `_`, `-` or nothing between its words.
            pub fn from_name(name: &str) -> Option<$kind> {
                Self::ALL.iter().copied().find(|it| letters(it.name()).eq(letters(name)))
            }
        }

        impl std::fmt::Display for $kind {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.name())
            }
        }
    };
}

words!(Operation: All "ALL", Read "READ", Write "WRITE", Create "CREATE", Delete "DELETE", Alter "ALTER",
    Describe "DESCRIBE", ClusterAction "CLUSTER_ACTION", DescribeConfigs "DESCRIBE_CONFIGS",
    AlterConfigs "ALTER_CONFIGS", IdempotentWrite "IDEMPOTENT_WRITE", CreateTokens "CREATE_TOKENS",
    DescribeTokens "DESCRIBE_TOKENS", TwoPhaseCommit "TWO_PHASE_COMMIT");
words!(ResourceType: Topic "TOPIC", Group "GROUP", Cluster "CLUSTER", TransactionalId "TRANSACTIONAL_ID",
    DelegationToken "DELEGATION_TOKEN", User "USER");
words!(PatternType: Literal "LITERAL", Prefixed "PREFIXED");
words!(Permission: Deny "DENY", Allow "ALLOW");

fn letters(name: &str) -> impl Iterator<Item = u8> {
    let letters = name.bytes().filter(|byte| !matches!(byte, b'_' | b'-'));
    letters.map(|byte| byte.to_ascii_uppercase())
}

impl Operation {
    /// Whether who is allowed this is allowed `other` with it. A denial implies nothing.
    pub fn implies(self, other: Operation) -> bool {
        use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        self == other
            || matches!(
                (self, other),
                (All, _) | (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
            )
    }

    /// Its bit among the authorized operations of an answer (KIP-430).
    pub const fn bit(self) -> i32 {
        1 << self.code()
    }
}

impl ResourceType {
    /// What can be done to a resource of this kind, [`Operation::All`] aside.
    pub const fn operations(self) -> &'static [Operation] {
        use Operation as O;
        match self {
            ResourceType::Topic => &[
                O::Read,
                O::Write,
                O::Create,
                O::Delete,
                O::Alter,
                O::Describe,
                O::DescribeConfigs,
                O::AlterConfigs,
            ],
            ResourceType::Group => &[
                O::Read,
                O::Delete,
                O::Describe,
                O::DescribeConfigs,
                O::AlterConfigs,
            ],
            ResourceType::Cluster => &[
                O::Create,
                O::Alter,
                O::Describe,
                O::ClusterAction,
                O::DescribeConfigs,
                O::AlterConfigs,
                O::IdempotentWrite,
            ],
            ResourceType::TransactionalId => &[O::Write, O::Describe, O::TwoPhaseCommit],
            ResourceType::DelegationToken => &[O::Describe],
            ResourceType::User => &[O::CreateTokens, O::DescribeTokens],
        }
    }
}

/// The name that every cluster has in its rules.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// One thing that something is done to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resource<'a> {
    /// Its kind.
    pub kind: ResourceType,
    /// Its name.
    pub name: &'a str,
}

impl<'a> Resource<'a> {
    /// The cluster.
    pub const CLUSTER: Resource<'static> = Resource::new(ResourceType::Cluster, CLUSTER_NAME);

    /// One of any kind.
    pub const fn new(kind: ResourceType, name: &'a str) -> Resource<'a> {
        Resource { kind, name }
    }

    /// A topic.
    pub const fn topic(name: &'a str) -> Resource<'a> {
        Resource::new(ResourceType::Topic, name)
    }

    /// A group.
    pub const fn group(name: &'a str) -> Resource<'a> {
        Resource::new(ResourceType::Group, name)
    }

    /// A transactional id.
    pub const fn transactional_id(name: &'a str) -> Resource<'a> {
        Resource::new(ResourceType::TransactionalId, name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_found_by_its_number_and_by_its_name_however_that_is_spelled() {
        let codes: Vec<i8> = Operation::ALL.iter().map(|it| it.code()).collect();
        assert_eq!(codes, (2..=15).collect::<Vec<i8>>());
        for name in ["CLUSTER_ACTION", "ClusterAction", "cluster-action"] {
            assert_eq!(Operation::from_name(name), Operation::from_code(9));
        }
        assert_eq!(Operation::from_code(9), Some(Operation::ClusterAction));
        assert_eq!(Operation::from_name("any"), None);
        assert_eq!(ResourceType::from_code(ANY_CODE), None);
    }
}
