//! `kafka-acls`: its flags and its lines.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _};

use client::{Client, ClientError};
use gracchus_commands::acl::{of_a_consumer, of_a_producer};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use model::acl::{
    CLUSTER_NAME, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType, Rule, WILDCARD,
};

use super::admin::ask;
use super::java;
use super::options::{Flag, Misuse, OF_EITHER, Parsed, Script, flag, option, optional};

pub(super) const SCRIPT: Script = Script {
    about: "This tool helps to manage acls on kafka.",
    flags: &[OF_EITHER, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("add", "Add ACLs."),
    option(
        "allow-host",
        "String: allow-host",
        "Host from which --allow-principal is allowed (default: all hosts).",
    ),
    option(
        "allow-principal",
        "String: allow-principal",
        "Principal to allow, as User:name; User:* matches all users.",
    ),
    flag("cluster", "Select the cluster resource."),
    flag("consumer", "Read and Describe on --topic, and Read on --group."),
    option(
        "delegation-token",
        "String: delegation-token",
        "Delegation token id; * for all.",
    ),
    option(
        "deny-host",
        "String: deny-host",
        "Host from which --deny-principal is denied (default: all hosts).",
    ),
    option(
        "deny-principal",
        "String: deny-principal",
        "Principal to deny; overrides ACLs that allow it.",
    ),
    flag("force", "Remove without confirmation."),
    option("group", "String: group", "Group id; * for all."),
    flag(
        "idempotent",
        "With --producer: also IdempotentWrite on the cluster.",
    ),
    flag(
        "list",
        "List the ACLs of the given resources, or of all resources.",
    ),
    option(
        "operation",
        "String",
        "Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, \
         IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit, or All, which is the default.",
    ),
    optional(
        "principal",
        "String: principal",
        "With --list: only the ACLs of this principal.",
    ),
    flag(
        "producer",
        "Write, Describe and Create on --topic; Write and Describe on --transactional-id.",
    ),
    flag("remove", "Remove ACLs."),
    option(
        "resource-pattern-type",
        "ANY|MATCH|LITERAL|PREFIXED",
        "Resource pattern type (default: LITERAL). With --list and --remove, ANY selects literal and \
         prefixed patterns with exactly this name, and MATCH every ACL that applies to the resource.",
    ),
    option("topic", "String: topic", "Topic name; * for all."),
    option(
        "transactional-id",
        "String: transactional-id",
        "Transactional id; * for all.",
    ),
    option(
        "user-principal",
        "String: user-principal",
        "User resource, for CreateTokens and DescribeTokens.",
    ),
];

const RESOURCES: [(&str, ResourceType); 5] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional-id", ResourceType::TransactionalId),
    ("delegation-token", ResourceType::DelegationToken),
    ("user-principal", ResourceType::User),
];

/// Resources of a kind, by a name.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pattern {
    kind: ResourceType,
    name: String,
    how: PatternFilter,
}

/// What a rule says of its resources.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    principal: String,
    host: String,
    operation: Operation,
    permission: Permission,
}

type Plan = Vec<(Pattern, BTreeSet<Entry>)>;

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = check(parsed)?;
    let outcome = ask(parsed, async |client| match action {
        "add" => add(client, parsed).await,
        "remove" => remove(client, parsed).await,
        _ => list(client, parsed).await,
    });
    outcome.or_else(|error| {
        let reason = java::exception_of(&error.downcast::<ClientError>()?);
        output::line(&format!("Error while executing ACL command: {reason}"))?;
        Err(Exit(1).into())
    })
}

