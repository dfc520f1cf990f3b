//! `gracchus console`: the three services beside any cluster, that of Apache Kafka too.

use std::path::PathBuf;

use clap::Args;
use client::SecurityProtocol;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use gracchus_terminal::signals::StopSignals;
use web::{Address, Cluster, SignIn, TrustedProxy};

use super::{PORT, Ports};
use crate::connect::Connect;

#[derive(Debug, Args)]
pub struct ConsoleArgs {
    /// Address to listen on, such as https://0.0.0.0:8443; a non-loopback address requires https and
    /// --sign-in [default: http://localhost:8080, or a free port]
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<Address>,
    /// Field to mask in the console, such as 'payments-*:value.card'; repeatable
    #[arg(long = "mask", value_name = "TOPIC:FIELD")]
    masks: Vec<String>,
    /// Require users to sign in and act with their own permissions, using the first of these SASL mechanisms
    /// that the cluster accepts; this command's credentials are then used only for the schemas topic
    #[arg(
        long,
        value_name = "MECHANISMS",
        value_delimiter = ',',
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN,OAUTHBEARER",
        value_parser = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", "OAUTHBEARER"]
    )]
    sign_in: Option<Vec<String>>,
    /// Token claim that holds the principal, as in the cluster's sasl.oauthbearer.sub.claim.name
    #[arg(long, value_name = "CLAIM", requires = "sign_in")]
    principal_claim: Option<String>,
    /// PEM file with the private key and certificate for https; reloaded when it changes
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// Additional host name to accept, like a node's web.hosts; repeatable
    #[arg(long = "host-name", value_name = "NAME")]
    hosts: Vec<String>,
    /// Allow a non-loopback address without https or sign-in, like a node's web.insecure
    #[arg(long)]
    insecure: bool,
    /// IP address or CIDR range of a reverse proxy, like a node's web.trusted.proxies; repeatable
    #[arg(long = "trusted-proxy", value_name = "ADDRESS", value_delimiter = ',')]
    trusted_proxies: Vec<TrustedProxy>,
    #[command(flatten)]
    connect: Connect,
}

pub async fn run(args: ConsoleArgs) -> anyhow::Result<()> {
    let here = || Address {
        has_tls: false,
        host: "localhost".to_owned(),
        port: PORT,
    };
    let address = args.listen.clone().unwrap_or_else(here);
    let own = args.connect.client().await?.config().clone();
    let refused = |text: &str| Err(Usage(text.to_owned()).into());
    let sign_in = match args.sign_in {
        Some(_) if !own.security_protocol.has_sasl() => {
            return refused(
                "--sign-in requires a SASL listener; specify one with -b, and its security.protocol with \
                 --command-config or -X",
            );
        }
        Some(mechanisms) => SignIn::Sasl {
            callers: own.clone(),
            mechanisms,
        },
        None if !address.is_loopback() && own.security_protocol != SecurityProtocol::Plaintext => {
            return refused(
                "anyone who can reach --listen would act with your credentials; add --sign-in, or listen on \
                 localhost",
            );
        }
        None => SignIn::Nobody,
    };
    let mut cluster = Cluster::new(own, sign_in)?.with_trusted_proxies(&args.trusted_proxies);
    if let Some(claim) = &args.principal_claim {
        cluster = cluster.with_name_claim(claim);
    }
    let certificate = args.certificate.map(web::certificate_in).transpose();
    let settings = web::Settings {
        hosts: args.hosts,
        is_insecure: args.insecure,
        certificate: certificate.map_err(|why| Usage(format!("--certificate: {why}")))?,
        ..web::Settings::default()
    };
    match settings.check(&address, &cluster) {
        Err(web::StartError::NoCertificate(_)) => return refused("https needs --certificate"),
        Err(_) => {
            return refused(
                "--listen is reachable from other machines, so it requires https and --sign-in; use \
                 --insecure if the network or a proxy provides both",
            );
        }
        Ok(()) => {}
    }
    let mut ports = Ports::default();
    ports.add_others(address, args.listen.map(|it| it.port), &args.masks)?;
    let (lines, mut signals) = (ports.lines().join("\n"), StopSignals::listen()?);
    let console = console::Settings {
        masks: args.masks,
        ..console::Settings::default()
    };
    let _serving = ports.serve(settings, cluster, console)?;
    output::line(&format!("{lines}; Ctrl-C stops"))?;
    signals.stopped().await;
    Ok(())
}
