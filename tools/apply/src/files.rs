//! Reads files and directories, and the documents in Gracchus's own format. `docs/operations/declarative.md` describes it.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::ValueEnum as _;
use client::{ConfigResource, QuotaEntity};
use gracchus_commands::schema::source;
use gracchus_commands::user::mechanism;
use gracchus_terminal::failure::Usage;
use schemas::Reference;

use crate::spec::{
    self, AclFields, DEFAULT_ENTITY, DEFAULT_LEVEL, Declared, Kind, PasswordSource, SchemaVersion, Spec,
    User, declare, name, positive,
};
use crate::strimzi;
use crate::yaml::{self, Node};

const FILE_BYTES_MAX: usize = 16 << 20;
const DIRECTORY_DEPTH_MAX: usize = 16;

pub(crate) fn read(paths: &[PathBuf]) -> Result<Spec> {
    let mut spec = Spec::default();
    paths.iter().try_for_each(|path| read_path(&mut spec, path, 0))?;
    strimzi::use_own_secrets(&mut spec);
    ensure!(
        !spec.kinds.is_empty(),
        Usage("the files declare nothing; `gracchus export` shows the format".to_owned())
    );
    Ok(spec)
}

fn read_path(spec: &mut Spec, path: &Path, depth: usize) -> Result<()> {
    if path.is_dir() {
        ensure!(
            depth < DIRECTORY_DEPTH_MAX,
            "{} is more than {DIRECTORY_DEPTH_MAX} directories deep",
            path.display()
        );
        let inside = std::fs::read_dir(path).and_then(|all| all.map(|it| Ok(it?.path())).collect());
        let mut inside: Vec<PathBuf> = inside.with_context(|| format!("cannot read {}", path.display()))?;
        let is_yaml = |path: &Path| {
            path.extension()
                .is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"))
        };
        inside.retain(|it| {
            (it.is_dir() || is_yaml(it))
                && !it
                    .file_name()
                    .unwrap_or_default()
                    .as_encoded_bytes()
                    .starts_with(b".")
        });
        inside.sort();
        return inside
            .iter()
            .try_for_each(|path| read_path(spec, path, depth + 1));
    }
    let (path, text) = match path == Path::new("-") {
        true => (
            Path::new("<stdin>"),
            text::decode(&text::read_to_limit(std::io::stdin(), FILE_BYTES_MAX).context("standard input")?)?
                .into_owned(),
        ),
        false => (path, text::read(path, FILE_BYTES_MAX)?),
    };
    for document in yaml::parse(path, &text)? {
        match document.get("kind") {
            Some(_) => strimzi::read(spec, &document)?,
            None => read_document(spec, &document)?,
        }
    }
    Ok(())
}

fn read_document(spec: &mut Spec, document: &Node) -> Result<()> {
    // As in Compose files, `x-` keys hold anchors.
    for (key, section) in document
        .entries()?
        .iter()
        .filter(|(key, _)| !key.starts_with("x-"))
    {
        let unknown = |_| {
            section.at.error(format!(
                "unknown section `{key}`; expected configs, topics, schemas, users, acls or quotas"
            ))
        };
        let kind = Kind::from_str(key, false).map_err(unknown)?;
        // A file that ends after `topics:` must not prune every topic.
        spec.kinds.extend((!section.is_null()).then_some(kind));
        let read = match kind {
            Kind::Configs => config,
            Kind::Topics => topic,
            Kind::Schemas => schema,
            Kind::Users => user,
            Kind::Acls => acl,
            Kind::Quotas => quota,
        };
        section.items().iter().try_for_each(|entry| read(spec, entry))?;
    }
    Ok(())
}

fn topic(spec: &mut Spec, entry: &Node) -> Result<()> {
    entry.allow(&["name", "partitions", "replication_factor", "config"])?;
    spec.add_topic(entry.require("name")?, Some(entry), "replication_factor")
}

fn config(spec: &mut Spec, entry: &Node) -> Result<()> {
    entry.allow(&["broker", "group", "client_metrics", "config"])?;
    let broker = |text: &str| match text {
        "all" => Ok(ConfigResource::AllBrokers),
        _ => text
            .parse()
            .map(ConfigResource::Broker)
            .map_err(|_| "expected a broker id or `all`"),
    };
    let resource = match (
        entry.optional("broker", broker)?,
        entry.optional("group", name)?,
        entry.optional("client_metrics", name)?,
    ) {
        (Some(broker), None, None) => broker,
        (None, Some(group), None) => ConfigResource::Group(group),
        (None, None, Some(name)) => ConfigResource::ClientMetrics(name),
        _ => bail!(
            entry
                .at
                .error("expected exactly one of `broker`, `group` and `client_metrics`")
        ),
    };
    let what = resource.to_string();
    declare(
        &mut spec.configs,
        what.clone(),
        (resource, spec::config(entry)?),
        &entry.at,
        &format!("the configuration of {what}"),
    )
}

fn user_name(text: &str) -> Result<String, &'static str> {
    if text.starts_with("User:") {
        Err("expected a name without `User:`")
    } else {
        name(text)
    }
}

