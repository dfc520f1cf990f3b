//! The words of access control (KIP-11, KIP-290): what is done, and to what. The numbers are those of the wire and of the
//! metadata log.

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
