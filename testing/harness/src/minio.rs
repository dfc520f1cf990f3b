//! A MinIO server with one bucket, for tiered storage. It calls nobody, and has fixed keys.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::program::{Owned, append_to};
use crate::time::retry;

pub const BUCKET: &str = "tiered";
pub const ACCESS_KEY: &str = "testkey";
pub const SECRET_KEY: &str = "testsecret1234";
const INSTALL: &str = "micromamba create -p DIR -c conda-forge minio-server, and add DIR/bin to PATH";

/// The server, which ends when this is dropped.
pub struct Minio {
    dir: PathBuf,
    /// Where it listens.
    pub address: String,
    child: Option<Owned>,
}

impl Minio {
    /// Whether a test can run. It says why not, and in CI it fails instead.
    pub fn is_installed() -> bool {
        let is_installed = Command::new("minio").arg("--version").output().is_ok();
        if !is_installed {
            assert!(std::env::var_os("CI").is_none(), "CI needs minio");
            eprintln!("skipped: {INSTALL}");
        }
        is_installed
    }

    /// Starts it with its data and log in `dir`.
    pub fn start(dir: &Path, address: String) -> Result<Minio> {
        fs::create_dir_all(dir.join("data").join(BUCKET))?;
        let mut minio = Minio {
            dir: dir.to_owned(),
            address,
            child: None,
        };
        minio.resume().map(|()| minio)
    }

    /// Undoes a kill or a pause, and waits until it serves.
    pub fn resume(&mut self) -> Result<()> {
        if self.child.is_none() {
            let mut command = Command::new("minio");
            command.args(["server", "--quiet", "--address", &self.address]);
            command
                .arg("--certs-dir")
                .arg(self.dir.join("certs"))
                .arg(self.dir.join("data"));
            command.envs([
                ("MINIO_ROOT_USER", ACCESS_KEY),
                ("MINIO_ROOT_PASSWORD", SECRET_KEY),
            ]);
            command
                .envs(["MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"].map(|name| (name, "off")));
            let log = append_to(&self.dir.join("minio.log"))?;
            self.child = Some(Owned::spawn(&mut command, log).context(INSTALL)?);
        }
        self.signal(Signal::CONT)?;
        retry(Duration::from_secs(120), Duration::from_millis(50), || {
            self.check_ready()
        })
    }

    fn check_ready(&self) -> Result<()> {
        let (mut connection, mut response) = (TcpStream::connect(&self.address)?, String::new());
        connection.set_read_timeout(Some(Duration::from_secs(10)))?;
        connection.write_all(b"GET /minio/health/cluster HTTP/1.0\r\nHost: minio\r\n\r\n")?;
        connection.read_to_string(&mut response)?;
        ensure!(
            response.starts_with("HTTP/1.0 200"),
            "MinIO is not ready: {response}"
        );
        Ok(())
    }

    /// Sends SIGKILL.
    pub fn kill(&mut self) {
        self.child = None;
    }

    /// Sends SIGSTOP: it accepts connections and responds to nothing.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::STOP)?;
        // Its threads go on serving until each has seen the signal.
        let child = self.child.as_ref().context("MinIO is not running")?;
        waitid(
            WaitId::Pid(Pid::from_child(&child.0)),
            WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT,
        )?;
        Ok(())
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref().context("MinIO is not running")?;
        Ok(kill_process(Pid::from_child(&child.0), signal)?)
    }

    /// The lines of server.properties for it.
    pub fn properties(&self) -> String {
        format!(
            "remote.log.storage.system.enable=true\nremote.log.storage.url=s3://{BUCKET}\n\
             remote.log.storage.endpoint=http://{}\nremote.log.storage.credentials=static\n\
             remote.log.storage.access.key={ACCESS_KEY}\nremote.log.storage.secret.key={SECRET_KEY}",
            self.address
        )
    }

    /// The directory that has an entry for each object.
    pub fn objects_dir(&self) -> PathBuf {
        self.dir.join("data").join(BUCKET)
    }
}
