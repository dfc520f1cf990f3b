//! `--secured`: brokers authenticate to each other with SCRAM over TLS, and to controllers with a certificate. The clients stay
//! on a plaintext listener, where they are no super users.

use std::path::{Path, PathBuf};

use anyhow::Result;
use harness::program::Printed as _;
use harness::script::Script;

/// The line of server.properties for a cluster that is not secured.
pub(super) const NONE: &str = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT";

/// The flag with which the first controllers are formatted.
pub(super) const ADD_USER: &str = " --add-scram SCRAM-SHA-512=[name=node,password=test-only]";

const SETTINGS: &str = r#"listener.security.protocol.map=CONTROLLER:SSL,BROKERS:SASL_SSL,PLAINTEXT:PLAINTEXT
inter.broker.listener.name=BROKERS
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.brokers.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule \
    required username="node" password="test-only";
listener.name.controller.ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^.+$/node/
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node"#;

/// What the nodes and the tools of a secured cluster are configured with.
pub(super) struct Security {
    /// Lines of server.properties.
    pub(super) properties: String,
    /// The properties with which a tool is the super user on a controller's listener.
    pub(super) client_file: PathBuf,
}

impl Security {
    /// Creates certificates in `home`.
    pub(super) fn create(home: &Path) -> Result<Security> {
        let stores = Script::command("security/certificates.py")
            .arg(harness::node::fresh_dir(&home.join("secrets"))?)
            .printed()?;
        let client_file = home.join("controller.properties");
        std::fs::write(&client_file, format!("security.protocol=SSL\n{stores}"))?;
        Ok(Security {
            properties: format!("{SETTINGS}\n{stores}"),
            client_file,
        })
    }
}
