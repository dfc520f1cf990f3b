//! Secured nodes, judged from outside: other people's clients by every mechanism they know, what TLS refuses, a certificate
//! that ends under load, and a flood of connections that never authenticate.
//!
//! This starts the KDC and the nodes, fresh ones for each part. What is asked of them stands in `peers/security/judge`.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use harness::node::{Node, fresh_dir};
use harness::ports::free_port;
use harness::script::Script;

/// Which checks.
#[derive(Args)]
pub struct Options {
    /// Only checks whose name starts with this: clients.one.java, clients.three, tls, flood.
    #[arg(long, default_value = "", value_name = "PREFIX")]
    only: String,
}

/// The parts, and how many nodes each has.
const PARTS: [(&str, u32); 4] = [("clients.one", 1), ("clients.three", 3), ("tls", 1), ("flood", 1)];
/// Those of clients; `peers/security/realm` says what each speaks.
const LISTENERS: [&str; 4] = ["SSL", "SASL_PLAINTEXT", "SASL_SSL", "BRIEF"];
/// Who is there from the start: nodes log in to each other by SCRAM.
const USERS: [&str; 3] = [
    "--add-scram=SCRAM-SHA-512=[name=node,password=node-secret]",
    "--add-scram=SCRAM-SHA-256=[name=alice,password=alice-secret]",
    "--add-scram=SCRAM-SHA-512=[name=alice,password=alice-secret]",
];

/// Runs the parts that are asked for; `true` when every check has passed.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let only = options.only.as_str();
    let is_wanted = |(part, _): &(&str, u32)| part.starts_with(only) || only.starts_with(part);
    let parts: Vec<_> = PARTS.into_iter().filter(is_wanted).collect();
    ensure!(
        !parts.is_empty(),
        "no check starts with {only}; there are clients, tls and flood"
    );
    let (binary, mut all_well) = (binary.canonicalize().context("no binary")?, true);
    for (part, count) in parts {
        let home = fresh_dir(&work.join("security").join(part))?;
        let secrets = fresh_dir(&home.join("secrets"))?;
        let mut realm = Script::command("security/realm");
        realm.arg(&secrets).arg(free_port()?.to_string());
        let _kdc = Script::start(&mut realm, home.join("realm.log"))
            .context("it takes openssl, krb5-kdc, krb5-admin-server and krb5-user")?;
        let (mut nodes, listeners) = start(&binary, &home, &secrets, count)?;
        let mut judge = Script::command("security/judge");
        judge.current_dir(&secrets).stdout(Stdio::piped());
        let mut judge = judge.arg(&binary).args([part, only]).args(listeners).spawn()?;
        for line in BufReader::new(judge.stdout.take().context("the output is a pipe")?).lines() {
            println!("{}", shown(part, &line?));
        }
        all_well &= judge.wait()?.success();
        for node in &mut nodes {
            ensure!(node.is_running(), "a node died; see {}", node.log().display());
        }
    }
    Ok(all_well)
}

/// A line of the judge. Its counts and what was measured go into the ledger, behind a tab.
fn shown(part: &str, line: &str) -> String {
    if !line.contains('\t') {
        format!("\t{part}: {line}")
    } else if line.starts_with("flood.") || line.starts_with("tls.replaced") {
        format!("\t{line}")
    } else {
        line.to_owned()
    }
}

/// Nodes that serve, and the listeners that each advertises.
fn start(binary: &Path, home: &Path, secrets: &Path, count: u32) -> Result<(Vec<Node>, Vec<String>)> {
    let ports = (0..count as usize * (1 + LISTENERS.len()))
        .map(|_| free_port())
        .collect::<Result<Vec<_>>>()?;
    let each = || (1..).zip(ports.chunks(1 + LISTENERS.len()));
    let voters: Vec<_> = each()
        .map(|(id, own)| format!("{id}@localhost:{}", own[0]))
        .collect();
    let common = fs::read_to_string(secrets.join("settings"))?;
    // The same for a node of Apache Kafka, which proves the campaign.
    let java = format!(
        "JAVA_TOOL_OPTIONS=-Djava.security.krb5.conf={0}/krb5.conf \
         -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:{0}/jwks.json",
        secrets.display()
    );
    let kerberos = format!("KRB5_CONFIG={}/krb5.conf", secrets.display());
    let (mut nodes, mut advertised) = (Vec::new(), Vec::new());
    for (id, own) in each() {
        let at = |host: &str| {
            let listeners = LISTENERS.iter().zip(&own[1..]);
            let listeners = listeners.map(|(name, port)| format!("{name}://{host}:{port}"));
            listeners.collect::<Vec<_>>().join(",")
        };
        let settings = format!(
            "controller.quorum.voters={}\nlisteners={},CONTROLLER://127.0.0.1:{}\nadvertised.listeners={}\n\
             offsets.topic.replication.factor={count}\noffsets.topic.num.partitions=3",
            voters.join(","),
            at("127.0.0.1"),
            own[0],
            at("localhost")
        );
        let home = home.join(id.to_string());
        let mut node = Node::with_id(id, binary, &home, &home.join("data"), &[&common, &settings])?
            .under(vec!["env".into(), (&java).into(), (&kerberos).into()]);
        node.format_with(&USERS)?;
        node.launch()?;
        nodes.push(node);
        advertised.push(at("localhost"));
    }
    nodes.iter_mut().try_for_each(Node::wait_until_serving)?;
    Ok((nodes, advertised))
}
