//! Whom SCRAM knows: the users and delegation tokens of the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_cluster::controller::EarlyUsers;
use broker_cluster::metadata::MetadataCache;
use broker_config::NodeConfig;
use metadata::image::ScramCredential;
use model::Uuid;
use parking_lot::Mutex;
use security::credential::{Credential, ScramMechanism};
use security::scram::{Accounts, Disguise, Token, token_credential};

/// So many credentials of tokens are remembered; then all are forgotten, and those in use are made again.
const TOKEN_CREDENTIALS_MAX: usize = 16_384;

/// The accounts of a node, as they are at each login.
#[derive(Clone)]
pub struct ScramAccounts {
    config: Arc<NodeConfig>,
    metadata: Arc<MetadataCache>,
    early_users: EarlyUsers,
    /// The id of this node's metadata directory.
    directory_id: Uuid,
    token_credentials: Arc<Mutex<TokenCredentials>>,
}

/// The credentials derived from tokens, by mechanism and id. Each costs milliseconds, and anyone who has seen an id can ask
/// for one.
type TokenCredentials = BTreeMap<(ScramMechanism, String), Credential>;

impl ScramAccounts {
    pub fn new(
        config: Arc<NodeConfig>,
        metadata: Arc<MetadataCache>,
        early_users: EarlyUsers,
        directory_id: Uuid,
    ) -> ScramAccounts {
        ScramAccounts {
            config,
            metadata,
            early_users,
            directory_id,
            token_credentials: Arc::default(),
        }
    }
}

impl Accounts for ScramAccounts {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<Credential> {
        let image = self.metadata.image();
        let users = self.early_users.or_of(&image);
        users.of(mechanism.code(), name).map(credential)
    }

    fn token(&self, mechanism: ScramMechanism, id: &str, salt: &[u8]) -> Option<Token> {
        let key = self.config.tokens.secret_key.as_ref()?;
        let image = self.metadata.image();
        let token = image.delegation_tokens.get(id)?;
        let owner = token.owner.strip_prefix("User:")?.to_owned();
        let (made, place) = (&self.token_credentials, (mechanism, id.to_owned()));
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
        let image = self.metadata.image();
        // The id of a directory is random, lasts, is known to all nodes, and is told to no stranger.
        let mut directories = image
            .cluster
            .brokers()
            .flat_map(|broker| broker.log_dirs.iter().copied());
        let seed = directories.next().unwrap_or(self.directory_id);
        let model = self.early_users.or_of(&image).iter().next();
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
