//! How much clients may do, and how they prove who they are: SCRAM credentials, delegation tokens, quotas.
//!
//! Kept and handed on whole; the rules on them belong to the security room.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use wire::internal::metadata_log::{
    ClientQuotaRecord, DelegationTokenRecord, EntityData, RemoveDelegationTokenRecord,
    RemoveUserScramCredentialRecord, UserScramCredentialRecord,
};

use crate::delta::Delta;
use crate::record::MetadataRecord;

/// What a broker knows of a password (RFC 5802). Never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt.
    pub salt: Bytes,
    /// Checks the client's proof.
    pub stored_key: Bytes,
    /// Proves the broker to the client.
    pub server_key: Bytes,
    /// How often the password was hashed.
    pub iterations: i32,
}

impl ScramCredential {
    /// The record that gives it to a user.
    pub fn record(&self, mechanism: i8, user: &str) -> MetadataRecord {
        MetadataRecord::UserScramCredential(UserScramCredentialRecord {
            name: user.into(),
            mechanism,
            salt: self.salt.clone(),
            stored_key: self.stored_key.clone(),
            server_key: self.server_key.clone(),
            iterations: self.iterations,
        })
    }
}

impl std::fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// SCRAM credentials by mechanism (1 SHA-256, 2 SHA-512) and user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScramCredentials {
    by_user: BTreeMap<(i8, Arc<str>), ScramCredential>,
}

impl ScramCredentials {
    /// The credential of a user for one mechanism.
    pub fn of(&self, mechanism: i8, user: &str) -> Option<&ScramCredential> {
        self.by_user.get(&(mechanism, Arc::from(user)))
    }

    /// Every credential with mechanism and user.
    pub fn iter(&self) -> impl Iterator<Item = (i8, &Arc<str>, &ScramCredential)> {
        self.by_user
            .iter()
            .map(|((mechanism, user), credential)| (*mechanism, user, credential))
    }

    pub(super) fn set(&mut self, record: &UserScramCredentialRecord, delta: &mut Delta) {
        let user: Arc<str> = Arc::from(&*record.name);
        delta.scram_users.insert(user.clone());
        let credential = ScramCredential {
            salt: record.salt.clone(),
            stored_key: record.stored_key.clone(),
            server_key: record.server_key.clone(),
            iterations: record.iterations,
        };
        self.by_user.insert((record.mechanism, user), credential);
    }

    pub(super) fn remove(&mut self, record: &RemoveUserScramCredentialRecord, delta: &mut Delta) {
        let user: Arc<str> = Arc::from(&*record.name);
        delta.scram_users.insert(user.clone());
        self.by_user.remove(&(record.mechanism, user));
    }

    pub(super) fn write(&self, out: &mut dyn FnMut(MetadataRecord)) {
        for ((mechanism, user), credential) in &self.by_user {
            out(credential.record(*mechanism, user));
        }
    }
}

/// A delegation token (KIP-48).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// Who acts with it.
    pub owner: Arc<str>,
    /// Who asked for it.
    pub requester: Arc<str>,
    /// Who may renew it.
    pub renewers: Vec<Arc<str>>,
    /// When it was made.
    pub issue_timestamp_ms: i64,
    /// When it ends at the latest.
    pub max_timestamp_ms: i64,
    /// When it ends unless renewed.
    pub expiration_timestamp_ms: i64,
}

impl DelegationToken {
    /// Whether its time is over.
    pub fn has_expired(&self, now_ms: i64) -> bool {
        self.expiration_timestamp_ms.min(self.max_timestamp_ms) < now_ms
    }

    /// Its owner, who asked for it, and who may renew it.
    pub fn principals(&self) -> impl Iterator<Item = &str> {
        let all = [&self.owner, &self.requester].into_iter().chain(&self.renewers);
        all.map(|principal| &**principal)
    }

    /// The record that makes a token of this id so.
    pub fn record(&self, id: &str) -> MetadataRecord {
        MetadataRecord::DelegationToken(DelegationTokenRecord {
            owner: self.owner.as_ref().into(),
            requester: self.requester.as_ref().into(),
            renewers: self
                .renewers
                .iter()
                .map(|renewer| renewer.as_ref().into())
                .collect(),
            issue_timestamp: self.issue_timestamp_ms,
            max_timestamp: self.max_timestamp_ms,
            expiration_timestamp: self.expiration_timestamp_ms,
            token_id: id.into(),
        })
    }
}

