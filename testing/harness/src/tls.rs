//! Certificates for nodes with a TLS listener.

use std::path::Path;

use anyhow::{Context as _, Result};

use crate::program::Printed as _;
use crate::script::Script;

/// Fills a folder with an authority and a certificate of it. Returns the lines of server.properties with which the one
/// listener for clients and brokers keeps its name and speaks TLS.
pub fn certify(folder: &Path) -> Result<String> {
    let stores = Script::command("security/certificates.py")
        .arg(folder)
        .printed()
        .context("no certificates")?;
    Ok(format!(
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SSL\n\
         inter.broker.listener.name=PLAINTEXT\n{stores}"
    ))
}
