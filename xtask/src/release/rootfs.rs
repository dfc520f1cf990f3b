//! The files of the container image, as two layers: the server, and a shell with the entry scripts of Kafka's images.

use super::{Arch, Release, binary, files_in, install, staging};
use crate::run::{output, root, run};
use anyhow::Result;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The user of Apache's and Confluent's images.
pub(super) const UID: u32 = 1000;

/// A new named volume takes its owner from the directory that it is mounted on.
const SERVER_WRITABLE: [&str; 3] = ["bitnami", "home/appuser", "var/lib/kafka"];
/// Testcontainers' modules edit the entry scripts.
const SHELL_WRITABLE: [&str; 3] = ["etc/confluent", "etc/kafka", "mnt/shared"];

/// Where the images have Kafka's scripts, and with which ending. Bitnami's are also in its `PATH`.
const SCRIPT_LINKS: [(&str, &str); 4] = [
    ("opt/kafka/bin", ".sh"),
    ("opt/bitnami/kafka/bin", ".sh"),
    ("usr/bin", ".sh"),
    ("usr/bin", ""),
];

/// All that the minimal image has, as a tar file.
pub(super) fn server_layer(release: &Release, arch: Arch, notices: &Path) -> Result<PathBuf> {
    let (stage, debian) = (start("server")?, release.tools.join("debian").join(arch.platform));
    for directory in [
        "bitnami/kafka",
        "etc/ssl/certs",
        "home/appuser",
        "tmp",
        "var/lib/kafka/data",
    ] {
        fs::create_dir_all(stage.join(directory))?;
    }
    install(&binary::path(arch), &stage.join("usr/bin/gracchus"))?;
    binary::install_licences(notices, &stage.join("usr/share/doc/gracchus"))?;
    // Not the bundle of this machine, which may trust private authorities.
    let mut bundle = String::new();
    for certificate in files_in(&debian.join("usr/share/ca-certificates/mozilla"))? {
        bundle = bundle + fs::read_to_string(certificate)?.trim_end() + "\n";
    }
    fs::write(stage.join("etc/ssl/certs/ca-certificates.crt"), bundle)?;
    install_copyright(&debian, "ca-certificates", &stage)?;
    let layer = pack(release, &stage, &SERVER_WRITABLE)?;
    run(release
        .tar(&stage, &layer, "--append")
        .args(["--mode=1777", "tmp"]))?;
    Ok(layer)
}

/// What the default image adds, as a tar file.
pub(super) fn shell_layer(release: &Release, arch: Arch) -> Result<PathBuf> {
    let (stage, debian) = (start("shell")?, release.tools.join("debian").join(arch.platform));
    for directory in ["etc/kafka/secrets", "mnt/shared/config", "usr/sbin"] {
        fs::create_dir_all(stage.join(directory))?;
    }
    // Debian 12's packages still install to /bin.
    let program = |name: &str| {
        let old = debian.join("bin").join(name);
        if old.exists() {
            old
        } else {
            debian.join("usr/bin").join(name)
        }
    };
    let (bin, busybox) = (stage.join("usr/bin"), program("busybox"));
    install(&program("bash-static"), &bin.join("bash"))?;
    install(&busybox, &bin.join("busybox"))?;
    install_copyright(&debian, "bash-static", &stage)?;
    install_copyright(&debian, "busybox-static", &stage)?;
    symlink("usr/bin", stage.join("bin"))?;
    symlink("bash", bin.join("sh"))?;
    for applet in output(arch.command(&busybox).arg("--list"))?.lines() {
        if !bin.join(applet).exists() {
            symlink("busybox", bin.join(applet))?;
        }
    }
    for script in binary::kafka_scripts(arch)? {
        for (directory, ending) in SCRIPT_LINKS {
            fs::create_dir_all(stage.join(directory))?;
            symlink(
                "/usr/bin/gracchus",
                stage.join(directory).join(format!("{script}{ending}")),
            )?;
        }
    }
    pack(release, &stage, &SHELL_WRITABLE)
}

/// A directory with the files of `deploy/image/NAME`.
fn start(name: &str) -> Result<PathBuf> {
    let stage = staging(name)?.join("rootfs");
    let source = root().join("deploy/image").join(name);
    run(Command::new("cp").arg("--recursive").arg(source).arg(&stage))?;
    Ok(stage)
}

fn install_copyright(debian: &Path, package: &str, stage: &Path) -> Result<()> {
    let path = format!("usr/share/doc/{package}/copyright");
    install(&debian.join(&path), &stage.join(&path))
}

/// Root owns everything but `writable`. Group 0 may write that too, because OpenShift and Bitnami's users run under other ids.
fn pack(release: &Release, stage: &Path, writable: &[&str]) -> Result<PathBuf> {
    let layer = stage.with_extension("tar");
    let mut of_root = release.tar(stage, &layer, "--create");
    of_root.args(["--anchored", "--exclude=./tmp"]);
    run(of_root
        .args(writable.iter().map(|path| format!("--exclude=./{path}")))
        .arg("."))?;
    let mut of_user = release.tar(stage, &layer, "--append");
    of_user
        .arg(format!("--owner={UID}"))
        .arg("--mode=u+rw,g=u,o=g,o-w");
    run(of_user.args(writable))?;
    Ok(layer)
}
