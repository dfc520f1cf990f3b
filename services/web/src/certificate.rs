//! The certificate of a server that has no node to take one from.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use transport::tls::Acceptor;
use transport::tls::rustls::ServerConfig;

use crate::Certificate;

/// The key and the certificate in a file of PEM; when the file has changed, the next connection gets what it has then.
pub fn certificate_in(file: PathBuf) -> Result<Certificate, String> {
    let changed = |file: &Path| std::fs::metadata(file).and_then(|it| it.modified()).ok();
    let held = Mutex::new((changed(&file), read(&file)?));
    Ok(Arc::new(move || {
        let (mut held, now) = (held.lock(), changed(&file));
        if std::mem::replace(&mut held.0, now) != now {
            match read(&file) {
                Ok(renewed) => held.1 = renewed,
                Err(why) => tracing::error!("cannot reload HTTPS certificate; keeping the old one: {why}"),
            }
        }
        held.1.clone()
    }))
}

fn read(file: &Path) -> Result<Arc<ServerConfig>, String> {
    let read = Acceptor::read(&|key| match key {
        "ssl.keystore.type" => Some("PEM".to_owned()),
        "ssl.keystore.location" => Some(file.display().to_string()),
        _ => None,
    });
    read.map(|acceptor| acceptor.server_config()).map_err(|errors| {
        let problems: Vec<String> = errors.into_iter().map(|it| it.problem).collect();
        format!("{}: {}", file.display(), problems.join("; "))
    })
}
