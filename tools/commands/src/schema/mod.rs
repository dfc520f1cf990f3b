//! `gracchus schema`, and what `consume`, `produce` and `apply` need of a schema registry.

pub(crate) mod decoding;
pub(crate) mod encoding;
pub mod layout;
pub mod locate;
pub mod source;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use gracchus_terminal::exit::LEFT_TO_SEE_TO;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, Format};
use registry::formats::Parsed;
use schemas::{Compatibility, Deletion, Reference, Registry, Schema, SchemaType, Verdict, Version};
use serde_json::json;

use self::locate::RegistryArgs;
use self::source::{Selector, incompatibilities, name_of};
use crate::connect::{ClusterArgs, key_value};

#[derive(Debug, Subcommand)]
pub enum SchemaCommand {
    /// List subjects with their latest versions, or the versions of one subject
    List {
        /// Subject whose versions to list
        subject: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Print a schema
    #[command(visible_aliases = ["get", "describe"])]
    Show(ShowArgs),
    /// Register a schema as the next version of a subject
    Register(FileArgs),
    /// Show the differences between two versions, or between a version and a file
    #[command(visible_alias = "diff")]
    Compare(CompareArgs),
    /// Check that a schema is valid and compatible with a subject; exits with 3 if it is incompatible
    Check(FileArgs),
    /// Show or set the compatibility level
    Compatibility {
        /// Subject [default: the global level]
        subject: Option<String>,
        /// New level: NONE, or BACKWARD, FORWARD or FULL with an optional _TRANSITIVE
        #[arg(long, value_name = "LEVEL", value_parser = source::compatibility)]
        set: Option<Compatibility>,
        #[command(flatten)]
        target: Target,
    },
    /// Soft-delete a subject, whose records stay readable; a dry run without --execute
    Delete {
        /// Subject
        subject: String,
        /// Delete the subject [default: dry run]
        #[arg(long)]
        execute: bool,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Args)]
pub struct Target {
    #[command(flatten)]
    registry: RegistryArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
pub struct ShowArgs {
    /// SUBJECT, SUBJECT:VERSION or a schema id
    schema: Selector,
    /// Version of the subject [default: latest]
    #[arg(long, value_parser = source::version)]
    version: Option<Version>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct FileArgs {
    /// Subject, such as orders-value
    subject: String,
    /// Schema file, or - for standard input
    file: PathBuf,
    /// Schema type: avro, protobuf or json [default: by the file's name or content]
    #[arg(long = "type", value_name = "TYPE", value_parser = source::schema_type)]
    schema_type: Option<SchemaType>,
    /// Schema that this one imports; repeatable
    #[arg(long, value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    reference: Vec<Reference>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct CompareArgs {
    /// Subject
    subject: String,
    /// Up to two versions or files; one is compared with the latest version [default: the last two versions]
    #[arg(value_name = "VERSION|FILE", num_args = 0..=2)]
    sides: Vec<String>,
    #[command(flatten)]
    target: Target,
}

fn reference(text: &str) -> Result<Reference, &'static str> {
    match key_value(text).and_then(|(name, target)| Ok((name, target.parse()?))) {
        Ok((name, Selector::Subject(subject, Version::Number(version)))) => Ok(Reference {
            name,
            subject,
            version,
        }),
        _ => Err("expected NAME=SUBJECT:VERSION, such as money.proto=money:1"),
    }
}

impl Target {
    async fn open(&self) -> anyhow::Result<(Registry, Format)> {
        Ok((
            self.registry.open(&self.cluster.connect).await?,
            self.cluster.output,
        ))
    }
}

pub async fn run(command: SchemaCommand) -> anyhow::Result<()> {
    match command {
        SchemaCommand::List { subject, target } => list(subject, target).await,
        SchemaCommand::Show(args) => show(args).await,
        SchemaCommand::Register(args) => register(args).await,
        SchemaCommand::Compare(args) => compare(args).await,
        SchemaCommand::Check(args) => check(args).await,
        SchemaCommand::Compatibility { subject, set, target } => {
            let (registry, format) = target.open().await?;
            if let Some(level) = set {
                registry.set_compatibility(subject.as_deref(), level).await?;
            }
            let level = name_of(registry.compatibility(subject.as_deref()).await?);
            output::done(
                format,
                &level,
                &json!({ "subject": subject, "compatibility": level }),
            )
        }
        SchemaCommand::Delete {
            subject,
            execute,
            target,
        } => {
            let (registry, format) = target.open().await?;
            let versions = versions(&registry, &subject).await?;
            let what = format!(
                "subject {subject} with {}",
                model::counted(versions.len(), "version")
            );
            let sentence = match execute {
                true => registry
                    .delete_subject(&subject, Deletion::Soft)
                    .await
                    .map(|_| format!("deleted {what}"))?,
                false => format!("dry run; --execute deletes {what}"),
            };
            output::done(
                format,
                &sentence,
                &json!({ "subject": subject, "versions": versions, "deleted": execute }),
            )
        }
    }
}

async fn versions(registry: &Registry, subject: &str) -> anyhow::Result<Vec<i32>> {
    // For its error message.
    Selector::Subject(subject.to_owned(), Version::Latest)
        .fetch(registry)
        .await?;
    Ok(registry.versions(subject).await?)
}

async fn list(subject: Option<String>, target: Target) -> anyhow::Result<()> {
    let (registry, format) = target.open().await?;
    let wanted: Vec<_> = match subject {
        Some(subject) => versions(&registry, &subject)
            .await?
            .into_iter()
            .map(|it| (subject.clone(), Version::Number(it)))
            .collect(),
        None => registry
            .subjects()
            .await?
            .into_iter()
            .map(|it| (it, Version::Latest))
            .collect(),
    };
    if wanted.is_empty() && format == Format::Table {
        return output::line("no subjects; add one with `gracchus schema register SUBJECT FILE`");
    }
    let mut rows = Vec::new();
    for (subject, version) in wanted {
        match registry.version(&subject, version).await {
            Ok(it) => rows.push(json!({ "subject": subject, "version": it.version, "id": it.id, "type": it.schema.schema_type })),
            Err(error) => ensure!(error.is_not_found(), error),
        }
    }
    output::listed(format, &["subject", "version", "id", "type"], rows)
}

async fn show(args: ShowArgs) -> anyhow::Result<()> {
    let (registry, format) = args.target.open().await?;
    let selector = match (args.schema, args.version) {
        (Selector::Subject(subject, _), Some(version)) => Selector::Subject(subject, version),
        (Selector::Id(number), Some(version)) => Selector::Subject(number.to_string(), version),
        (selector, None) => selector,
    };
    let (id, schema) = selector.fetch(&registry).await?;
    let json = json!({ "id": id, "type": schema.schema_type, "schema": schema.text, "references": schema.references });
    output::either(format, &layout::printable(&layout::indented(&schema)), &json)
}

/// Parses a schema as the registry does, and returns it in the form in which that stores it.
async fn canonical(
    registry: &Registry,
    subject: &str,
    schema: &Schema,
    file: &Path,
) -> anyhow::Result<Schema> {
    let resolved = source::resolve(&source::qualified(subject, schema), async |it| {
        source::referenced(registry, it).await
    })
    .await?;
    let parsed = Parsed::new(&resolved).map_err(anyhow::Error::msg);
    let parsed = parsed.with_context(|| {
        format!(
            "{}: invalid {} schema",
            file.display(),
            name_of(schema.schema_type)
        )
    })?;
    Ok(Schema {
        text: parsed.canonical(),
        ..schema.clone()
    })
}

/// Whether a subject accepts a schema. One that does not exist yet accepts any.
pub async fn verdict(registry: &Registry, subject: &str, schema: &Schema) -> anyhow::Result<Verdict> {
    match registry.check_compatibility(subject, None, schema).await {
        Err(error) if error.is_not_found() => Ok(Verdict {
            is_compatible: true,
            messages: Vec::new(),
        }),
        Err(error) => Err(error.into()),
        Ok(verdict) => Ok(Verdict {
            messages: incompatibilities(&verdict.messages),
            ..verdict
        }),
    }
}

impl FileArgs {
    fn read(&self) -> anyhow::Result<Schema> {
        Ok(Schema {
            references: self.reference.clone(),
            ..source::read(&self.file, self.schema_type)?
        })
    }

