//! A text that no log gets to see.

use std::fmt;

use ring::hmac;

/// A password, a key or a token.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Keeps a text.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// The text, for whoever has to use it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Whether two secrets are the same, in a time that does not tell where they differ (CVE-2021-38153).
pub(crate) fn are_same(one: &[u8], other: &[u8]) -> bool {
    // Tags have one length whatever they are of, and are compared in constant time.
    let key = hmac::Key::new(hmac::HMAC_SHA256, b"comparison");
    hmac::verify(&key, one, hmac::sign(&key, other).as_ref()).is_ok()
}
