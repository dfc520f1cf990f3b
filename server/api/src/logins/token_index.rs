//! Which delegation token an HMAC proves. The metadata has no HMACs, and to derive all of them for each request would let
//! anybody who has logged in use up the controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::image::DelegationTokens;
use parking_lot::Mutex;
use security::Secret;
use security::credential::{token_fingerprint, token_hmac};

/// The ids of tokens by the fingerprints of their HMACs; empty until somebody asks.
#[derive(Default)]
pub struct TokenIndex(Mutex<Indexed>);

#[derive(Default)]
struct Indexed {
    /// The tokens that are in it.
    of: Arc<DelegationTokens>,
    ids: BTreeMap<Vec<u8>, Arc<str>>,
}

impl TokenIndex {
    /// The id of the token that `hmac` proves; it may be gone meanwhile. Tokens that are new are signed first: that may
    /// take long.
    pub fn find(&self, key: &Secret, tokens: &Arc<DelegationTokens>, hmac: &[u8]) -> Option<Arc<str>> {
        let fingerprint = token_fingerprint(hmac);
        let mut indexed = self.0.lock();
        if !indexed.ids.contains_key(&fingerprint) && !Arc::ptr_eq(&indexed.of, tokens) {
            indexed.follow(key, tokens);
        }
        indexed.ids.get(&fingerprint).cloned()
    }
}

impl Indexed {
    fn follow(&mut self, key: &Secret, tokens: &Arc<DelegationTokens>) {
        let before = std::mem::replace(&mut self.of, tokens.clone());
        let mut gone: BTreeSet<&Arc<str>> = before.iter().map(|(id, _)| id).collect();
        for (id, _) in tokens.iter().filter(|(id, _)| !gone.remove(*id)) {
            self.ids
                .insert(token_fingerprint(&token_hmac(key, id)), id.clone());
        }
        self.ids.retain(|_, id| !gone.contains(&*id));
    }
}