fn check(parsed: &Parsed) -> Result<&'static str, Misuse> {
    let has = |name: &str| parsed.has(name);
    if has("bootstrap-server") == has("bootstrap-controller") {
        let one = if has("bootstrap-server") {
            "Only one"
        } else {
            "One"
        };
        let text = format!("{one} of --bootstrap-server or --bootstrap-controller must be specified");
        return Err(Misuse::with_usage(text));
    }
    let action = parsed.action(&["add", "remove", "list"], "--list, --add, --remove. ")?;
    parsed.forbid_with(
        "list",
        &[
            "producer",
            "consumer",
            "allow-host",
            "allow-principal",
            "deny-host",
            "deny-principal",
        ],
    )?;
    for role in ["producer", "consumer"] {
        parsed.forbid_with(role, &["operation", "deny-principal", "deny-host"])?;
    }
    let is_of_producers = has("cluster") || has("transactional-id");
    let mistake = if has("principal") && action != "list" {
        "The --principal option is only available if --list is set"
    } else if has("producer") && !has("topic") {
        "With --producer you must specify a --topic"
    } else if has("idempotent") && !has("producer") {
        "The --idempotent option is only available if --producer is set"
    } else if has("consumer") && (!has("topic") || !has("group") || (is_of_producers && !has("producer"))) {
        "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should \
         be specified."
    } else {
        return Ok(action);
    };
    Err(Misuse::with_usage(mistake))
}

fn how(parsed: &Parsed) -> Result<PatternFilter, Misuse> {
    let name = parsed.get("resource-pattern-type").unwrap_or("literal");
    PatternFilter::from_name(name).ok_or_else(|| {
        Misuse::with_usage(format!(
            "Cannot parse argument '{name}' of option resource-pattern-type"
        ))
    })
}

/// The resources that are named. The cluster has a literal name alone, and is passed over with any other pattern.
fn patterns(parsed: &Parsed) -> Result<Vec<Pattern>, Misuse> {
    let how = how(parsed)?;
    let mut patterns = Vec::new();
    for (flag, kind) in RESOURCES {
        let trimmed = |name: String| match kind {
            ResourceType::TransactionalId => name,
            _ => name.trim().to_owned(),
        };
        let names: BTreeSet<String> = parsed.all(flag).into_iter().map(trimmed).collect();
        patterns.extend(names.into_iter().map(|name| Pattern { kind, name, how }));
    }
    let literal = PatternFilter::Is(PatternType::Literal);
    if parsed.has("idempotent") || (parsed.has("cluster") && how == literal) {
        patterns.push(Pattern {
            kind: ResourceType::Cluster,
            name: CLUSTER_NAME.to_owned(),
            how: literal,
        });
    }
    Ok(patterns)
}

/// The principals behind a flag.
pub(super) fn principals(parsed: &Parsed, flag: &str) -> Result<Vec<String>, Misuse> {
    let checked = |text: &String| match text.trim() {
        principal if principal.contains(':') => Ok(principal.to_owned()),
        other => Err(Misuse::plain(format!(
            "expected a string in format principalType:principalName but got {other}"
        ))),
    };
    parsed.all(flag).iter().map(checked).collect()
}

/// What the flags say is done to a resource of a kind; nothing where a role has no use for it.
fn operations(parsed: &Parsed, kind: ResourceType) -> Result<Vec<Operation>, Misuse> {
    let mut operations = Vec::new();
    if parsed.has("producer") {
        operations.extend_from_slice(of_a_producer(kind));
    }
    if parsed.has("consumer") {
        operations.extend_from_slice(of_a_consumer(kind));
    }
    if parsed.has("idempotent") && kind == ResourceType::Cluster {
        operations.push(Operation::IdempotentWrite);
    }
    if parsed.has("producer") || parsed.has("consumer") {
        return Ok(operations);
    }
    if !parsed.has("operation") {
        return Ok(vec![Operation::All]);
    }
    let valid = [kind.operations(), &[Operation::All]].concat();
    let named = |name: &String| {
        let operation = Operation::from_name(name.trim()).filter(|it| valid.contains(it));
        operation.ok_or_else(|| {
            let names: Vec<&str> = valid.iter().map(|it| it.name()).collect();
            Misuse::with_usage(format!(
                "ResourceType {kind} only supports operations [{}]",
                names.join(", ")
            ))
        })
    };
    parsed.all("operation").iter().map(named).collect()
}

