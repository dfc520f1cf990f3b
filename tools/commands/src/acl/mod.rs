//! `gracchus acl`: who may do what. List, add, remove, and which rule decides.

mod check;

use clap::{ArgGroup, Args, Subcommand};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use model::acl::{
    CLUSTER_NAME, Filter, Host, Operation, PatternFilter, PatternType, Permission, Resource, ResourceType,
    Rule, WILDCARD,
};
use model::counted;
use serde_json::json;
use views::Acl;
use views::access::word;

use super::group::say_not_executed;
use crate::connect::ClusterArgs;

#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List all ACLs, or those that apply to the given resources, including prefixed and wildcard ACLs
    List(ListArgs),
    /// Add ACLs for a principal
    Add(AddArgs),
    /// Remove ACLs; an omitted filter matches any value
    Remove(RemoveArgs),
    /// Show which ACL allows or denies an operation; exits with 1 unless it is allowed
    Check(check::CheckArgs),
}

/// Resources by their names; each flag may be given several times.
#[derive(Debug, Args)]
struct Resources {
    /// Topic name, or `*` for all topics
    #[arg(short, long, value_name = "NAME")]
    topic: Vec<String>,
    /// Group id (any group type), or `*` for all groups
    #[arg(short, long, value_name = "ID")]
    group: Vec<String>,
    /// Transactional id, or `*` for all
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster resource
    #[arg(long = "cluster")]
    the_cluster: bool,
    /// Delegation token id
    #[arg(long, value_name = "ID")]
    token: Vec<String>,
    /// User resource: the user whose delegation tokens are created or described
    #[arg(long, value_name = "NAME", value_parser = principal)]
    tokens_of: Vec<String>,
}

/// What rules say, in the words of `add` and `remove`.
#[derive(Debug, Args)]
struct Wording {
    /// Principal: a user name, TYPE:NAME, or `*` for all users
    #[arg(required = true, value_name = "PRINCIPAL", value_parser = principal)]
    principals: Vec<String>,
    #[command(flatten)]
    resources: Resources,
    /// Treat resource names as prefixes
    #[arg(long, conflicts_with = "the_cluster")]
    prefix: bool,
    /// Comma-separated operations: read, write, create, delete, alter, describe, describe-configs,
    /// alter-configs, cluster-action, idempotent-write, create-tokens, describe-tokens, two-phase-commit, all
    #[arg(long, value_delimiter = ',', value_parser = operation, conflicts_with_all = ["producer", "consumer"])]
    operation: Vec<Operation>,
    /// Producer operations: write, describe and create on topics; write and describe on transactional ids
    #[arg(long, requires = "topic")]
    producer: bool,
    /// Consumer operations: read and describe on topics; read on groups
    #[arg(long, requires = "topic")]
    consumer: bool,
    /// Deny instead of allow; deny ACLs take precedence
    #[arg(long, conflicts_with_all = ["producer", "consumer"])]
    deny: bool,
    /// Client IP address or CIDR range, such as 10.0.0.7 or 10.0.0.0/8; repeatable
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only ACLs for this principal
    #[arg(value_parser = principal)]
    principal: Option<String>,
    #[command(flatten)]
    resources: Resources,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("what").required(true).multiple(true).args(["operation", "producer", "consumer"]))]
pub struct AddArgs {
    #[command(flatten)]
    wording: Wording,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    #[command(flatten)]
    wording: Wording,
    /// Remove the ACLs [default: dry run]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: AclCommand) -> anyhow::Result<()> {
    match command {
        AclCommand::List(args) => list(args).await,
        AclCommand::Add(args) => add(args).await,
        AclCommand::Remove(args) => remove(args).await,
        AclCommand::Check(args) => check::run(args).await,
    }
}

/// A principal; a bare name is a user's.
pub(crate) fn principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        None if !text.is_empty() => Ok(format!("User:{text}")),
        Some((kind, name)) if !kind.is_empty() && !name.is_empty() => Ok(text.to_owned()),
        _ => Err("expected a name, or TYPE:NAME".to_owned()),
    }
}

fn operation(text: &str) -> Result<Operation, String> {
    Operation::from_name(text).ok_or_else(|| format!("expected one of {}", words(Operation::ALL)))
}

fn words(operations: &[Operation]) -> String {
    output::joined(operations.iter().map(|it| word(it.name())), ", ")
}

/// What a producer does to a resource of a kind.
pub fn of_a_producer(kind: ResourceType) -> &'static [Operation] {
    match kind {
        ResourceType::Topic => &[Operation::Write, Operation::Describe, Operation::Create],
        ResourceType::TransactionalId => &[Operation::Write, Operation::Describe],
        _ => &[],
    }
}

