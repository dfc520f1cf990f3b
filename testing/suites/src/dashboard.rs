//! The dashboard of `deploy/grafana` on a real Prometheus: every curve of it has to have values.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::node::{Node, fresh_dir, output_file};
use harness::ports::free_port;
use harness::program::{Owned, Printed as _, cli};
use harness::time::retry;
use serde_json::Value;

const DASHBOARD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/grafana/gracchus.json");
const TOPIC: &str = "watched";
/// For how long a curve may be empty: rates need two looks at a broker, and some values are those of its last minute.
const PATIENCE: Duration = Duration::from_secs(60);

/// Runs a broker with a little traffic, and asks Prometheus for each curve.
pub fn run(binary: &Path, work: &Path) -> Result<bool> {
    let home = fresh_dir(&work.join("dashboard"))?;
    let metrics = format!("127.0.0.1:{}", free_port()?);
    let listener = format!("http.listener={metrics}");
    let mut node = Node::new(binary, &home, &home.join("data"), &[&listener])?.serving()?;
    let port = free_port()?;
    let _prometheus = prometheus(&home, &metrics, port)?;
    produce(binary, &node)?;
    let _consumer = consumer(binary, &node)?;
    let mut curves = curves()?;
    let all = curves.len();
    let deadline = Instant::now() + PATIENCE;
    while !curves.is_empty() {
        ensure!(
            Instant::now() < deadline,
            "nothing to see after {PATIENCE:?}: {}",
            curves.join("\n")
        );
        produce(binary, &node)?;
        std::thread::sleep(Duration::from_millis(500));
        let mut empty = Vec::new();
        for curve in curves {
            if !has_values(port, &curve)? {
                empty.push(curve);
            }
        }
        curves = empty;
    }
    node.stop()?;
    println!("dashboard: {all} curves, and each has values");
    Ok(true)
}

/// A Prometheus that looks at the broker twice a second.
fn prometheus(home: &Path, target: &str, port: u16) -> Result<Owned> {
    let config = home.join("prometheus.yml");
    fs::write(
        &config,
        format!(
            "global: {{ scrape_interval: 500ms }}\nscrape_configs:\n  - job_name: gracchus\n    \
             static_configs: [{{ targets: [\"{target}\"] }}]\n"
        ),
    )?;
    let output = output_file(&home.join("prometheus.log"))?;
    let child = Command::new("prometheus")
        .arg(format!("--config.file={}", config.display()))
        .arg(format!(
            "--storage.tsdb.path={}",
            home.join("prometheus").display()
        ))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output)
        .spawn()
        .context("prometheus is needed (Debian's package prometheus)")?;
    let running = Owned(child);
    // It listens before it has opened its storage, and refuses queries until then.
    retry(PATIENCE, Duration::from_millis(50), || has_values(port, "up"))
        .with_context(|| format!("prometheus does not start; see {}/prometheus.log", home.display()))?;
    Ok(running)
}

/// What the panels ask for, with their variables in place.
fn curves() -> Result<Vec<String>> {
    let dashboard: Value = serde_json::from_str(&fs::read_to_string(DASHBOARD)?)?;
    let panels = dashboard["panels"].as_array().context("there are panels")?;
    let targets = panels
        .iter()
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    let filled = targets.map(|target| {
        let expression = target["expr"].as_str().context("a target has an expression")?;
        let filled = expression
            .replace("$job", "gracchus")
            .replace("$topic", ".*")
            .replace("$__rate_interval", "10s");
        ensure!(!filled.contains('$'), "an unknown variable: {filled}");
        Ok(filled)
    });
    filled.collect()
}

/// A group of one member, which reads for as long as the run lasts.
fn consumer(binary: &Path, node: &Node) -> Result<Owned> {
    let consume = format!("consume {TOPIC} --group watchers --from-beginning");
    let child = cli(binary, node.bootstrap(), &consume)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()?;
    Ok(Owned(child))
}

fn produce(binary: &Path, node: &Node) -> Result<()> {
    let produce = format!("produce {TOPIC} --value seen");
    cli(binary, node.bootstrap(), &produce).printed().map(drop)
}

fn has_values(port: u16, expression: &str) -> Result<bool> {
    let mut socket = TcpStream::connect(("127.0.0.1", port))?;
    let mut query = String::new();
    for byte in expression.bytes() {
        query.push_str(&format!("%{byte:02X}"));
    }
    write!(socket, "GET /api/v1/query?query={query} HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    let body = answer.split("\r\n\r\n").nth(1).unwrap_or_default();
    let answer: Value = serde_json::from_str(body).with_context(|| answer.clone())?;
    ensure!(answer["status"] == "success", "{expression}: {}", answer["error"]);
    let series = answer["data"]["result"].as_array().map_or(0, Vec::len);
    Ok(series > 0)
}
