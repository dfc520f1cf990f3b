//! What is compiled, and with which features. The gate compiles the workspace once for tests, and optimises only the broker.

use crate::run::{cargo, forget_own_package, output, root, run};
use crate::tidy::Source;
use anyhow::{Result, bail, ensure};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// Selected beside other packages, it gives their dependencies the features of a test of the workspace.
pub(crate) const FEATURES: &str = "gracchus-features";

/// The broker whose costs are counted.
const COUNTED: &str = "build --profile counts --locked --package gracchus-counted";

/// Incremental compilation inlines less, which adds a tenth to the counts. The variable overrides the profile.
const NOT_INCREMENTAL: [(&str, &str); 1] = [("CARGO_INCREMENTAL", "0")];

/// The whole binary as campaigns judge it: optimised, without the release's slow link.
pub(crate) const JUDGED: &str =
    "build --profile counts --locked --package gracchus-cli --package gracchus-conformance";

/// What needs tokio's features `rt-multi-thread` and `test-util`. The gate compiles with them, and an install does not.
const FOR_TESTS: [&str; 7] = [
    "new_multi_thread",
    "block_in_place",
    "Runtime::new",
    "#[tokio::main]",
    "time::pause",
    "time::advance",
    "start_paused",
];

/// Where cargo builds.
pub(crate) fn target_dir() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), Into::into)
}

/// Builds the binaries, the libraries and the Python module as the tests have them, and returns their directory.
pub(crate) fn as_tested() -> Result<PathBuf> {
    // A macro that is selected by itself has another profile, and all that uses it would be built again.
    run(&mut cargo(
        "build --quiet --locked --workspace --exclude gracchus-wire-derive",
    ))?;
    Ok(target_dir().join("debug"))
}

/// Builds the broker whose costs are counted, and returns its path.
pub(crate) fn counted() -> Result<PathBuf> {
    run(cargo(COUNTED).envs(NOT_INCREMENTAL))?;
    Ok(target_dir().join("counts/counted"))
}

/// Builds what campaigns judge, and returns its directory.
pub(crate) fn judged() -> Result<PathBuf> {
    run(&mut cargo(JUDGED))?;
    Ok(target_dir().join("counts"))
}

/// The build of [`counted`], in the processor time that other steps leave unused. [`counted`] waits for its lock, and reports
/// its errors by building again.
pub(crate) struct BuildAhead(Option<Child>);

impl BuildAhead {
    pub(crate) fn start() -> BuildAhead {
        let build = cargo(COUNTED);
        let mut idle = Command::new("nice");
        idle.args(["-n", "19"])
            .arg(build.get_program())
            .args(build.get_args())
            .envs(NOT_INCREMENTAL);
        forget_own_package(&mut idle);
        BuildAhead(idle.current_dir(root()).stderr(Stdio::null()).spawn().ok())
    }
}

impl Drop for BuildAhead {
    fn drop(&mut self) {
        if let Some(child) = &mut self.0 {
            // It may have ended long ago.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Fails unless [`FEATURES`] gives each dependency the features that it has in a test of the workspace, and only tests
/// use those that are for tests.
pub(crate) fn check_features() -> Result<()> {
    let is_shipped = |it: &&Source| {
        [
            "core/",
            "net/",
            "server/",
            "crates/",
            "services/",
            "tools/",
            "testing/",
        ]
        .iter()
        .any(|top| it.path.starts_with(top))
    };
    for source in Source::read_tree(&root())?.iter().filter(is_shipped) {
        if let Some(name) = FOR_TESTS.iter().find(|name| source.mentions(name)) {
            bail!(
                "{}: {name} needs a feature of tokio that only tests have",
                source.path
            );
        }
    }
    let dependencies = |selection: &str| -> Result<BTreeSet<String>> {
        let tree =
            output(cargo("tree --quiet --locked --prefix none --format {p}:{f}").args(selection.split(' ')))?;
        let foreign = tree
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with("gracchus-"));
        Ok(foreign
            .map(|line| line.trim_end_matches(" (*)").to_owned())
            .collect())
    };
    let shipped = output(&mut cargo(
        "tree --quiet --locked --prefix none --format {p}:{f} --edges normal --package gracchus-cli",
    ))?;
    let has_switches = |line: &str| line.starts_with("gracchus-planted ") && line.contains("switches");
    ensure!(
        !shipped.lines().any(has_switches),
        "the binary must not enable the feature `switches` of gracchus-planted"
    );
    let unified = dependencies(&format!("--package {FEATURES}"))?;
    let tested = dependencies("--workspace")?;
    let missing: Vec<&str> = tested.difference(&unified).map(String::as_str).collect();
    ensure!(
        missing.is_empty(),
        "xtask/features/Cargo.toml lacks these dependencies, or some of their features:\n{}",
        missing.join("\n")
    );
    Ok(())
}
