//! `kafka-delegation-tokens`: its flags and its lines. Those show the secrets of tokens, as Kafka's do.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use client::{Client, ClientError, DelegationToken, NewToken, TokenHmac};
use gracchus_commands::token::password;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, joined};
use gracchus_terminal::times::Moment;

use super::acls::principals;
use super::admin::ask;
use super::columns::{Align, Table};
use super::java;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option, optional};

const LIFETIME: &str = "max-life-time-period";
const RENEW_PERIOD: &str = "renew-time-period";
const EXPIRY_PERIOD: &str = "expiry-time-period";
const OWNER: &str = "owner-principal";
const RENEWER: &str = "renewer-principal";

pub(super) const SCRIPT: Script = Script {
    about: "This tool helps to create, renew, expire, or describe delegation tokens.",
    flags: &[OF_BROKERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("create", "Create a token."),
    flag(
        "describe",
        "Describe the tokens of --owner-principal, or all that you are authorized to describe.",
    ),
    flag("expire", "Expire a token."),
    option(
        EXPIRY_PERIOD,
        "Long",
        "Milliseconds until the token expires; -1 expires it immediately.",
    ),
    option("hmac", "String", "HMAC of the token, in Base64."),
    option(
        LIFETIME,
        "Long",
        "Maximum lifetime in milliseconds; -1 uses the cluster's default.",
    ),
    optional(OWNER, "String", "Token owner, as User:name."),
    flag("renew", "Renew a token."),
    option(
        RENEW_PERIOD,
        "Long",
        "Renewal period in milliseconds from now; -1 uses the cluster's default.",
    ),
    optional(
        RENEWER,
        "String",
        "Additional principal that may renew the token, as User:name.",
    ),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let action = check(parsed)?;
    let outcome = ask(parsed, async |client| match action {
        "create" => create(client, parsed).await,
        "describe" => describe(client, parsed).await,
        _ => change(client, parsed, action).await,
    });
    outcome.or_else(|error| {
        eprintln!("{}", java::exception_of(&error.downcast::<ClientError>()?));
        Err(Exit(1).into())
    })
}

fn check(parsed: &Parsed) -> Result<&'static str, Misuse> {
    let action = parsed.action(
        &["create", "renew", "expire", "describe"],
        "--create, --renew, --expire or --describe",
    )?;
    let (needed, forbidden): (&[&str], &[&str]) = match action {
        "create" => (&[LIFETIME], &["hmac", RENEW_PERIOD, EXPIRY_PERIOD]),
        "renew" => (
            &["hmac", RENEW_PERIOD],
            &[RENEWER, LIFETIME, EXPIRY_PERIOD, OWNER],
        ),
        "expire" => (&["hmac", EXPIRY_PERIOD], &[LIFETIME, RENEW_PERIOD, OWNER]),
        _ => (&[], &[RENEW_PERIOD, LIFETIME, "hmac", EXPIRY_PERIOD]),
    };
    for name in ["bootstrap-server", "command-config"].iter().chain(needed) {
        parsed.require(name)?;
    }
    parsed.forbid_with(action, forbidden)?;
    Ok(action)
}

async fn create(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let lifetime: i64 = parsed.number(LIFETIME)?.unwrap_or(-1);
    let wanted = NewToken {
        owner: principals(parsed, OWNER)?.into_iter().next(),
        renewers: principals(parsed, RENEWER)?,
        max_lifetime_ms: Some(lifetime),
    };
    output::line(&format!(
        "Calling create token operation with renewers :{} , max-life-time-period :{lifetime}",
        list(&wanted.renewers)
    ))?;
    let token = client.create_token(&wanted).await?;
    output::line(&format!("Created delegation token with tokenId : {}", token.id))?;
    output::text(&table(&[token]))
}

/// Renews or expires.
async fn change(client: &Client, parsed: &Parsed, action: &str) -> anyhow::Result<()> {
    let renews = action == "renew";
    let text = parsed.require("hmac")?;
    let period: i64 = parsed
        .number(if renews { RENEW_PERIOD } else { EXPIRY_PERIOD })?
        .unwrap_or(-1);
    output::line(&format!(
        "Calling {action} token operation with hmac :{text} , {action}-time-period :{period}"
    ))?;
    let bytes = STANDARD
        .decode(text)
        .map_err(|_| Misuse::plain("The value of --hmac is not Base64"))?;
    let hmac = TokenHmac(bytes.into());
    let ends = match renews {
        true => client.renew_token(&hmac, Some(period)).await?,
        false => client.expire_token(&hmac, Some(period)).await?,
    };
    output::text(&format!(
        "Completed {action} operation. New expiry date : {}",
        date(ends)
    ))
}

async fn describe(client: &Client, parsed: &Parsed) -> anyhow::Result<()> {
    let owners = principals(parsed, OWNER)?;
    output::line(&match owners.is_empty() {
        true => "Calling describe token operation for current user.".to_owned(),
        false => format!("Calling describe token operation for owners: {}", list(&owners)),
    })?;
    let tokens = client.describe_tokens(&owners).await?;
    output::text(&format!(
        "Total number of tokens : {}{}",
        tokens.len(),
        table(&tokens)
    ))
}

fn list(principals: &[String]) -> String {
    format!("[{}]", principals.join(", "))
}

/// `2026-12-17T14:30`, by this machine's clock.
fn date(milliseconds: i64) -> String {
    let clock = Moment(milliseconds).clock();
    let minute = clock
        .rsplit_once(':')
        .map_or(clock.as_str(), |(minute, _)| minute);
    minute.replace(' ', "T")
}

/// Each line has an empty one before it.
fn table(tokens: &[DelegationToken]) -> String {
    let table = Table::of(tokens)
        .fixed("TOKENID", 15, |it| &it.id)
        .fixed("HMAC", 30, password)
        .fixed("OWNER", 15, |it| &it.owner)
        .fixed("REQUESTER", 15, |it| &it.requester)
        .fixed("RENEWERS", 25, |it| list(&it.renewers))
        .fixed("ISSUEDATE", 15, |it| date(it.issued_ms))
        .fixed("EXPIRYDATE", 15, |it| date(it.expires_ms))
        .fixed("MAXDATE", 15, |it| date(it.max_ms));
    let text = table.text(Align::Padded);
    format!("\n{}\n", joined(text.lines(), "\n\n"))
}
