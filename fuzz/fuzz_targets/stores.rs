//! Stores of PEM, PKCS#12 and JKS, and certificates: what is read of one is no larger than it.
//!
//! The first byte says which passwords are given; without that of the store no checksum stands in the way. The seeds ask for
//! one round of hashing.

#![no_main]

use libfuzzer_sys::fuzz_target;
use transport::tls::Certificate;
use transport::tls::stores::{Passwords, read_store};

fuzz_target!(|data: &[u8]| {
    let Some((given, bytes)) = data.split_first() else { return };
    let _ = Certificate::parse(bytes);
    let passwords = Passwords {
        store: (given & 1 != 0).then_some("store-secret"),
        keys: (given & 2 != 0).then_some("key-secret"),
    };
    let Ok(store) = read_store(bytes, passwords) else { return };
    let keys = store.keys.iter().map(|key| key.secret_der().len());
    let certificates = store.certificates.iter().map(|der| der.len());
    assert!(keys.chain(certificates).sum::<usize>() <= bytes.len());
    for der in &store.certificates {
        let _ = Certificate::parse(der);
    }
});
