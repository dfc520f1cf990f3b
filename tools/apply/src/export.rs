//! `gracchus export`. It prints nothing unless it has read everything: with `--prune`, a partial file would delete the rest.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum as _};
use client::{Client, ClientError, ConfigResource, ErrorCode};
use gracchus_commands::connect::Connect;
use gracchus_commands::schema::layout::indented;
use gracchus_commands::schema::locate::RegistryArgs;
use gracchus_commands::schema::source::{name_of, qualified, subject_of};
use gracchus_terminal::output::{self, harmless};
use schemas::{Compatibility, Registry, Version};
use views::moves::{reassignments_if_told, serving};
use views::{Acl, access};

use crate::compatibility::admits;
use crate::spec::{DEFAULT_ENTITY, DEFAULT_LEVEL, Kind};
use crate::state::{self, Overrides, is_operational, is_reserved, with_unit};
use crate::yaml::{block, scalar};

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Export only these comma-separated kinds [default: all]
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    only: Vec<Kind>,
    /// Export only this topic with its configuration; repeatable
    #[arg(short, long, conflicts_with = "only")]
    topic: Vec<String>,
    #[command(flatten)]
    registry: RegistryArgs,
    #[command(flatten)]
    connect: Connect,
}

/// The lines of one item of a section.
type Entry = Vec<String>;

pub async fn export(mut args: ExportArgs) -> Result<()> {
    args.only.extend(args.topic.first().map(|_| Kind::Topics));
    let (client, mut sections) = (args.connect.client().await?, Vec::new());
    for kind in Kind::value_variants()
        .iter()
        .filter(|it| args.only.is_empty() || args.only.contains(it))
    {
        let name = kind.name();
        let entries = entries(&args, &client, *kind)
            .await
            .with_context(|| format!("cannot export {name} (--only chooses other kinds)"))?;
        sections.extend(entries.map(|entries| match entries.is_empty() {
            true => format!("{name}: []\n"),
            false => format!(
                    "{name}:\n{}",
                    String::from_iter(
                        entries
                            .iter()
                            .map(|lines| format!("  - {}\n", lines.join("\n    ")))
                    )
                ),
        }));
    }
    output::text(&sections.join("\n"))
}

/// `None` if the cluster has no authorizer or no registry.
async fn entries(args: &ExportArgs, client: &Client, kind: Kind) -> Result<Option<Vec<Entry>>> {
    Ok(Some(match kind {
        Kind::Configs => configs(client).await?,
        Kind::Topics => topics(client, &args.topic).await?,
        Kind::Schemas => match args.registry.locator(&args.connect)?.find(client).await? {
            Some(registry) => schemas(&registry).await?,
            None => {
                eprintln!(
                    "note: no schemas are exported, because the cluster serves no registry; --registry specifies one"
                );
                return Ok(None);
            }
        },
        Kind::Users => users(client).await?,
        Kind::Acls => match access::acls(client).await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
            described => acls(described?),
        },
        Kind::Quotas => quotas(client).await?,
    }))
}

fn field(name: &str, value: impl ToString) -> String {
    format!("{}: {}", scalar(name), scalar(&value.to_string()))
}

fn config(overrides: &Overrides) -> Entry {
    let lines = overrides
        .iter()
        .filter(|(key, _)| !is_operational(key))
        .map(|(key, value)| match value {
            Some(value) => format!("  {}", field(key, with_unit(key, value))),
            None => format!("  # {} is set, and sensitive", harmless(key)),
        });
    let has_values = overrides
        .iter()
        .any(|(key, value)| value.is_some() && !is_operational(key));
    let mut lines = lines.peekable();
    lines
        .peek()
        .map(|_| if has_values { "config:" } else { "config: {}" }.to_owned())
        .into_iter()
        .chain(lines)
        .collect()
}

async fn configs(client: &Client) -> Result<Vec<Entry>> {
    let mut resources = vec![(field("broker", "all"), ConfigResource::AllBrokers)];
    resources.extend(
        serving(client)
            .await?
            .into_iter()
            .map(|id| (field("broker", id), ConfigResource::Broker(id))),
    );
    let listed = match client.list_config_resources().await {
        Err(ClientError::UnsupportedApi { .. }) => Vec::new(),
        listed => listed?,
    };
    resources.extend(BTreeMap::from_iter(listed.into_iter().filter_map(
        |it| match &it {
            ConfigResource::Group(name) => Some((field("group", name), it)),
            ConfigResource::ClientMetrics(name) => Some((field("client_metrics", name), it)),
            _ => None,
        },
    )));
    let mut entries = Vec::new();
    for (head, resource) in resources {
        let lines = config(&state::overrides(client, &resource).await?);
        entries.extend((!lines.is_empty()).then(|| [vec![head], lines].concat()));
    }
    Ok(entries)
}

async fn topics(client: &Client, named: &[String]) -> Result<Vec<Entry>> {
    views::topics::describe(client, named, views::topics::PAGE).await?;
    let is_chosen =
        |name: &str| named.iter().any(|it| it == name) || (named.is_empty() && !is_reserved(name));
    let (metadata, moving) = (client.refresh_all().await?, reassignments_if_told(client).await);
    let topics = || metadata.topics().filter(|it| is_chosen(&it.name));
    let mut overrides = state::topic_overrides(client, topics().map(|it| it.name.to_string())).await?;
    let entries = topics().map(|topic| {
        let factor = state::replication_factor(topic, &moving);
        let head = vec![
            field("name", &topic.name),
            field("partitions", topic.partitions.len()),
            field("replication_factor", factor),
        ];
        [head, config(&overrides.remove(&*topic.name).unwrap_or_default())].concat()
    });
    Ok(entries.collect())
}