/// What a consumer does.
pub fn of_a_consumer(kind: ResourceType) -> &'static [Operation] {
    match kind {
        ResourceType::Topic => &[Operation::Read, Operation::Describe],
        ResourceType::Group => &[Operation::Read],
        _ => &[],
    }
}

/// Refuses what cannot be done to a resource of a kind: such a rule would never count.
fn check_operation(kind: ResourceType, operation: Operation) -> Result<(), Usage> {
    if operation == Operation::All || kind.operations().contains(&operation) {
        return Ok(());
    }
    Err(Usage(format!(
        "operation {} does not apply to a {}; expected one of {}",
        word(operation.name()),
        word(kind.name()),
        words(kind.operations())
    )))
}

impl Resources {
    fn named(&self) -> Vec<Resource<'_>> {
        let kinds = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.token),
            (ResourceType::User, &self.tokens_of),
        ];
        let mut named = Vec::new();
        for (kind, names) in kinds {
            // All users are `*` as a resource, and `User:*` only as a principal.
            let is_all = |name: &str| kind == ResourceType::User && name == model::acl::EVERYBODY;
            for name in names {
                let name = if is_all(name) { WILDCARD } else { name.as_str() };
                named.push(Resource::new(kind, name));
            }
        }
        if self.the_cluster {
            named.push(Resource::new(ResourceType::Cluster, CLUSTER_NAME));
        }
        named
    }
}

impl Wording {
    fn pattern_type(&self) -> PatternType {
        match self.prefix {
            true => PatternType::Prefixed,
            false => PatternType::Literal,
        }
    }

    fn permission(&self) -> Permission {
        match self.deny {
            true => Permission::Deny,
            false => Permission::Allow,
        }
    }

    fn operations(&self, kind: ResourceType) -> Vec<Operation> {
        let mut operations = self.operation.clone();
        if self.producer {
            operations.extend_from_slice(of_a_producer(kind));
        }
        if self.consumer {
            operations.extend_from_slice(of_a_consumer(kind));
        }
        operations
    }

    /// The rules that `add` makes of it.
    fn rules(&self) -> Result<Vec<Rule>, Usage> {
        if let Some(host) = self.host.iter().find(|host| Host::of(host) == Host::Nowhere) {
            return Err(Usage(format!(
                "invalid host `{host}`: expected an IP address or CIDR range; host names are not resolved"
            )));
        }
        if self.prefix
            && self
                .resources
                .named()
                .iter()
                .any(|it| it.name.ends_with(WILDCARD))
        {
            return Err(Usage(
                "`*` is not a wildcard with --prefix; remove it, or use `*` without --prefix to match all \
                 names"
                    .to_owned(),
            ));
        }
        let mut hosts: Vec<&str> = self.host.iter().map(String::as_str).collect();
        if hosts.is_empty() {
            hosts.push(WILDCARD);
        }
        let mut rules = Vec::new();
        for resource in self.resources.named() {
            let operations = self.operations(resource.kind);
            if operations.is_empty() {
                let kind = word(resource.kind.name());
                return Err(Usage(format!(
                    "the role has no operations on a {kind}; specify them with --operation"
                )));
            }
            for operation in operations {
                check_operation(resource.kind, operation)?;
                for principal in &self.principals {
                    rules.extend(hosts.iter().map(|host| Rule {
                        resource_type: resource.kind,
                        resource_name: resource.name.into(),
                        pattern_type: self.pattern_type(),
                        principal: principal.as_str().into(),
                        host: (*host).into(),
                        operation,
                        permission: self.permission(),
                    }));
                }
            }
        }
        if rules.is_empty() {
            return Err(Usage(
                "specify a resource, such as --topic, --group or --cluster".to_owned(),
            ));
        }
        rules.sort();
        rules.dedup();
        Ok(rules)
    }

    /// What another cluster may have a use for, and is more likely a slip.
    fn doubts(&self) -> Vec<String> {
        let typed = self.principals.iter().filter(|it| !it.starts_with("User:"));
        let mut doubts: Vec<String> = typed
            .map(|it| {
                format!(
                    "Gracchus principals have the type User; for a user name that contains a colon, write \
                     User:{it}"
                )
            })
            .collect();
        let starred = self
            .resources
            .topic
            .iter()
            .filter(|it| it.len() > 1 && it.contains(WILDCARD));
        doubts.extend(
            starred.map(|it| format!("`{it}` cannot match any topic; use --prefix to match a name prefix")),
        );
        doubts
    }

