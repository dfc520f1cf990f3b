//! The deb and the rpm, which have the same files and the same scripts, from `deploy/packages`.

use super::{Arch, Release, VERSION, binary, files_in, gzip, install, staging};
use crate::dist;
use crate::run::{root, run};
use anyhow::Result;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

const UNIT: &str = "usr/lib/systemd/system/gracchus.service";
const CONFIG: &str = "etc/gracchus/server.properties";

/// Where each file of [`dist::add_accessories`] is installed.
const PLACES: [(&str, &str); 5] = [
    ("server.properties", CONFIG),
    ("gracchus.service", UNIT),
    (
        "completion.bash",
        "usr/share/bash-completion/completions/gracchus",
    ),
    (
        "completion.fish",
        "usr/share/fish/vendor_completions.d/gracchus.fish",
    ),
    ("completion.zsh", "usr/share/zsh/site-functions/_gracchus"),
];

pub(super) fn pack(release: &Release, arch: Arch, notices: &Path) -> Result<()> {
    let stage = stage(arch, notices)?;
    rpm(release, arch, &stage)?;
    deb(release, arch, &stage)
}

fn stage(arch: Arch, notices: &Path) -> Result<PathBuf> {
    let (stage, accessories) = (staging("package")?, staging("accessories")?);
    install(&binary::path(arch), &stage.join("usr/bin/gracchus"))?;
    binary::install_licences(notices, &stage.join("usr/share/doc/gracchus"))?;
    dist::add_accessories(&accessories, || arch.command(&binary::path(arch)))?;
    for (name, place) in PLACES {
        install(&accessories.join(name), &stage.join(place))?;
    }
    let unit = fs::read_to_string(stage.join(UNIT))?;
    fs::write(
        stage.join(UNIT),
        unit.replace("ExecStart=/usr/local/", "ExecStart=/usr/"),
    )?;
    let manual = stage.join("usr/share/man/man1");
    for page in files_in(&accessories.join("man"))? {
        let installed = manual.join(page.file_name().unwrap_or_default());
        install(&page, &installed)?;
        gzip(&installed)?;
    }
    // Not in the PATH, where Apache Kafka's own may be.
    let links = stage.join("usr/lib/gracchus/bin");
    fs::create_dir_all(&links)?;
    for script in binary::kafka_scripts(arch)? {
        symlink("../../../bin/gracchus", links.join(format!("{script}.sh")))?;
    }
    Ok(stage)
}

fn rpm(release: &Release, arch: Arch, stage: &Path) -> Result<()> {
    set_modes(stage)?;
    let (source, work) = (root().join("deploy/packages"), staging("rpm")?);
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.args(["-bb", "--quiet", "--target", &format!("{}-linux", arch.name)]);
    for definition in [
        format!("gracchus_version {VERSION}"),
        format!("stage {}", stage.display()),
        format!("scripts {}", source.display()),
        format!("_topdir {}", work.display()),
        format!("_dbpath {}/database", work.display()),
        format!("_rpmdir {}", release.artefacts.display()),
        format!("_rpmfilename gracchus-{VERSION}-1.{}.rpm", arch.name),
    ] {
        rpmbuild.arg("--define").arg(definition);
    }
    rpmbuild.env("SOURCE_DATE_EPOCH", &release.timestamp);
    run(rpmbuild.arg(source.join("gracchus.spec")))
}

fn deb(release: &Release, arch: Arch, stage: &Path) -> Result<()> {
    let (source, control) = (root().join("deploy/packages"), stage.join("DEBIAN"));
    // Debian's zsh looks elsewhere, and its policy names the licence file.
    let zsh = stage.join("usr/share/zsh");
    fs::rename(zsh.join("site-functions"), zsh.join("vendor-completions"))?;
    let doc = stage.join("usr/share/doc/gracchus");
    fs::rename(doc.join("LICENSE"), doc.join("copyright"))?;
    for script in ["postinst", "prerm"] {
        install(&source.join(script), &control.join(script))?;
    }
    let kib = fs::metadata(binary::path(arch))?.len() / 1024;
    let fields = fs::read_to_string(source.join("control"))?
        .replace("@VERSION@", VERSION)
        .replace("@ARCH@", arch.platform)
        .replace("@KIB@", &kib.to_string());
    fs::write(control.join("control"), fields)?;
    fs::write(control.join("conffiles"), format!("/{CONFIG}\n"))?;
    set_modes(stage)?;
    let mut dpkg = Command::new("dpkg-deb");
    dpkg.env("SOURCE_DATE_EPOCH", &release.timestamp);
    dpkg.args(["--root-owner-group", "-Zgzip", "--build"]);
    run(dpkg.arg(stage).arg(&release.artefacts))
}

/// Whatever the umask is. The configuration's directory is closed to other users.
fn set_modes(stage: &Path) -> Result<()> {
    run(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(stage))?;
    run(Command::new("chmod").arg("750").arg(stage.join("etc/gracchus")))
}