async fn users(client: &Client) -> Result<Vec<Entry>> {
    let credentials = access::users(client).await?;
    let entries = credentials
        .chunk_by(|one, other| one.user == other.user)
        .map(|all| {
            let mechanisms = std::collections::BTreeSet::from_iter(all.iter().map(|it| &it.mechanism));
            vec![
                field("name", &all[0].user),
                format!("mechanisms: [{}]", output::joined(mechanisms, ", ")),
            ]
        });
    Ok(entries.collect())
}

fn acls(all: Vec<Acl>) -> Vec<Entry> {
    let mut operations = BTreeMap::<Entry, Vec<String>>::new();
    for acl in all {
        let mut lines = vec![
            field("principal", acl.principal),
            field("resource", acl.resource),
            field("name", acl.name),
        ];
        let optional = [
            ("pattern", acl.pattern, "literal"),
            ("host", acl.host, "*"),
            ("permission", acl.permission, "allow"),
        ];
        lines.extend(
            optional
                .iter()
                .filter(|(_, value, default)| value != default)
                .map(|(name, value, _)| field(name, value)),
        );
        operations.entry(lines).or_default().push(acl.operation);
    }
    operations.values_mut().for_each(|it| it.sort());
    operations
        .into_iter()
        .map(|(lines, all)| [lines, vec![format!("operations: [{}]", all.join(", "))]].concat())
        .collect()
}

async fn quotas(client: &Client) -> Result<Vec<Entry>> {
    let entries = access::quotas(client).await?.into_iter().map(|quota| {
        let entity =
            quota.entity.iter().rev().map(|(kind, name)| {
                field(&kind.replace('-', "_"), name.as_deref().unwrap_or(DEFAULT_ENTITY))
            });
        entity
            .chain(
                quota
                    .values
                    .iter()
                    .map(|(key, value)| field(key, with_unit(key, &value.to_string()))),
            )
            .collect()
    });
    Ok(entries.collect())
}

/// Every version, after those that it follows or references.
async fn schemas(registry: &Registry) -> Result<Vec<Entry>> {
    let (global, mut waiting, mut levels) =
        (registry.compatibility(None).await?, BTreeMap::new(), Vec::new());
    levels.extend((global != Compatibility::Backward).then(|| vec![field("compatibility", name_of(global))]));
    for subject in registry.subjects().await? {
        let (mut level, mut previous) = (registry.compatibility_override(&subject).await?, None);
        let (numbers, mut versions) = (registry.versions(&subject).await?, Vec::new());
        for number in &numbers {
            versions.push(registry.version(&subject, Version::Number(*number)).await?.schema);
        }
        warn_of_omissions(registry, &subject).await?;
        let full = Vec::from_iter(versions.iter().map(|it| qualified(&subject, it)));
        if versions.len() > 1 && !admits(registry, level.unwrap_or(global), &full).await? {
            let last = level
                .replace(Compatibility::None)
                .map_or(DEFAULT_LEVEL.to_owned(), name_of);
            levels.push(vec![field("subject", &subject), field("compatibility", last)]);
        }
        for (number, schema) in numbers.into_iter().zip(versions) {
            let key = (subject.clone(), number);
            let needs = Vec::from_iter(
                schema
                    .references
                    .iter()
                    .map(|it| (subject_of(&subject, it), it.version))
                    .chain(previous.replace(key.clone())),
            );
            waiting.insert(key, (needs, version(&subject, number, level, &schema)));
        }
    }
    let mut entries = Vec::new();
    while let Some((_, first)) = waiting.pop_first() {
        let mut path = vec![first];
        while let Some((needs, _)) = path.last_mut() {
            match needs.pop() {
                Some(key) => path.extend(waiting.remove(&key)),
                None => entries.extend(path.pop().map(|it| it.1)),
            }
        }
    }
    Ok([entries, levels].concat())
}

async fn warn_of_omissions(registry: &Registry, subject: &str) -> Result<()> {
    let mut omitted = registry.other_config_keys(subject).await?;
    omitted.extend(
        registry
            .has_data_contract(subject)
            .await?
            .then(|| "metadata and rules".to_owned()),
    );
    if !omitted.is_empty() {
        eprintln!(
            "warning: {}",
            harmless(&format!(
                "subject {subject} is exported without its {}",
                omitted.join(", ")
            ))
        );
    }
    Ok(())
}

fn version(subject: &str, number: i32, level: Option<Compatibility>, schema: &schemas::Schema) -> Entry {
    let mut lines = vec![
        field("subject", subject),
        field("version", number),
        field("type", name_of(schema.schema_type).to_lowercase()),
    ];
    lines.extend(level.map(|it| field("compatibility", name_of(it))));
    lines.extend((!schema.references.is_empty()).then(|| "references:".to_owned()));
    for it in &schema.references {
        lines.extend([
            format!("  - {}", field("name", &it.name)),
            format!("    {}", field("subject", &it.subject)),
            format!("    {}", field("version", it.version)),
        ]);
    }
    lines.push(format!("schema: {}", block(&indented(schema), "      ")));
    lines
}