fn entries(parsed: &Parsed, operations: &[Operation]) -> Result<BTreeSet<Entry>, Misuse> {
    let mut entries = BTreeSet::new();
    for (permission, who, from) in [
        (Permission::Allow, "allow-principal", "allow-host"),
        (Permission::Deny, "deny-principal", "deny-host"),
    ] {
        let mut hosts = parsed.all(from);
        if hosts.is_empty() {
            hosts.push(WILDCARD.to_owned());
        }
        for principal in principals(parsed, who)? {
            for host in &hosts {
                entries.extend(operations.iter().map(|operation| Entry {
                    principal: principal.clone(),
                    host: host.trim().to_owned(),
                    operation: *operation,
                    permission,
                }));
            }
        }
    }
    Ok(entries)
}

fn plan(parsed: &Parsed) -> Result<Plan, Misuse> {
    let mut plan = Plan::new();
    for pattern in patterns(parsed)? {
        let operations = operations(parsed, pattern.kind)?;
        if !operations.is_empty() {
            plan.push((pattern, entries(parsed, &operations)?));
        }
    }
    if plan.is_empty() {
        return Err(Misuse::with_usage(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or \
             --delegation-token <Delegation Token ID>",
        ));
    }
    Ok(plan)
}

impl Pattern {
    fn filter(&self) -> Filter {
        Filter {
            resource_type: Some(self.kind),
            resource_name: Some(self.name.as_str().into()),
            pattern_type: self.how,
            ..Filter::default()
        }
    }

    fn filter_of(&self, entry: &Entry) -> Filter {
        Filter {
            principal: Some(entry.principal.as_str().into()),
            host: Some(entry.host.as_str().into()),
            operation: Some(entry.operation),
            permission: Some(entry.permission),
            ..self.filter()
        }
    }

    fn shown(&self) -> String {
        shown_pattern(self.kind, &self.name, self.how.name())
    }
}

fn shown_pattern(kind: ResourceType, name: &str, how: &str) -> String {
    format!("ResourcePattern(resourceType={kind}, name={name}, patternType={how})")
}

impl Entry {
    fn of(rule: &Rule) -> Entry {
        Entry {
            principal: rule.principal.to_string(),
            host: rule.host.to_string(),
            operation: rule.operation,
            permission: rule.permission,
        }
    }

    fn shown(&self) -> String {
        format!(
            "(principal={}, host={}, operation={}, permissionType={})",
            self.principal, self.host, self.operation, self.permission
        )
    }
}

/// Entries, each on a line behind a tab.
fn lines(entries: &BTreeSet<Entry>) -> String {
    let lines: Vec<String> = entries
        .iter()
        .map(|entry| format!("\t{}", entry.shown()))
        .collect();
    lines.join("\n")
}

async fn add(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let plan = plan(parsed)?;
    let mut additions = Vec::new();
    for (pattern, entries) in plan {
        let PatternFilter::Is(pattern_type) = pattern.how else {
            let name = pattern.how.name();
            let text =
                format!("A '--resource-pattern-type' value of '{name}' is not valid when adding acls.");
            return Err(Misuse::with_usage(text).into());
        };
        if entries.is_empty() {
            let text =
                "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
            return Err(Misuse::with_usage(text).into());
        }
        additions.push((pattern, pattern_type, entries));
    }
    for (pattern, pattern_type, mut entries) in additions {
        let resource = pattern.shown();
        for entry in client
            .describe_acls(&pattern.filter())
            .await?
            .iter()
            .map(Entry::of)
        {
            if entries.remove(&entry) {
                output::line(&format!(
                    "Acl (pattern={resource}, entry={}) already exists.",
                    entry.shown()
                ))?;
            }
        }
        if entries.is_empty() {
            continue;
        }
        output::line(&format!(
            "Adding ACLs for resource `{resource}`: \n {}\n",
            lines(&entries)
        ))?;
        let rule = |entry: Entry| Rule {
            resource_type: pattern.kind,
            resource_name: pattern.name.as_str().into(),
            pattern_type,
            principal: entry.principal.into(),
            host: entry.host.into(),
            operation: entry.operation,
            permission: entry.permission,
        };
        let rules: Vec<Rule> = entries.into_iter().map(rule).collect();
        client.create_acls(&rules).await?;
    }
    Ok(())
}

