//! The container images as one OCI layout for all architectures, and an archive for `docker load` of each.

use super::{Arch, Release, VERSION, gzip, rootfs, staging};
use crate::run::{output, run};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// An OCI image layout that is being written.
struct Layout(PathBuf);

/// A layer in a layout.
struct Layer {
    descriptor: Value,
    /// The digest of its uncompressed content.
    diff_id: String,
}

pub(super) fn pack(release: &Release, archs: &[Arch], notices: &Path) -> Result<()> {
    let layout = Layout::create()?;
    let by_script = config(release, &["/etc/kafka/docker/run"]);
    let directly = config(release, &["/usr/bin/gracchus", "server"]);
    let (mut default, mut minimal) = (Vec::new(), Vec::new());
    for &arch in archs {
        let server = layout.add_layer(&rootfs::server_layer(release, arch, notices)?)?;
        let shell = layout.add_layer(&rootfs::shell_layer(release, arch)?)?;
        default.push(layout.add_image(arch, &by_script, &[&server, &shell])?);
        minimal.push(layout.add_image(arch, &directly, &[&server])?);
    }
    let tags = [
        layout.add_tag(VERSION, &default)?,
        layout.add_tag(&format!("{VERSION}-minimal"), &minimal)?,
    ];
    fs::write(layout.0.join("index.json"), index(&tags).to_string())?;
    run(release
        .tar(&layout.0, &release.artefact("image.oci.tar"), "--create")
        .arg("."))?;
    for &arch in archs {
        let archive = release.artefact(&format!("image-{}.docker.tar", arch.platform));
        let mut skopeo = Command::new("skopeo");
        skopeo.args(["--override-arch", arch.platform, "copy", "--quiet"]);
        skopeo.arg(format!("oci:{}:{VERSION}", layout.0.display()));
        run(skopeo.arg(format!("docker-archive:{}:gracchus:{VERSION}", archive.display())))?;
        gzip(&archive)?;
    }
    let sources = release.artefact("image-sources.tar");
    run(release
        .tar(&release.tools.join("debian"), &sources, "--create")
        .arg("sources"))
}

/// There is no entry point, because Testcontainers and Compose files replace only the command.
fn config(release: &Release, command: &[&str]) -> Value {
    json!({
        "User": format!("{}:0", rootfs::UID),
        "Cmd": command,
        "Env": ["PATH=/usr/local/bin:/usr/bin:/usr/sbin", "HOME=/home/appuser", "GRACCHUS_IN_IMAGE=1"],
        "WorkingDir": "/home/appuser",
        "ExposedPorts": {"9092/tcp": {}},
        "Volumes": {"/var/lib/kafka/data": {}},
        "Labels": {
            "org.opencontainers.image.title": "Gracchus",
            "org.opencontainers.image.version": VERSION,
            "org.opencontainers.image.revision": release.commit,
        },
    })
}

fn media_type(kind: &str) -> String {
    format!("application/vnd.oci.image.{kind}")
}

fn index(manifests: &[Value]) -> Value {
    json!({"schemaVersion": 2, "mediaType": media_type("index.v1+json"), "manifests": manifests})
}

fn sha256(file: &Path) -> Result<String> {
    let line = output(Command::new("sha256sum").stdin(fs::File::open(file)?))?;
    Ok(line
        .split(' ')
        .next()
        .context("sha256sum printed nothing")?
        .to_owned())
}

impl Layout {
    fn create() -> Result<Layout> {
        let directory = staging("oci")?;
        fs::create_dir_all(directory.join("blobs/sha256"))?;
        fs::write(directory.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#)?;
        Ok(Layout(directory))
    }

    /// Moves a file in, and returns its descriptor.
    fn add_blob(&self, kind: &str, file: &Path) -> Result<Value> {
        let (hash, size) = (sha256(file)?, fs::metadata(file)?.len());
        fs::rename(file, self.0.join("blobs/sha256").join(&hash))?;
        Ok(json!({"mediaType": media_type(kind), "digest": format!("sha256:{hash}"), "size": size}))
    }

    fn add_json(&self, kind: &str, value: &Value) -> Result<Value> {
        let file = self.0.join("incoming");
        fs::write(&file, value.to_string())?;
        self.add_blob(kind, &file)
    }

    fn add_layer(&self, tar: &Path) -> Result<Layer> {
        let diff_id = format!("sha256:{}", sha256(tar)?);
        gzip(tar)?;
        let descriptor = self.add_blob("layer.v1.tar+gzip", &tar.with_extension("tar.gz"))?;
        Ok(Layer { descriptor, diff_id })
    }

    fn add_image(&self, arch: Arch, config: &Value, layers: &[&Layer]) -> Result<Value> {
        let diff_ids: Vec<_> = layers.iter().map(|layer| &layer.diff_id).collect();
        let config = json!({
            "os": "linux",
            "architecture": arch.platform,
            "config": config,
            "rootfs": {"type": "layers", "diff_ids": diff_ids},
        });
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": media_type("manifest.v1+json"),
            "config": self.add_json("config.v1+json", &config)?,
            "layers": layers.iter().map(|layer| &layer.descriptor).collect::<Vec<_>>(),
        });
        let mut descriptor = self.add_json("manifest.v1+json", &manifest)?;
        descriptor["platform"] = json!({"os": "linux", "architecture": arch.platform});
        Ok(descriptor)
    }

    fn add_tag(&self, tag: &str, images: &[Value]) -> Result<Value> {
        let mut descriptor = self.add_json("index.v1+json", &index(images))?;
        descriptor["annotations"] = json!({"org.opencontainers.image.ref.name": tag});
        Ok(descriptor)
    }
}
