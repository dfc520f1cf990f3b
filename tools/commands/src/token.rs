//! `gracchus token`: delegation tokens, by their ids. A token's password is printed when it is made, and by nothing else.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use client::{Client, DelegationToken, NewToken};
use gracchus_terminal::output;
use gracchus_terminal::times::{Moment, period_ms};
use serde_json::{Value, json};

use super::acl::principal;
use super::group::say_not_executed;
use crate::connect::ClusterArgs;

#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token that authenticates as its owner, and print the client configuration for it
    Create(CreateArgs),
    /// Renew a token, up to its maximum lifetime
    Renew(RenewArgs),
    /// Expire a token
    Expire(ExpireArgs),
    /// List the tokens that you own, can renew or can describe
    List(ListArgs),
}

#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Token owner [default: the authenticated principal]
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    owner: Option<String>,
    /// Additional principal that can renew and expire the token; repeatable
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    renewer: Vec<String>,
    /// Maximum lifetime, such as 12h or 3d [default: delegation.token.max.lifetime.ms]
    #[arg(long, value_name = "PERIOD", value_parser = period_ms)]
    lifetime: Option<i64>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct RenewArgs {
    /// Token id
    id: String,
    /// Renewal period from now, such as 30m [default: delegation.token.expiry.time.ms]
    #[arg(long = "for", value_name = "PERIOD", value_parser = period_ms)]
    period: Option<i64>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ExpireArgs {
    /// Token id
    id: String,
    /// Expire after this period, such as 10m [default: immediately]
    #[arg(long, value_name = "PERIOD", value_parser = period_ms)]
    after: Option<i64>,
    /// Expire the token [default: dry run]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only tokens that this principal owns or can renew; repeatable
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    owner: Vec<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: TokenCommand) -> anyhow::Result<()> {
    match command {
        TokenCommand::Create(args) => create(args).await,
        TokenCommand::Renew(args) => renew(args).await,
        TokenCommand::Expire(args) => expire(args).await,
        TokenCommand::List(args) => {
            let client = args.cluster.connect.client().await?;
            show(&args.cluster, &client.describe_tokens(&args.owner).await?)
        }
    }
}

/// What a token logs in with.
pub fn password(token: &DelegationToken) -> String {
    STANDARD.encode(&token.hmac.0)
}

async fn create(args: CreateArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let wanted = NewToken {
        owner: args.owner,
        renewers: args.renewer,
        max_lifetime_ms: args.lifetime,
    };
    let token = client.create_token(&wanted).await?;
    let (id, password) = (&token.id, password(&token));
    let jaas = format!(
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{id}\" password=\"{password}\" \
         tokenauth=\"true\";"
    );
    let sentence = format!(
        "created token {id} for {}; expires {}\nauthenticate with SCRAM and:\nsasl.jaas.config={jaas}",
        output::harmless(&token.owner),
        Moment(token.expires_ms).shown()
    );
    let mut json = value(&token);
    json["password"] = password.into();
    json["sasl.jaas.config"] = jaas.into();
    output::done(args.cluster.output, &sentence, &json)
}

/// Whoever may renew or end a token may see it, and so need not keep its password for that.
async fn find(client: &Client, id: &str) -> anyhow::Result<DelegationToken> {
    let tokens = client.describe_tokens(&[]).await?;
    let found = tokens.into_iter().find(|token| token.id == id);
    found.ok_or_else(|| {
        anyhow::anyhow!(
            "token {id} does not exist, or you are not authorized to describe it; see `gracchus token list`"
        )
    })
}

async fn renew(args: RenewArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut token = find(&client, &args.id).await?;
    token.expires_ms = client.renew_token(&token.hmac, args.period).await?;
    show(&args.cluster, &[token])
}

async fn expire(args: ExpireArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut token = find(&client, &args.id).await?;
    if args.execute {
        token.expires_ms = client.expire_token(&token.hmac, args.after).await?;
    }
    show(&args.cluster, &[token])?;
    match (args.execute, args.after) {
        (true, None) => eprintln!("expired token {}", args.id),
        (true, Some(_)) => eprintln!("set the expiry time of token {}", args.id),
        (false, _) => say_not_executed(),
    }
    Ok(())
}

fn show(cluster: &ClusterArgs, tokens: &[DelegationToken]) -> anyhow::Result<()> {
    let row = |token: &DelegationToken| {
        vec![
            token.id.clone(),
            token.owner.clone(),
            token.requester.clone(),
            output::or_dash(token.renewers.join(" ")),
            Moment(token.expires_ms).clock(),
            Moment(token.max_ms).clock(),
        ]
    };
    let columns = ["TOKEN", "OWNER", "REQUESTER", "RENEWERS", "EXPIRES", "MAX EXPIRY"];
    let json: Value = tokens.iter().map(value).collect();
    output::found(cluster.output, &columns, tokens.iter().map(row).collect(), &json)
}

fn value(token: &DelegationToken) -> Value {
    json!({
        "token": token.id,
        "owner": token.owner,
        "requester": token.requester,
        "renewers": token.renewers,
        "issued_ms": token.issued_ms,
        "expires_ms": token.expires_ms,
        "max_ms": token.max_ms,
    })
}
