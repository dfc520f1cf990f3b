//! `gracchus quota`: how much users, clients and addresses may ask of each broker.

use clap::{ArgGroup, Args, Subcommand};
use client::QuotaEntity;
use gracchus_terminal::output;
use serde_json::json;
use views::Quota;

use crate::connect::ClusterArgs;

#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// List quotas
    List(ClusterArgs),
    /// Set quotas for a user, a client id, a user and client id, or an IP address
    Set(SetArgs),
    /// Remove quotas
    Unset(UnsetArgs),
}

/// Whose limits.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("entity").required(true).multiple(true))]
struct Whose {
    /// User name, without `User:`
    #[arg(long, value_name = "NAME", group = "entity")]
    user: Option<String>,
    /// The default for users without their own quota
    #[arg(long, group = "entity", conflicts_with = "user")]
    default_user: bool,
    /// Client id
    #[arg(long, value_name = "ID", group = "entity")]
    client_id: Option<String>,
    /// The default for client ids without their own quota
    #[arg(long, group = "entity", conflicts_with = "client_id")]
    default_client_id: bool,
    /// IP address
    #[arg(long, value_name = "ADDRESS", group = "entity")]
    ip: Option<String>,
    /// The default for IP addresses without their own quota
    #[arg(long, group = "entity", conflicts_with = "ip")]
    default_ip: bool,
}

#[derive(Debug, Args)]
pub struct SetArgs {
    /// Quotas to set: `producer_byte_rate`, `consumer_byte_rate`, `request_percentage` or
    /// `controller_mutation_rate`; for an IP address, `connection_creation_rate`. Byte rates take units, as in 1MB
    #[arg(required = true, value_name = "QUOTA=NUMBER", value_parser = limit)]
    limits: Vec<(String, f64)>,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct UnsetArgs {
    /// Quotas to remove
    #[arg(required = true, value_name = "QUOTA")]
    limits: Vec<String>,
    #[command(flatten)]
    whose: Whose,
    #[command(flatten)]
    cluster: ClusterArgs,
}

fn limit(text: &str) -> Result<(String, f64), String> {
    let (name, value) = crate::units::config(text)?;
    let number = value.parse().ok().filter(|it: &f64| it.is_finite());
    Ok((name, number.ok_or_else(|| format!("`{value}` is not a number"))?))
}

impl Whose {
    fn entity(self) -> QuotaEntity {
        let parts = [
            ("user", self.user, self.default_user),
            ("client-id", self.client_id, self.default_client_id),
            ("ip", self.ip, self.default_ip),
        ];
        let named = parts
            .into_iter()
            .filter(|(_, name, is_default)| name.is_some() || *is_default);
        named.map(|(kind, name, _)| (kind.to_owned(), name)).collect()
    }
}

pub async fn run(command: QuotaCommand) -> anyhow::Result<()> {
    let (whose, cluster, changes, done): (_, _, Vec<_>, _) = match command {
        QuotaCommand::List(cluster) => return list(cluster).await,
        QuotaCommand::Set(args) => {
            let changes = args.limits.into_iter().map(|(name, value)| (name, Some(value)));
            (args.whose, args.cluster, changes.collect(), "set")
        }
        QuotaCommand::Unset(args) => {
            let changes = args.limits.into_iter().map(|name| (name, None));
            (args.whose, args.cluster, changes.collect(), "not set any more")
        }
    };
    let quota = Quota {
        entity: whose.entity(),
        ..Quota::default()
    };
    cluster
        .connect
        .client()
        .await?
        .alter_client_quotas(&quota.entity, &changes)
        .await?;
    let names: Vec<String> = changes.into_iter().map(|(name, _)| name).collect();
    let verb = if done == "set" { "set" } else { "removed" };
    let sentence = format!("{}: {verb} {}", quota.whose(), names.join(", "));
    output::done(
        cluster.output,
        &sentence,
        &json!({ "entity": quota.entity, "limits": names, "result": done }),
    )
}

async fn list(cluster: ClusterArgs) -> anyhow::Result<()> {
    let quotas = views::access::quotas(&cluster.connect.client().await?).await?;
    let rows = quotas.iter().flat_map(|it| {
        it.values
            .iter()
            .map(|(name, value)| vec![it.whose(), name.clone(), value.to_string()])
    });
    output::found(
        cluster.output,
        &["ENTITY", "QUOTA", "VALUE"],
        rows.collect(),
        &json!(quotas),
    )
}