async fn remove(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    for (pattern, entries) in plan(parsed)? {
        let resource = pattern.shown();
        let (question, filters) = match entries.is_empty() {
            true => (
                format!("delete all ACLs for resource filter `{resource}`"),
                vec![pattern.filter()],
            ),
            false => (
                format!(
                    "remove ACLs: \n {}\n from resource filter `{resource}`",
                    lines(&entries)
                ),
                entries.iter().map(|entry| pattern.filter_of(entry)).collect(),
            ),
        };
        if parsed.has("force") || is_confirmed(&question)? {
            client.delete_acls(&filters).await?;
        }
    }
    Ok(())
}

fn is_confirmed(question: &str) -> anyhow::Result<bool> {
    output::line(&format!("Are you sure you want to {question}? (y/n)"))?;
    if !io::stdin().is_terminal() {
        anyhow::bail!("cannot confirm: not a terminal; use --force to remove without confirmation");
    }
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

async fn list(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let principals: BTreeSet<String> = principals(parsed, "principal")?.into_iter().collect();
    let mut filters: Vec<Filter> = patterns(parsed)?.iter().map(Pattern::filter).collect();
    if filters.is_empty() {
        filters.push(Filter::default());
    }
    let mut rules = Vec::new();
    for filter in &filters {
        rules.extend(client.describe_acls(filter).await?);
    }
    if principals.is_empty() {
        return output::text(&listing(rules.iter()));
    }
    for principal in principals {
        let own = rules.iter().filter(|rule| &*rule.principal == principal.as_str());
        output::text(&format!("ACLs for principal `{principal}`\n{}", listing(own)))?;
    }
    Ok(())
}

fn listing<'a>(rules: impl Iterator<Item = &'a Rule>) -> String {
    let mut by_resource: BTreeMap<String, BTreeSet<Entry>> = BTreeMap::new();
    for rule in rules {
        let resource = shown_pattern(rule.resource_type, &rule.resource_name, rule.pattern_type.name());
        by_resource.entry(resource).or_default().insert(Entry::of(rule));
    }
    let blocks = by_resource.iter().map(|(resource, entries)| {
        format!("Current ACLs for resource `{resource}`:\n{}\n\n", lines(entries))
    });
    blocks.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(line: &str) -> Result<Vec<String>, String> {
        let line = format!("--bootstrap-server h:1 {line}");
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let parsed = SCRIPT.parse(&arguments).unwrap();
        let plan = check(&parsed)
            .and_then(|_| plan(&parsed))
            .map_err(|misuse| misuse.to_string())?;
        let shown = plan.iter().map(|(pattern, entries)| {
            let operations: Vec<&str> = entries.iter().map(|entry| entry.operation.name()).collect();
            format!("{} {}", pattern.kind, operations.join(","))
        });
        Ok(shown.collect())
    }

    #[test]
    fn roles_are_joined_on_each_resource() {
        let line = "--add --allow-principal User:a --producer --consumer --idempotent --topic t --group g";
        let expected = [
            "TOPIC READ,WRITE,CREATE,DESCRIBE",
            "GROUP READ",
            "CLUSTER IDEMPOTENT_WRITE",
        ];
        assert_eq!(planned(line).unwrap(), expected);
        assert_eq!(
            planned("--add --deny-principal User:a --cluster").unwrap(),
            ["CLUSTER ALL"]
        );
    }

    #[test]
    fn mistakes_are_named_as_the_script_names_them() {
        for (line, words) in [
            ("--add --list", "Command must include exactly one action"),
            ("--add --producer", "With --producer you must specify a --topic"),
            ("--add --consumer --topic t", "With --consumer you must specify"),
            (
                "--add --group g --operation Write",
                "ResourceType GROUP only supports",
            ),
            ("--remove", "You must provide at least one resource"),
            (
                "--add --topic t --allow-principal a",
                "expected a string in format",
            ),
        ] {
            let mistake = planned(line).unwrap_err();
            assert!(mistake.starts_with(words), "{line}: {mistake}");
        }
    }
}