    fn incompatible(&self, verdict: &Verdict) -> String {
        format!(
            "{} is incompatible with subject {}:\n  {}",
            self.file.display(),
            self.subject,
            verdict.messages.join("\n  ")
        )
    }
}

async fn register(args: FileArgs) -> anyhow::Result<()> {
    let (schema, subject) = (args.read()?, &args.subject);
    let (registry, format) = args.target.open().await?;
    let is_new = !matches!(registry.lookup(subject, &schema).await, Ok(Some(_)));
    let id = match registry.register(subject, &schema).await {
        Ok(id) => id,
        Err(error) => {
            canonical(&registry, subject, &schema, &args.file).await?;
            match verdict(&registry, subject, &schema).await {
                Ok(verdict) if !verdict.is_compatible => bail!(args.incompatible(&verdict)),
                _ => bail!(error),
            }
        }
    };
    let version = registry.lookup(subject, &schema).await?.map(|it| it.version);
    let verb = if is_new {
        "registered"
    } else {
        "already registered as"
    };
    let sentence = format!("{verb} {subject} version {}, id {id}", output::dash(version));
    output::done(
        format,
        &sentence,
        &json!({ "subject": subject, "version": version, "id": id, "new": is_new }),
    )
}

async fn check(args: FileArgs) -> anyhow::Result<()> {
    let (schema, subject, file) = (args.read()?, &args.subject, args.file.display());
    let (registry, format) = args.target.open().await?;
    canonical(&registry, subject, &schema, &args.file).await?;
    let verdict = verdict(&registry, subject, &schema).await?;
    let sentence = match registry.versions(subject).await {
        _ if !verdict.is_compatible => args.incompatible(&verdict),
        Err(error) if error.is_not_found() => {
            format!("{file} is valid; subject {subject} has no version to compare it with")
        }
        _ => format!(
            "{file} is compatible with subject {subject} ({})",
            name_of(registry.compatibility(Some(subject)).await?)
        ),
    };
    output::done(
        format,
        &sentence,
        &json!({ "subject": subject, "compatible": verdict.is_compatible, "reasons": verdict.messages }),
    )?;
    ensure!(verdict.is_compatible, Exit(LEFT_TO_SEE_TO));
    Ok(())
}

async fn compare(args: CompareArgs) -> anyhow::Result<()> {
    let ((registry, format), subject) = (args.target.open().await?, &args.subject);
    let versions = Vec::from_iter(versions(&registry, subject).await?.iter().map(i32::to_string));
    let (old, new) = match (&args.sides[..], &versions[..]) {
        ([old, new], _) | ([], [.., old, new]) => (old, new),
        ([old], [.., latest]) if source::version(old).is_ok() => (old, latest),
        ([file], [.., latest]) => (latest, file),
        _ => bail!("subject {subject} has only one version; name a file to compare it with"),
    };
    let load = async |side: &str| {
        let version = source::version(side);
        let (_, stored) = Selector::Subject(subject.clone(), version.unwrap_or(Version::Latest))
            .fetch(&registry)
            .await?;
        if version.is_ok() {
            return anyhow::Ok((format!("{subject}:{side}"), stored));
        }
        let text = source::read(Path::new(side), Some(stored.schema_type))?.text;
        Ok((
            side.to_owned(),
            canonical(&registry, subject, &Schema { text, ..stored }, Path::new(side)).await?,
        ))
    };
    let ((old, before), (new, after)) = (load(old).await?, load(new).await?);
    let diff = layout::diff(&before, &after);
    let page = match diff.is_empty() {
        true => format!("{old} and {new} are the same\n"),
        false => format!("--- {old}\n+++ {new}\n{diff}"),
    };
    output::either(
        format,
        &layout::printable(&page),
        &json!({ "old": old, "new": new, "diff": diff }),
    )
}
