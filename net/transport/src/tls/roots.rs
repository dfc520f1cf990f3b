//! Trusted certificates that do not come from one store: the system's, and those of a directory.

use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;
use rustls_native_certs::{load_certs_from_paths, load_native_certs};
use security::settings::{SettingError, Settings, text, wrong};

use super::settings::read_file;
use super::stores::{Passwords, Peer, read_pem_for};

const FILE: &str = "SSL_CERT_FILE";
const DIRECTORIES: &str = "SSL_CERT_DIR";
const FILES_MAX: usize = 4096;

/// The CAs that OpenSSL's variables name, or else those of the system, which may have none. There is no fallback from a
/// variable to the system: that would trust more than was meant.
pub(super) fn of_system(environment: Settings<'_>) -> Result<Vec<CertificateDer<'static>>, SettingError> {
    let (file, directories) = (text(environment, FILE), text(environment, DIRECTORIES));
    let mut roots = match (&file, &directories) {
        // The library would take an empty variable for a file name.
        (None, None) if environment(FILE).is_some() => {
            return Ok(load_certs_from_paths(None, Some(Path::new("/etc/ssl/certs"))).certs);
        }
        (None, None) => return Ok(load_native_certs().certs),
        (None, Some(_)) => Vec::new(),
        (Some(path), _) => of_file(Path::new(path), Peer::Server).map_err(|problem| wrong(FILE, problem))?,
    };
    let mut problem = "no PEM certificates found".to_owned();
    for directory in directories.iter().flat_map(std::env::split_paths) {
        let found = load_certs_from_paths(None, Some(&directory));
        problem = found.errors.first().map_or(problem, ToString::to_string);
        roots.extend(found.certs);
    }
    match roots.is_empty() {
        true => Err(wrong(directories.map_or(FILE, |_| DIRECTORIES), problem)),
        false => Ok(distinct(roots)),
    }
}

/// If `openssl rehash` has prepared the directory, only its links count, as in librdkafka. Otherwise every PEM file does.
pub(super) fn of_directory(directory: &Path, peer: Peer) -> Result<Vec<CertificateDer<'static>>, String> {
    let listed = directory
        .read_dir()
        .and_then(|all| all.take(FILES_MAX + 1).map(|it| Ok(it?.path())).collect());
    let mut paths: Vec<PathBuf> = listed.map_err(|error| format!("cannot read the directory: {error}"))?;
    if paths.len() > FILES_MAX {
        return Err(format!(
            "the directory has more than the limit of {FILES_MAX} files"
        ));
    }
    let is_rehashed = paths.iter().any(|it| is_hash_link(it));
    paths.retain(|it| it.is_file() && (!is_rehashed || is_hash_link(it)));
    let files: Result<Vec<_>, _> = paths.iter().map(|it| of_file(it, peer)).collect();
    Ok(distinct(files?.concat()))
}

fn is_hash_link(path: &Path) -> bool {
    let parts = path.file_name().and_then(|it| it.to_str()?.split_once('.'));
    parts.is_some_and(|(hash, index)| {
        hash.len() == 8 && u32::from_str_radix(hash, 16).is_ok() && index.parse::<u8>().is_ok()
    })
}

fn of_file(path: &Path, peer: Peer) -> Result<Vec<CertificateDer<'static>>, String> {
    let failed = |cause: String| format!("cannot read {}: {cause}", path.display());
    let bytes = read_file(path).map_err(failed)?;
    let store =
        read_pem_for(&bytes, Passwords::default(), peer).map_err(|error| failed(error.to_string()))?;
    Ok(store.trusted)
}

fn distinct(mut roots: Vec<CertificateDer<'static>>) -> Vec<CertificateDer<'static>> {
    roots.sort_unstable_by(|one, other| one[..].cmp(other));
    roots.dedup();
    roots
}
