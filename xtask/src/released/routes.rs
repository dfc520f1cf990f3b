//! The HTTP routes that a running node serves.
//!
//! A router cannot list its routes, so the node is asked for each candidate: the released paths, and whatever looks like
//! a path in the services' code. Only the response decides.

use super::{Names, literals};
use crate::tidy::Source;
use anyhow::{Context, Result};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// Paths that no service has. The registry has a 404 of its own below its prefixes.
const UNROUTED: [&str; 2] = ["/no-such-route", "/subjects/x/no-such-route"];
const PROBES: &str = "probes";
/// The console, the schema registry and the REST proxy, which share a port here.
const WEB: &str = "web";

/// Lines of `SERVICE METHOD PATH`, with `{}` for a parameter and `*` for the rest of a path.
pub(super) fn served(binary: &Path, sources: &[Source], released: &Names) -> Result<Names> {
    let mut paths = candidates(sources);
    paths.extend(released.iter().filter_map(|line| {
        let (service, route) = line.split_once(' ')?;
        Some((service, route.split_once(' ')?.1.to_owned()))
    }));
    let node = Node::start(binary)?;
    let mut routes = Names::new();
    for method in METHODS {
        let mut not_found = Vec::new();
        for path in UNROUTED {
            not_found.extend([
                request(&node.web, method, path)?,
                request(&node.probes, method, path)?,
            ]);
        }
        for (service, path) in &paths {
            let address = match (*service, method) {
                (PROBES, "GET") => &node.probes,
                // The probes ignore the method.
                (PROBES, _) => continue,
                _ => &node.web,
            };
            // The registry takes only numbers as ids, and `/api/registry/*` only paths that it has.
            let response = request(
                address,
                method,
                &path.replace("{}", "1").replace('*', "subjects/1/versions"),
            )?;
            if response.0 != 405 && !not_found.contains(&response) {
                routes.insert(format!("{service} {method} {path}"));
            }
        }
    }
    let is_route =
        |line: &&String| released.contains(*line) || !routes.iter().any(|it| is_instance(line, it));
    Ok(routes.iter().filter(is_route).cloned().collect())
}

/// Whether a candidate was served only as a value of another route's parameter.
fn is_instance(candidate: &str, route: &str) -> bool {
    let [given, pattern] = [candidate, route].map(|line| line.split('/').collect::<Vec<_>>());
    let fits = given
        .iter()
        .zip(&pattern)
        .all(|(word, wanted)| word == wanted || *wanted == "{}");
    candidate != route && given.len() == pattern.len() && fits
}

fn candidates(sources: &[Source]) -> BTreeSet<(&str, String)> {
    let paths = |place| {
        literals::under(sources, place)
            .into_iter()
            .filter_map(path_pattern)
    };
    let mut all = BTreeSet::new();
    all.extend(paths("crates/broker/src/probes").map(|path| (PROBES, path)));
    all.extend(paths("services/console/src/").map(|path| (WEB, path)));
    all.extend(paths("services/web/src/session").map(|path| (WEB, path)));
    // The REST proxy mounts its tables under prefixes.
    for prefix in paths("services/rest/src/lib.rs").chain([String::new()]) {
        all.extend(paths("services/rest/src/").map(|path| (WEB, format!("{prefix}{path}"))));
        all.extend((!prefix.is_empty()).then_some((WEB, prefix)));
    }
    for source in sources
        .iter()
        .filter(|it| it.path == "services/registry/src/api/mod.rs")
    {
        all.extend(slice_patterns(&source.text).into_iter().map(|path| (WEB, path)));
    }
    all
}

/// A literal that is a path, with the names of its parameters left out.
fn path_pattern(literal: &str) -> Option<String> {
    let is_path = literal.starts_with('/')
        && !literal.contains("/*")
        && literal
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "/{}*-_:".contains(c));
    let segments = literal.split('/').map(|it| match it.as_bytes() {
        [b'{', b'*', ..] => "*",
        [b'{', ..] => "{}",
        _ => it,
    });
    is_path.then(|| segments.collect::<Vec<_>>().join("/"))
}

/// The paths that patterns such as `["config" | "mode", _]` match.
fn slice_patterns(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    for pattern in text.split('[').filter_map(|rest| Some(rest.split_once(']')?.0)) {
        let mut paths = vec![String::new()];
        for segment in pattern.split(',') {
            let words = segment.split('|').filter_map(|word| match word.trim() {
                "_" => Some("{}"),
                word => word.strip_prefix('"')?.strip_suffix('"'),
            });
            let longer = words.flat_map(|word| paths.iter().map(move |path| format!("{path}/{word}")));
            paths = longer.collect();
        }
        all.extend(paths.iter().filter_map(|path| path_pattern(path)));
    }
    all
}

/// The status of the response, and for a 404 its body, which tells a missing route from a missing resource.
fn request(address: &str, method: &str, path: &str) -> Result<(u16, String)> {
    let exchange = || -> Result<(u16, String)> {
        let mut socket = TcpStream::connect(address)?;
        socket.set_read_timeout(Some(Duration::from_secs(120)))?;
        let headers = "Content-Type: application/json\r\nContent-Length: 0";
        socket.write_all(format!("{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n").as_bytes())?;
        let mut start = [0; "HTTP/1.0 200".len()];
        socket.read_exact(&mut start)?;
        let status = str::from_utf8(&start[start.len() - 3..])?.parse()?;
        let mut rest = String::new();
        if status == 404 {
            socket.read_to_string(&mut rest)?;
        }
        Ok((
            status,
            rest.split_once("\r\n\r\n").unwrap_or_default().1.to_owned(),
        ))
    };
    exchange().with_context(|| format!("no response to {method} {path}"))
}

/// `gracchus dev` on free ports of the loopback interface, until it is dropped.
struct Node {
    process: Child,
    _directory: tempfile::TempDir,
    web: String,
    probes: String,
}

impl Node {
    fn start(binary: &Path) -> Result<Node> {
        let directory = tempfile::tempdir()?;
        // The node does not log this port, so it cannot choose it itself.
        let probes = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let process = Command::new(binary)
            .args(["dev", "--host=127.0.0.1", "--port=0", "--console-port=0"])
            .arg(format!("--override=http.listener={probes}"))
            .arg("--override=auto.create.topics.enable=false")
            .arg("--data-dir")
            .arg(directory.path().join("data"))
            .env_remove("GRACCHUS_LOG")
            .stdout(Stdio::piped())
            .spawn()?;
        let mut node = Node {
            process,
            _directory: directory,
            web: String::new(),
            probes,
        };
        let mut lines = BufReader::new(node.process.stdout.take().context("no output")?).lines();
        while node.web.is_empty() {
            let line = lines.next().context("gracchus dev exited before it served")??;
            if let Some((_, address)) = line
                .strip_prefix("console, ")
                .and_then(|it| it.split_once("http://"))
            {
                node.web = address
                    .split([';', '/', ' '])
                    .next()
                    .unwrap_or_default()
                    .to_owned();
            }
        }
        // A node that cannot write its log would block.
        std::thread::spawn(move || lines.map_while(Result::ok).count());
        Ok(node)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_found_in_literals_and_slice_patterns() {
        assert_eq!(path_pattern("/topics/{topic}/x").unwrap(), "/topics/{}/x");
        assert_eq!(path_pattern("/ is no path"), None);
        let found = slice_patterns(r#"["config" | "mode", _] => path[1..], ["a", ref rest @ ..]"#);
        assert_eq!(found, ["/config/{}", "/mode/{}"]);
    }
}