    /// Whether `remove` means a rule. Rules that deny go only where they are asked for: without them somebody may do more.
    fn means(&self, rule: &Rule) -> bool {
        let named = self.resources.named();
        let is_of_resource = match named.is_empty() {
            true => !self.prefix || rule.pattern_type == PatternType::Prefixed,
            false => {
                rule.pattern_type == self.pattern_type()
                    && named
                        .iter()
                        .any(|it| it.kind == rule.resource_type && it.name == &*rule.resource_name)
            }
        };
        let is_of_any_operation = self.operation.is_empty() && !self.producer && !self.consumer;
        is_of_resource
            && rule.permission == self.permission()
            && self.principals.iter().any(|it| it.as_str() == &*rule.principal)
            && (self.host.is_empty() || self.host.iter().any(|it| it.as_str() == &*rule.host))
            && (is_of_any_operation || self.operations(rule.resource_type).contains(&rule.operation))
    }
}

/// The filter of the rules that hold for a resource.
fn holding_for(resource: Resource<'_>) -> Filter {
    Filter {
        resource_type: Some(resource.kind),
        resource_name: Some(resource.name.into()),
        pattern_type: PatternFilter::Match,
        ..Filter::default()
    }
}

async fn list(args: ListArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let filter = Filter {
        principal: args.principal.as_deref().map(Into::into),
        ..Filter::default()
    };
    let mut rules = client.describe_acls(&filter).await?;
    let wanted: Vec<Filter> = args.resources.named().into_iter().map(holding_for).collect();
    rules.retain(|rule| wanted.is_empty() || wanted.iter().any(|filter| filter.matches(rule)));
    show(args.cluster.output, &rules)
}

async fn add(args: AddArgs) -> anyhow::Result<()> {
    let rules = args.wording.rules()?;
    for doubt in args.wording.doubts() {
        eprintln!("warning: {doubt}");
    }
    let client = args.cluster.connect.client().await?;
    client.create_acls(&rules).await?;
    show(args.cluster.output, &rules)
}

/// Exactly what the plan shows is removed, rule by rule.
async fn remove(args: RemoveArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut rules = client.describe_acls(&Filter::default()).await?;
    rules.retain(|rule| args.wording.means(rule));
    if rules.is_empty() {
        anyhow::bail!(
            "no matching ACLs; list them with `gracchus acl list` (prefixed ACLs need --prefix, deny ACLs \
             need --deny)"
        );
    }
    if !args.execute {
        show(args.cluster.output, &rules)?;
        say_not_executed();
        return Ok(());
    }
    let filters: Vec<Filter> = rules.iter().map(Filter::from).collect();
    let removed = client.delete_acls(&filters).await?;
    show(args.cluster.output, &removed)?;
    eprintln!("removed {}", counted(removed.len(), "ACL"));
    Ok(())
}

fn show(format: Format, rules: &[Rule]) -> anyhow::Result<()> {
    let columns = [
        "principal",
        "permission",
        "operation",
        "resource",
        "name",
        "pattern",
        "host",
    ];
    output::listed(
        format,
        &columns,
        rules.iter().map(|rule| json!(Acl::from(rule))).collect(),
    )
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        wording: Wording,
    }

    fn wording(line: &str) -> Wording {
        Line::parse_from(std::iter::once("add").chain(line.split(' '))).wording
    }

    pub(super) fn rules(line: &str) -> Vec<Rule> {
        wording(line).rules().unwrap()
    }

    #[test]
    fn a_role_is_the_rights_that_it_needs_on_each_resource() {
        let rules = rules("alice --consumer --topic t --group g");
        let shown: Vec<String> = rules.iter().map(Rule::to_string).collect();
        let expected = [
            "ALLOW User:alice from * READ on TOPIC:LITERAL:t",
            "ALLOW User:alice from * DESCRIBE on TOPIC:LITERAL:t",
            "ALLOW User:alice from * READ on GROUP:LITERAL:g",
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn a_rule_that_would_never_count_is_refused() {
        for (line, words) in [
            ("a --operation write --group g", "does not apply to a group"),
            ("a --producer --topic t --group g", "no operations on a group"),
            (
                "a --operation read --topic t --host example.org",
                "host names are not resolved",
            ),
            (
                "a --deny --operation all --topic * --prefix",
                "not a wildcard with --prefix",
            ),
            ("a --operation read", "specify a resource"),
        ] {
            let refusal = wording(line).rules().unwrap_err().to_string();
            assert!(refusal.contains(words), "{line}: {refusal}");
        }
    }

    #[test]
    fn a_rule_that_is_likely_to_hold_for_nobody_is_doubted() {
        assert_eq!(
            wording("system:serviceaccount:a --topic orders-*").doubts().len(),
            2
        );
        assert!(wording("User:a:b * --topic *").doubts().is_empty());
    }

    #[test]
    fn a_denial_is_removed_only_by_name() {
        let denial = &rules("a --deny --operation read --topic t")[0];
        for (line, is_meant) in [
            ("a", false),
            ("a --deny", true),
            ("b --deny", false),
            ("a --deny --topic t --prefix", false),
            ("a --deny --topic t --operation write", false),
        ] {
            assert_eq!(wording(line).means(denial), is_meant, "{line}");
        }
    }
}
