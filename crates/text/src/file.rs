//! Whole files, up to a limit. Pipes and devices, which report no size, are bounded too.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::{Error, FileError, decode};

/// The text of a file, as [`decode`] gives it.
pub fn read(path: impl AsRef<Path>, bytes_max: usize) -> Result<String, FileError> {
    let bytes = read_bytes(&path, bytes_max)?;
    decode(&bytes).map(String::from).map_err(about(path.as_ref()))
}

/// The bytes of a file, unchanged.
pub fn read_bytes(path: impl AsRef<Path>, bytes_max: usize) -> Result<Vec<u8>, FileError> {
    let read = || {
        let file = File::open(&path)?;
        if file
            .metadata()
            .is_ok_and(|it| it.is_file() && it.len() > bytes_max as u64)
        {
            return Err(Error::TooLarge { bytes_max });
        }
        read_to_limit(file, bytes_max)
    };
    read().map_err(about(path.as_ref()))
}

/// The bytes of a stream, unchanged.
pub fn read_to_limit(source: impl Read, bytes_max: usize) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    source
        .take((bytes_max as u64).saturating_add(1))
        .read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        return Err(Error::TooLarge { bytes_max });
    }
    Ok(bytes)
}

fn about(path: &Path) -> impl FnOnce(Error) -> FileError {
    move |cause| FileError {
        path: path.to_owned(),
        cause,
    }
}
