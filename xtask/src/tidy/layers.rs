//! Layers are crates: which of ours may depend on which, and what the deterministic shelf must do without.

use super::Complaint;
use crate::run::{cargo, output};
use anyhow::{Context, Result};
use serde_json::Value;
use std::path::Path;

/// A crate of ours and the crates of ours it may depend on; dependencies of tests are free.
const LAYERS: &[(&str, &[&str])] = &[
    ("model", &[]),
    ("wire-derive", &[]),
    ("wire", &["model", "wire-derive"]),
    ("planted", &[]),
    ("platform", &[]),
    ("disk", &["platform", "wire"]),
    ("storage", &["disk", "model", "wire", "planted"]),
    (
        "replication",
        &["model", "wire", "storage", "metadata", "planted"],
    ),
    ("metadata", &["model", "wire"]),
    ("controller", &["model", "wire", "metadata", "planted"]),
    ("quorum", &["model", "wire", "storage", "metadata", "planted"]),
    (
        "quorum-controller",
        &["model", "storage", "metadata", "controller", "quorum"],
    ),
    ("coordinator", &["model", "wire"]),
    ("share", &["model"]),
    ("balancer", &["model"]),
    ("security", &[]),
    (
        "node",
        &[
            "model",
            "wire",
            "storage",
            "replication",
            "metadata",
            "controller",
            "coordinator",
            "share",
            "planted",
        ],
    ),
    (
        "sim",
        &[
            "tiering",
            "node",
            "planted",
            "model",
            "wire",
            "storage",
            "replication",
            "metadata",
            "controller",
            "quorum",
            "quorum-controller",
            "coordinator",
            "share",
        ],
    ),
    (
        "tiering",
        &["model", "wire", "storage", "replication", "metadata", "planted"],
    ),
    ("bucket", &["tiering", "transport"]),
    ("text", &["model", "security"]),
    ("http-client", &["security"]),
    ("identity", &["text", "security", "http-client"]),
    (
        "transport",
        &["platform", "text", "model", "wire", "security", "identity"],
    ),
    ("metadata-zookeeper", &["model", "wire", "metadata", "quorum"]),
    ("broker-runtime", &["platform", "model", "wire", "storage"]),
    (
        "broker-config",
        &[
            "bucket",
            "node",
            "text",
            "model",
            "balancer",
            "security",
            "http-client",
            "wire",
            "storage",
            "replication",
            "metadata",
            "controller",
            "quorum",
            "coordinator",
            "metadata-zookeeper",
            "transport",
        ],
    ),
    (
        "broker-network",
        &[
            "platform",
            "model",
            "security",
            "wire",
            "metadata",
            "controller",
            "transport",
        ],
    ),
    (
        "broker-cluster",
        &[
            "node",
            "model",
            "security",
            "wire",
            "storage",
            "metadata",
            "controller",
            "quorum",
            "quorum-controller",
            "metadata-zookeeper",
            "transport",
        ],
    ),
    (
        "broker-replicas",
        &[
            "tiering",
            "platform",
            "node",
            "model",
            "wire",
            "storage",
            "replication",
            "metadata",
            "quorum",
            "coordinator",
            "transport",
            "testkit",
        ],
    ),
    (
        "broker-coordinators",
        &[
            "node",
            "model",
            "wire",
            "storage",
            "replication",
            "metadata",
            "coordinator",
            "share",
        ],
    ),
    (
        "broker-api",
        &[
            "node",
            "text",
            "model",
            "security",
            "identity",
            "wire",
            "storage",
            "replication",
            "metadata",
            "controller",
            "quorum",
            "quorum-controller",
            "coordinator",
            "share",
            "transport",
        ],
    ),
    (
        "broker",
        &[
            "tiering",
            "replication",
            "node",
            "model",
            "balancer",
            "security",
            "http-client",
            "wire",
            "storage",
            "metadata",
            "controller",
            "quorum",
            "coordinator",
            "share",
            "transport",
        ],
    ),
    ("client", &["text", "model", "wire", "security", "transport"]),
    ("mirror", &["model", "wire", "client"]),
    ("import", &["model", "security", "client", "mirror"]),
    ("schemas", &["text", "client", "http-client", "transport"]),
    ("python", &["model", "security", "client"]),
    ("streams", &["model", "client"]),
    ("web", &["text", "model", "client", "security", "transport"]),
    ("registry", &["text", "model", "client", "schemas", "web"]),
    ("rest", &["text", "model", "client", "schemas", "web", "registry"]),
    ("views", &["model", "wire", "security", "client"]),
    (
        "console",
        &["text", "model", "client", "schemas", "web", "registry", "views"],
    ),
    ("test-cluster", &["platform", "storage", "broker"]),
    ("terminal", &["broker", "client", "model", "storage"]),
    ("log-dump", &["model", "wire", "storage", "metadata"]),
    (
        "commands",
        &[
            "bucket", "tiering", "platform", "terminal", "log-dump", "text", "broker", "client", "console",
            "import", "mirror", "registry", "rest", "schemas", "views", "web", "model", "balancer",
            "security", "wire", "storage", "metadata",
        ],
    ),
    (
        "apply",
        &[
            "terminal", "commands", "broker", "client", "model", "registry", "schemas", "security", "text",
            "views",
        ],
    ),
    ("doctor", &["terminal", "commands", "client", "model", "views"]),
    (
        "migration",
        &[
            "terminal", "commands", "broker", "client", "views", "model", "metadata",
        ],
    ),
    (
        "scripts",
        &[
            "terminal", "log-dump", "commands", "text", "broker", "client", "views", "model", "security",
            "wire", "storage", "metadata",
        ],
    ),
    (
        "cli",
        &[
            "terminal",
            "commands",
            "apply",
            "doctor",
            "migration",
            "scripts",
            "broker",
            "client",
            "import",
            "mirror",
            "web",
            "model",
            "wire",
            "storage",
        ],
    ),
    ("testkit", &["wire"]),
    // These five test the built binary, and must not link any of its code.
    ("harness", &[]),
    ("suites", &["harness"]),
    ("faults", &["harness"]),
    ("benchmarks", &["harness"]),
    ("conformance", &["harness", "suites", "faults", "benchmarks"]),
    ("counted", &["broker"]),
    (
        "features",
        &[
            "broker",
            "broker-api",
            "broker-cluster",
            "broker-network",
            "broker-replicas",
            "client",
            "console",
            "import",
            "mirror",
            "registry",
            "rest",
            "schemas",
            "sim",
            "streams",
            "test-cluster",
            "testkit",
        ],
    ),
    ("xtask", &[]),
];

