//! Paths of the third-party clients and scripts in `testing/conformance/peers`.

/// The path of the `peers` directory followed by `$suffix`, as a string constant. For crates directly under `testing/`.
#[macro_export]
macro_rules! peer {
    ($suffix:literal) => {
        concat!(env!("CARGO_MANIFEST_DIR"), "/../conformance/peers", $suffix)
    };
}

/// The script that downloads, starts and calls Apache Kafka.
pub const KAFKA: &str = peer!("/kafka");
/// Runs Apache Kafka with the command line of `gracchus`, so that it can be the program of a node.
pub const KAFKA_NODE: &str = peer!("/kafka-node");

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    /// Stands in for `go`, `mvn` or another installer: logs its first argument, takes a moment, and creates the output it is asked for.
    const INSTALLER: &str = r#"#!/bin/sh
echo "$1" >>"$PEERS_HOME/calls"
sleep 0.3
[ "$2" != -o ] || ln -sf "$(command -v env)" "$3"
for word; do case $word in -DoutputDirectory=*) mkdir -p "${word#*=}" ;; esac; done
"#;

    /// The gate reports Python as missing, and CI requires it.
    fn has_python() -> bool {
        let check = Command::new("python3")
            .args(["-c", "import sys; sys.exit(sys.version_info < (3, 14))"])
            .status();
        let is_installed = check.is_ok_and(|it| it.success());
        assert!(
            is_installed || std::env::var_os("CI").is_none(),
            "CI needs Python 3.14"
        );
        is_installed
    }

    /// Runs a command four times at once on an empty cache, and returns the calls of the installers.
    fn installer_calls(program: &str, arguments: &[&str]) -> String {
        let [home, bin] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for name in ["go", "mvn", "fetch"] {
            fs::write(bin.path().join(name), INSTALLER).unwrap();
            fs::set_permissions(bin.path().join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        let path = format!("{}:{}", bin.path().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(program);
        command
            .args(arguments)
            .env("PATH", path)
            .env("PEERS_HOME", home.path())
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .current_dir(peer!("/suites"));
        for mut child in [(); 4].map(|()| command.spawn().unwrap()) {
            assert!(child.wait().unwrap().success());
        }
        fs::read_to_string(home.path().join("calls")).unwrap()
    }

    #[test]
    fn concurrent_python_clients_install_once() {
        if !has_python() {
            return;
        }
        let script = "from lib import suite; suite.install('client', 'fetch client')";
        assert_eq!(installer_calls("python3", &["-c", script]), "client\n");
    }

    #[test]
    fn concurrent_go_clients_fetch_and_build_once() {
        if !has_python() {
            return;
        }
        let script = "import gosuite; gosuite.become(gosuite.module('client', 'client@v1'), 'gosuite.py')";
        assert_eq!(
            installer_calls("python3", &["-c", script, "true"]),
            "get\nbuild\n"
        );
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn concurrent_kafka_tools_fetch_each_version_once() {
        assert_eq!(installer_calls(super::KAFKA, &["install"]).lines().count(), 2);
    }
}
