//! The folder of secrets that `storage format --secure` makes once for a cluster. Nothing in it is ever written over.

use std::fs::{DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use model::property_line;
use security::Secret;
use security::credential::ScramMechanism;
use transport::tls::self_made;

use super::secure::ADMIN;
use super::{FormatError, new_id, scram};
use crate::config::Given;

/// The certificate that everybody trusts. Its key is not kept.
pub(super) const AUTHORITY_FILE: &str = "authority.pem";
/// The key and the certificate of all nodes.
pub(super) const NODE_FILE: &str = "node.pem";
/// What a client needs to be the administrator. No node reads it.
pub(super) const ADMIN_FILE: &str = "admin.properties";
/// What the formats of other nodes need. It is written last: a folder that has it is whole.
const CLUSTER_FILE: &str = "cluster.properties";

/// The common name of the nodes' certificate: their principal is the same whatever their hosts are.
pub(super) const NODE_NAME: &str = "gracchus-node";

/// How users log in.
pub(super) const MECHANISM: ScramMechanism = ScramMechanism::Sha512;
/// What Apache Kafka's settings call that.
pub(super) const LOGIN_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

/// What the formats of all nodes of a cluster have in common.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) cluster_id: String,
    /// What the certificate is for, in small letters.
    pub(super) hosts: Vec<String>,
    /// As `--add-scram` takes it.
    pub(super) admin_credential: Secret,
}

impl Shared {
    /// That of a folder; `None` where there are no secrets yet.
    pub(super) fn read(folder: &Path) -> Result<Option<Shared>, FormatError> {
        let path = folder.join(CLUSTER_FILE);
        if !path.try_exists().map_err(failed(&path))? {
            return Ok(None);
        }
        let given = Given::in_file(&path).map_err(|error| FormatError::Option(error.to_string()))?;
        let text = |key: &str| {
            let lacking = || {
                format!(
                    "{} is missing {key}; copy the secrets directory from the first node again",
                    path.display()
                )
            };
            given
                .get(key)
                .map(str::to_owned)
                .ok_or_else(|| FormatError::Option(lacking()))
        };
        Ok(Some(Shared {
            cluster_id: text("cluster.id")?,
            hosts: text("hosts")?.split(',').map(str::to_owned).collect(),
            admin_credential: Secret::new(text("admin.credential")?),
        }))
    }

    /// Whether the certificate is for a host; a star stands for one label.
    pub(super) fn is_for(&self, host: &str) -> bool {
        let any_beside = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        self.hosts
            .iter()
            .any(|named| named == host || Some(named) == any_beside.as_ref())
    }

    fn content(&self) -> String {
        let hosts = self.hosts.join(",");
        let settings = [
            ("cluster.id", self.cluster_id.as_str()),
            ("hosts", hosts.as_str()),
            ("admin.credential", self.admin_credential.expose()),
        ];
        properties(
            "Cluster secrets. `gracchus storage format --secure` needs this file on every node.",
            &settings,
        )
    }
}

/// Secrets that are not written yet.
pub(super) struct NewSecrets {
    pub(super) shared: Shared,
    /// That of the administrator.
    pub(super) password: Secret,
    authority_pem: String,
    node_pem: Secret,
}

impl NewSecrets {
    pub(super) fn make(cluster_id: &str, hosts: Vec<String>) -> Result<NewSecrets, FormatError> {
        // The first name is the subject.
        let names = [&[NODE_NAME.to_owned()][..], hosts.as_slice()].concat();
        let made = self_made(&names).map_err(|error| FormatError::Option(error.to_string()))?;
        // 122 random bits, in letters that need no quoting anywhere.
        let password = Secret::new(new_id()?.to_string());
        Ok(NewSecrets {
            shared: Shared {
                cluster_id: cluster_id.to_owned(),
                hosts,
                admin_credential: scram::salted_argument(MECHANISM, ADMIN, &password)?,
            },
            password,
            node_pem: Secret::new(format!("{}{}", made.key_pem, made.certificate_pem)),
            authority_pem: made.authority_pem,
        })
    }

    /// Writes them durably, for their owner alone.
    pub(super) fn write(&self, folder: &Path) -> Result<(), FormatError> {
        let files = [
            (AUTHORITY_FILE, self.authority_pem.clone()),
            (NODE_FILE, self.node_pem.expose().to_owned()),
            (ADMIN_FILE, self.of_admin()),
            (CLUSTER_FILE, self.shared.content()),
        ];
        if let Some((name, _)) = files.iter().find(|(name, _)| folder.join(name).exists()) {
            return Err(FormatError::Option(format!(
                "{} contains {name} but no {CLUSTER_FILE}; copy the whole directory, remove it if \
                 formatting was interrupted, or specify another directory with --secrets",
                folder.display()
            )));
        }
        let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.map_err(failed(folder))?;
        for (name, content) in files {
            let path = folder.join(name);
            let written = write_new(&path, &content).and_then(|()| sync_dir(folder));
            written.map_err(failed(&path))?;
        }
        folder.parent().map_or(Ok(()), sync_dir).map_err(failed(folder))
    }

    /// It names no other file, so it can be taken anywhere.
    fn of_admin(&self) -> String {
        let password = self.password.expose();
        let login = format!("{LOGIN_MODULE} required username=\"{ADMIN}\" password=\"{password}\";");
        let settings = [
            ("security.protocol", "SASL_SSL"),
            ("sasl.mechanism", MECHANISM.name()),
            ("sasl.jaas.config", login.as_str()),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.certificates", self.authority_pem.as_str()),
        ];
        properties(
            "Super user credentials; keep this file private. Pass it as --command-config to gracchus or \
             Kafka's tools.",
            &settings,
        )
    }
}

/// The error of a file or a folder that cannot be written or looked at.
pub(super) fn failed(path: &Path) -> impl FnOnce(io::Error) -> FormatError {
    move |error| FormatError::Disk {
        path: path.to_owned(),
        error,
    }
}

fn properties(comment: &str, settings: &[(&str, &str)]) -> String {
    let lines: String = settings
        .iter()
        .map(|(key, value)| property_line(key, value))
        .collect();
    format!("# {comment}\n{lines}")
}

fn write_new(path: &Path, content: &str) -> io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(content.as_bytes())?;
    file.sync_all()
}

fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}
