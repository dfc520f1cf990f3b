//! Whom SCRAM knows: the users and delegation tokens of the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::image::{ScramCredential, ScramCredentials};
use metadata::{Delta, Image, LogPosition, MetadataRecord};
use parking_lot::Mutex;
use quorum::{Bootstrap, OpenedMember};
use security::credential::{Credential, ScramMechanism};
use security::scram::{Accounts, Disguise, Token, token_credential};

use crate::dispatch::Node;

/// So many credentials of tokens are remembered; then all are forgotten, and those in use are made again.
const TOKEN_CREDENTIALS_MAX: usize = 16_384;

/// The users of a node that has not heard yet what is committed. Controllers that log in to each other by SCRAM need them
/// to elect who could say so.
#[derive(Clone, Debug)]
pub(crate) struct EarlyUsers {
    scram: Arc<ScramCredentials>,
    /// The end of the log that they are from.
    until: LogPosition,
}

impl EarlyUsers {
    /// Those of the whole log on this node's disk; those that the format left, where the log has not begun.
    pub(crate) fn of(opened: &OpenedMember) -> EarlyUsers {
        let mut image = opened.logged.clone();
        // What is wrong with the format's records is told by the controller that is to begin with them.
        if image.features.metadata_version().is_none()
            && let Ok(Bootstrap::Records(records)) = opened.member.bootstrap()
        {
            let is_user = |record: &&MetadataRecord| matches!(record, MetadataRecord::UserScramCredential(_));
            for record in records.iter().filter(is_user) {
                // A credential contradicts nothing.
                let _ = image.apply(record, &mut Delta::default());
            }
        }
        EarlyUsers {
            scram: image.scram,
            until: image.position,
        }
    }

    /// These until an image has got as far, or has gone another way; then its own.
    fn or_of<'a>(&'a self, image: &'a Image) -> &'a ScramCredentials {
        let is_behind = image.position.offset < self.until.offset && image.position.epoch <= self.until.epoch;
        match is_behind || image.features.metadata_version().is_none() {
            true => &self.scram,
            false => &image.scram,
        }
    }
}

/// What was made of the HMACs of tokens, by mechanism and id: each costs milliseconds, and any stranger may ask for one
/// whose id he has seen.
#[derive(Default)]
pub(super) struct TokenCredentials(Mutex<BTreeMap<(ScramMechanism, String), Credential>>);

/// The accounts of a node, as they are whenever it is asked.
pub(super) struct Known(pub(super) Arc<Node>);

impl Accounts for Known {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<Credential> {
        let image = self.0.metadata.image();
        let users = self.0.logins.early_users.or_of(&image);
        users.of(mechanism.code(), name).map(credential)
    }

    fn token(&self, mechanism: ScramMechanism, id: &str, salt: &[u8]) -> Option<Token> {
        let key = self.0.config.tokens.secret_key.as_ref()?;
        let image = self.0.metadata.image();
        let token = image.delegation_tokens.get(id)?;
        let owner = token.owner.strip_prefix("User:")?.to_owned();
        let (made, place) = (&self.0.logins.token_credentials.0, (mechanism, id.to_owned()));
        let remembered = made.lock().get(&place).filter(|it| it.salt == salt).cloned();
        let credential = remembered.unwrap_or_else(|| {
            let credential = token_credential(mechanism, key, id, salt);
            let mut made = made.lock();
            if made.len() >= TOKEN_CREDENTIALS_MAX {
                made.clear();
            }
            made.insert(place, credential.clone());
            credential
        });
        Some(Token {
            owner,
            expires_ms: token.expiration_timestamp_ms.min(token.max_timestamp_ms),
            credential,
        })
    }

    fn disguise(&self) -> Disguise {
        let image = self.0.metadata.image();
        // The id of a directory is random, lasts, is known to all nodes, and is told to no stranger.
        let mut directories = image
            .cluster
            .brokers()
            .flat_map(|broker| broker.log_dirs.iter().copied());
        let seed = directories.next().unwrap_or(self.0.member.me.key.directory_id);
        let model = self.0.logins.early_users.or_of(&image).iter().next();
        Disguise {
            seed: seed.0.to_vec(),
            model: model.map(|(_, _, stored)| credential(stored)),
        }
    }
}

fn credential(stored: &ScramCredential) -> Credential {
    Credential {
        salt: stored.salt.to_vec(),
        stored_key: stored.stored_key.to_vec(),
        server_key: stored.server_key.to_vec(),
        iterations: u32::try_from(stored.iterations).unwrap_or(0),
    }
}