fn user(spec: &mut Spec, entry: &Node) -> Result<()> {
    entry.allow(&["name", "mechanisms", "password_env", "password_file"])?;
    let name = entry.require("name")?.parse(user_name)?;
    let password = match (
        entry.optional_text("password_env")?,
        entry.optional_text("password_file")?,
    ) {
        (Some(_), Some(_)) => bail!(
            entry
                .at
                .error("expected `password_env` or `password_file`, not both")
        ),
        (Some(variable), None) => Some(PasswordSource::Variable(variable.to_owned())),
        (None, file) => file.map(|it| PasswordSource::File(entry.at.path_to(it))),
    };
    let mechanisms = entry
        .list("mechanisms")
        .iter()
        .map(|it| it.parse(mechanism))
        .collect::<Result<_>>()?;
    declare(
        &mut spec.users,
        name.clone(),
        User {
            mechanisms,
            password,
            secret: None,
        },
        &entry.at,
        &format!("user {name}"),
    )
}

fn acl(spec: &mut Spec, entry: &Node) -> Result<()> {
    entry.allow(&[
        "principal",
        "operations",
        "operation",
        "resource",
        "name",
        "pattern",
        "host",
        "permission",
    ])?;
    let principal = entry.require("principal")?.parse(name)?;
    spec.add_acls(&AclFields {
        entry,
        principal: &if principal.contains(':') {
            principal
        } else {
            format!("User:{principal}")
        },
        permission: entry.field("permission"),
        resource: entry.require("resource")?,
        name: entry.field("name"),
        pattern: entry.field("pattern"),
    })
}

fn quota(spec: &mut Spec, entry: &Node) -> Result<()> {
    entry.allow(match entry.field("ip") {
        Some(_) => &["ip", "connection_creation_rate"],
        None => &[
            "user",
            "client_id",
            "ip",
            "producer_byte_rate",
            "consumer_byte_rate",
            "request_percentage",
            "controller_mutation_rate",
        ],
    })?;
    let (mut entity, mut values) = (QuotaEntity::new(), BTreeMap::new());
    for (key, node) in entry.entries()? {
        let name = match &**key {
            "user" | "client_id" | "ip" if node.text()? == DEFAULT_ENTITY => None,
            "ip" => Some(node.parse(|it| it.parse::<IpAddr>().map(|_| it.to_owned()))?),
            "user" => Some(node.parse(user_name)?),
            "client_id" => Some(node.parse(name)?),
            _ => {
                values.insert(key.to_string(), spec::quota(key, node)?);
                continue;
            }
        };
        entity.insert(key.replace('_', "-"), name);
    }
    ensure!(
        !entity.is_empty(),
        entry.at.error("a quota needs `user`, `client_id` or `ip`")
    );
    declare(&mut spec.quotas, entity, values, &entry.at, "this quota")
}

/// An entry of `schemas` that has only a compatibility level.
fn level(spec: &mut Spec, entry: &Node, level: &Node) -> Result<()> {
    let Some(subject) = entry.optional("subject", name)? else {
        let earlier = spec
            .global_level
            .replace(Declared(level.parse(source::compatibility)?, entry.at.clone()));
        ensure!(
            earlier.is_none(),
            entry
                .at
                .error("the global compatibility level is already declared")
        );
        return Ok(());
    };
    let own =
        (!level.text()?.eq_ignore_ascii_case(DEFAULT_LEVEL)).then(|| level.parse(source::compatibility));
    declare(
        &mut spec.levels,
        subject,
        own.transpose()?,
        &entry.at,
        "this compatibility level",
    )
}

fn schema(spec: &mut Spec, entry: &Node) -> Result<()> {
    if let (Some(node), Ok(())) = (
        entry.get("compatibility"),
        entry.allow(&["subject", "compatibility"]),
    ) {
        return level(spec, entry, node);
    }
    entry.allow(&[
        "subject",
        "version",
        "type",
        "compatibility",
        "file",
        "schema",
        "references",
    ])?;
    let schema_type = entry.optional("type", source::schema_type)?;
    let schema = match (entry.optional_text("file")?, entry.get("schema")) {
        (Some(file), None) => source::read(&entry.at.path_to(file), schema_type),
        (None, Some(node)) => {
            let text = node.text().map_err(|_| {
                node.at
                    .error("expected the schema as text; write `schema: |` and indent it below")
            })?;
            source::of_text(text.to_owned(), schema_type)
        }
        _ => bail!(entry.at.error("expected either `file` or `schema`")),
    };
    let mut schema = schema.map_err(|error| entry.at.error(error))?;
    for node in entry.list("references") {
        node.allow(&["name", "subject", "version"])?;
        schema.references.push(Reference {
            name: node.require("name")?.parse(name)?,
            subject: node.require("subject")?.parse(name)?,
            version: node.require("version")?.parse(positive)?,
        });
    }
    let version = SchemaVersion {
        subject: entry.require("subject")?.parse(name)?,
        version: entry.optional("version", positive)?,
        compatibility: entry.optional("compatibility", source::compatibility)?,
        schema,
    };
    spec.schemas.push(Declared(version, entry.at.clone()));
    Ok(())
}