/// The layers of a node, the lowest first. Each may also depend on those before it.
const SERVER: [&str; 8] = [
    "broker-runtime",
    "broker-config",
    "broker-network",
    "broker-cluster",
    "broker-replicas",
    "broker-coordinators",
    "broker-api",
    "broker",
];

/// Crates that bring a clock, entropy, sockets or threads: not for `core/`.
const NOT_IN_CORE: &[&str] = &[
    "tokio",
    "getrandom",
    "rand",
    "socket2",
    "tracing-subscriber",
    "chrono",
    "anyhow",
];

pub(crate) const PREFIX: &str = "gracchus-";

/// A package of the workspace.
#[derive(Debug)]
pub(crate) struct Package {
    /// Its name, without our prefix.
    pub(crate) name: String,
    /// Its folder, from the root.
    pub(crate) folder: String,
    /// Whether it stands on the deterministic shelf.
    pub(crate) is_core: bool,
    /// The crates it needs, tests aside.
    pub(crate) dependencies: Vec<String>,
    /// The crates that only its tests need.
    pub(crate) test_dependencies: Vec<String>,
}

/// The packages of the workspace, as cargo sees them.
pub(crate) fn packages(root: &Path) -> Result<Vec<Package>> {
    let text = output(cargo("metadata --no-deps --format-version 1 --offline").current_dir(root))?;
    let metadata: Value = serde_json::from_str(&text).context("cargo metadata is not JSON")?;
    let packages = metadata["packages"].as_array().context("no packages")?;
    Ok(packages.iter().map(|json| package(root, json)).collect())
}

fn package(root: &Path, json: &Value) -> Package {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let dependencies = json["dependencies"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    let (of_tests, dependencies): (Vec<&Value>, Vec<&Value>) = dependencies
        .iter()
        .partition(|dependency| dependency["kind"] == "dev");
    let manifest = text(&json["manifest_path"]);
    let folder = Path::new(&manifest).parent().unwrap_or(root);
    let folder = folder.strip_prefix(root).unwrap_or(folder).to_string_lossy();
    Package {
        name: text(&json["name"]).trim_start_matches(PREFIX).to_owned(),
        is_core: folder.starts_with("core/") || folder == "testing/sim",
        folder: folder.into_owned(),
        dependencies: dependencies.iter().map(|it| text(&it["name"])).collect(),
        test_dependencies: of_tests.iter().map(|it| text(&it["name"])).collect(),
    }
}

/// Arrows that the table does not have.
pub(super) fn check(packages: &[Package]) -> Vec<Complaint> {
    packages.iter().flat_map(package_complaints).collect()
}

fn package_complaints(package: &Package) -> Vec<Complaint> {
    let Some((_, allowed)) = LAYERS.iter().find(|(name, _)| *name == package.name) else {
        return vec![Complaint::new(
            "layers",
            &package.name,
            "a new crate needs a row in xtask/src/tidy/layers.rs",
        )];
    };
    let lower = SERVER.iter().position(|name| *name == package.name).unwrap_or(0);
    let allowed = [allowed, &SERVER[..lower]].concat();
    let mut complaints = Vec::new();
    for dependency in &package.dependencies {
        match dependency.strip_prefix(PREFIX) {
            Some(ours) if !allowed.contains(&ours) => complaints.push(Complaint::new(
                "layers",
                &package.name,
                format!("it may not depend on {ours}; allowed are: {}", allowed.join(", ")),
            )),
            None if package.is_core && NOT_IN_CORE.contains(&dependency.as_str()) => {
                complaints.push(Complaint::new(
                    "layers",
                    &package.name,
                    format!("{dependency} is not for core/, where a seed must reproduce a run"),
                ))
            }
            _ => {}
        }
    }
    complaints
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(name: &str, dependencies: &[&str]) -> Vec<String> {
        let package = Package {
            name: name.to_owned(),
            folder: name.to_owned(),
            is_core: name != "cli",
            dependencies: dependencies.iter().map(|name| (*name).to_owned()).collect(),
            test_dependencies: Vec::new(),
        };
        check(&[package])
            .into_iter()
            .map(|complaint| complaint.words)
            .collect()
    }

    #[test]
    fn arrows_outside_the_table_are_reported() {
        assert!(words("wire", &["gracchus-model", "bytes"]).is_empty());
        assert!(words("wire", &["gracchus-storage"])[0].starts_with("it may not depend on storage"));
        assert!(words("model", &["tokio"])[0].starts_with("tokio is not for core/"));
        assert!(words("cli", &["tokio"]).is_empty());
        assert!(words("broker-replicas", &["gracchus-broker-runtime"]).is_empty());
        assert!(words("broker-replicas", &["gracchus-broker-api"])[0].starts_with("it may not depend"));
        assert!(words("wire", &["gracchus-broker-runtime"])[0].starts_with("it may not depend"));
        assert!(words("newcomer", &[])[0].contains("needs a row"));
    }
}
