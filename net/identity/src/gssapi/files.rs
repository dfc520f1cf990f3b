//! MIT's two files of keys: the keytab (version 2) and the ticket cache (version 4). They are only read.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use security::counted::Cursor;

use super::cipher::Key;
use super::messages::{Principal, Ticket};
use crate::system::read_file;

/// The file of a name such as `FILE:/etc/krb5.keytab`.
pub(super) fn path_of(name: &str) -> Result<PathBuf, String> {
    match name.split_once(':') {
        Some((kind, path)) if ["FILE", "WRFILE"].iter().any(|it| it.eq_ignore_ascii_case(kind)) => {
            Ok(path.into())
        }
        Some((kind, _)) if kind.bytes().all(|it| it.is_ascii_uppercase()) => Err(format!(
            "the type {kind}: is not supported, only FILE:; for tickets, set KRB5CCNAME=FILE:/path and \
             run kinit"
        )),
        _ => Ok(name.into()),
    }
}

fn text(from: &mut Cursor<'_>, width: usize) -> Option<String> {
    Some(String::from_utf8_lossy(from.counted(width)?).into_owned())
}

fn principal(from: &mut Cursor<'_>, width: usize) -> Option<Principal> {
    let (count, realm) = (from.number(width)?, text(from, width)?);
    Some(Principal {
        parts: (0..count).map(|_| text(from, width)).collect::<Option<_>>()?,
        realm,
    })
}

fn key(from: &mut Cursor<'_>, width: usize) -> Option<Option<Key>> {
    Some(Key::new(from.number(2)?.into(), from.counted(width)?))
}

fn cached_principal(from: &mut Cursor<'_>) -> Option<Principal> {
    from.take(4)?; // the type of the name
    principal(from, 4)
}

pub(super) struct Entry {
    pub(super) principal: Principal,
    pub(super) key: Key,
    version: u32,
}

/// The keys of AES in a keytab, the newest first.
pub(super) fn keytab(path: &Path) -> Result<Vec<Entry>, String> {
    entries(&read_file(path)?).ok_or_else(|| format!("{} is not a keytab, or is truncated", path.display()))
}

/// Keeps the entries of a principal. Another case counts only if the exact name is missing: to MIT's KDC it is another principal.
pub(super) fn retain_principal(entries: &mut Vec<Entry>, principal: &Principal) {
    match entries.iter().any(|it| it.principal == *principal) {
        true => entries.retain(|it| it.principal == *principal),
        false => entries.retain(|it| it.principal.matches(principal)),
    }
}

fn entries(bytes: &[u8]) -> Option<Vec<Entry>> {
    let (mut file, mut entries) = (Cursor(bytes.strip_prefix(&[5, 2])?), Vec::new());
    while !file.0.is_empty() {
        let size = file.number(4)?.cast_signed();
        let mut entry = Cursor(file.take(size.unsigned_abs() as usize)?);
        match size {
            0 => break,
            ..0 => continue, // where one was removed
            _ => {}
        }
        let principal = principal(&mut entry, 2)?;
        entry.take(8)?; // the type of the name, and when it was written
        let (short_version, key) = (entry.number(1)?, key(&mut entry, 2)?);
        let version = entry.number(4).filter(|it| *it != 0).unwrap_or(short_version);
        entries.extend(key.map(|key| Entry {
            principal,
            key,
            version,
        }));
    }
    entries.sort_by_key(|it| Reverse(it.version));
    Some(entries)
}

/// The tickets with keys of AES that a cache has for its owner.
pub(super) fn cache(path: &Path) -> Result<Vec<Ticket>, String> {
    tickets(&read_file(path)?)
        .ok_or_else(|| format!("{} is not a ticket cache, or is truncated", path.display()))
}

fn tickets(bytes: &[u8]) -> Option<Vec<Ticket>> {
    let (mut file, mut tickets) = (Cursor(bytes.strip_prefix(&[5, 4])?), Vec::new());
    file.counted(2)?; // the header
    let owner = cached_principal(&mut file)?;
    while !file.0.is_empty() {
        let (client, server) = (cached_principal(&mut file)?, cached_principal(&mut file)?);
        let key = key(&mut file, 4)?;
        file.take(8)?; // when its owner logged in, and when it begins
        let ends_ms = i64::from(file.number(4)?) * 1000;
        file.take(9)?; // renewal and flags
        for _addresses_and_authorization in 0..2 {
            for _ in 0..file.number(4)? {
                file.take(2)?;
                file.counted(4)?;
            }
        }
        let bytes = file.counted(4)?.to_vec();
        let is_for_a_service = file.counted(4)?.is_empty();
        let key = key.filter(|_| is_for_a_service && client == owner);
        tickets.extend(key.map(|key| Ticket {
            client,
            server,
            key,
            ends_ms,
            bytes,
        }));
    }
    Some(tickets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_beyond_the_file_are_malformed() {
        assert!(entries(&[5, 2, 0x80, 0, 0, 0]).is_none());
        assert!(entries(&[5, 2, 0, 0, 0, 4, 0xff, 0xff, 0, 0]).is_none());
        assert!(entries(&[5, 2, 0xff, 0xff, 0xff, 0xff, 7]).unwrap().is_empty());
        assert!(tickets(&[5, 4, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0]).is_none());
        assert!(path_of("KEYRING:persistent:0").is_err());
    }
}