/// Delegation tokens by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DelegationTokens {
    by_id: model::SharedMap<Arc<str>, DelegationToken>,
}

impl DelegationTokens {
    /// The token of an id. It may have expired: those are removed only now and then.
    pub fn get(&self, id: &str) -> Option<&DelegationToken> {
        self.by_id.get(id)
    }

    /// Every token with its id.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &DelegationToken)> {
        self.by_id.iter()
    }

    pub(super) fn set(&mut self, record: &DelegationTokenRecord, delta: &mut Delta) {
        let id: Arc<str> = Arc::from(&*record.token_id);
        delta.delegation_tokens.insert(id.clone());
        let token = DelegationToken {
            owner: Arc::from(&*record.owner),
            requester: Arc::from(&*record.requester),
            renewers: record
                .renewers
                .iter()
                .map(|renewer| Arc::from(&**renewer))
                .collect(),
            issue_timestamp_ms: record.issue_timestamp,
            max_timestamp_ms: record.max_timestamp,
            expiration_timestamp_ms: record.expiration_timestamp,
        };
        self.by_id.insert(id, token);
    }

    pub(super) fn remove(&mut self, record: &RemoveDelegationTokenRecord, delta: &mut Delta) {
        if let Some((id, _)) = self.by_id.remove(&*record.token_id) {
            delta.delegation_tokens.insert(id);
        }
    }

    pub(super) fn write(&self, out: &mut dyn FnMut(MetadataRecord)) {
        for (id, token) in self.by_id.iter() {
            out(token.record(id));
        }
    }
}

/// Whom a quota bounds: for each kind of entity (`user`, `client-id`, `ip`) a name, or `None` for all others.
pub type QuotaEntity = BTreeMap<Arc<str>, Option<Arc<str>>>;

/// Quotas by whom they bound, and by key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientQuotas {
    by_entity: BTreeMap<QuotaEntity, BTreeMap<Arc<str>, f64>>,
}

impl ClientQuotas {
    /// Every entity and its quotas.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<Arc<str>, f64>)> {
        self.by_entity.iter()
    }

    /// Whether nobody has one.
    pub fn is_empty(&self) -> bool {
        self.by_entity.is_empty()
    }

    /// The quotas of one entity.
    pub fn of(&self, entity: &QuotaEntity) -> &BTreeMap<Arc<str>, f64> {
        static NONE: BTreeMap<Arc<str>, f64> = BTreeMap::new();
        self.by_entity.get(entity).unwrap_or(&NONE)
    }

    /// The record that gives an entity a quota, or without a value takes it away.
    pub fn record(entity: &QuotaEntity, key: &str, value: Option<f64>) -> MetadataRecord {
        let parts = entity.iter().map(|(kind, name)| EntityData {
            entity_type: (&**kind).into(),
            entity_name: name.as_deref().map(Into::into),
        });
        MetadataRecord::ClientQuota(ClientQuotaRecord {
            entity: parts.collect(),
            key: key.into(),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        })
    }

    pub(super) fn set(&mut self, record: &ClientQuotaRecord, delta: &mut Delta) {
        let entity: QuotaEntity = record
            .entity
            .iter()
            .map(|part| {
                (
                    Arc::from(&*part.entity_type),
                    part.entity_name.as_ref().map(|name| Arc::from(&**name)),
                )
            })
            .collect();
        delta.quotas.insert(entity.clone());
        if !record.remove {
            self.by_entity
                .entry(entity)
                .or_default()
                .insert(Arc::from(&*record.key), record.value);
        } else if let Some(quotas) = self.by_entity.get_mut(&entity) {
            quotas.remove(&*record.key);
            if quotas.is_empty() {
                self.by_entity.remove(&entity);
            }
        }
    }

    pub(super) fn write(&self, out: &mut dyn FnMut(MetadataRecord)) {
        for (entity, quotas) in &self.by_entity {
            for (key, value) in quotas {
                out(ClientQuotas::record(entity, key, Some(*value)));
            }
        }
    }
}
