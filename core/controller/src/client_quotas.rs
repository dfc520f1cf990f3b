//! AlterClientQuotas: how much clients may send, fetch and ask for (KIP-13, KIP-124, KIP-546, KIP-599, KIP-612).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{ClientQuotas, QuotaEntity};

use crate::alter_configs::{BYTES_MAX, ENTRY_BYTES, HELD_BYTES_MAX, NAME_BYTES_MAX, RECORDS_MAX};
use crate::{Context, Decision, Mode};

/// The kind of entity that stands for an authenticated user.
pub const USER: &str = "user";
/// The kind that stands for the name a client gives itself.
pub const CLIENT_ID: &str = "client-id";
/// The kind that stands for an address.
pub const IP: &str = "ip";

/// A quota, and what its values may be.
struct QuotaKey {
    name: &'static str,
    max: f64,
    is_whole: bool,
}

const OF_CLIENTS: [QuotaKey; 4] = [
    QuotaKey::whole("producer_byte_rate", i64::MAX as f64),
    QuotaKey::whole("consumer_byte_rate", i64::MAX as f64),
    QuotaKey::any("request_percentage"),
    QuotaKey::any("controller_mutation_rate"),
];
const OF_ADDRESSES: [QuotaKey; 1] = [QuotaKey::whole("connection_creation_rate", i32::MAX as f64)];

impl QuotaKey {
    const fn whole(name: &'static str, max: f64) -> QuotaKey {
        QuotaKey {
            name,
            max,
            is_whole: true,
        }
    }

    const fn any(name: &'static str) -> QuotaKey {
        QuotaKey {
            name,
            max: f64::MAX,
            is_whole: false,
        }
    }
}

/// What somebody wants for one entity.
#[derive(Clone, Debug, PartialEq)]
pub struct QuotaAlteration {
    /// Kinds and names as they were given; no name stands for all that have no quota of their own.
    pub entity: Vec<(Arc<str>, Option<Arc<str>>)>,
    /// Keys with their new values; `None` removes one.
    pub changes: Vec<(Arc<str>, Option<f64>)>,
}

/// Why an entity's quotas stay as they are.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum QuotaError {
    /// Nobody is named.
    #[error("Invalid empty client quota entity")]
    NoEntity,
    /// One kind twice.
    #[error("Invalid client quota entity, duplicate entity entry {0}")]
    KindTwice(Arc<str>),
    /// A kind that there is not.
    #[error("Unhandled client quota entity type: {0}")]
    UnknownKind(Arc<str>),
    /// An empty name.
    #[error("Empty {0} not supported")]
    EmptyName(Arc<str>),
    /// An address together with something else.
    #[error("Invalid quota entity combination, IP entity should not be combined with User or ClientId")]
    Combination,
    /// No address. Names are not looked up: a controller must not wait for a name server.
    #[error("{0} is not a valid IP address")]
    NoAddress(Arc<str>),
    /// The entity stands in the request twice.
    #[error("Ignoring duplicate entity")]
    EntityTwice,
    /// A key stands there twice.
    #[error("Duplicate quota key {0}: not updating quota for this entity")]
    KeyTwice(Arc<str>),
    /// A key that there is not for such an entity.
    #[error("Invalid configuration key {0}")]
    UnknownKey(Arc<str>),
    /// Zero, less, or no number.
    #[error("Quota {0} must be greater than 0")]
    NotPositive(Arc<str>),
    /// More than the quota can hold.
    #[error("Proposed value for {0} is too large")]
    TooLarge(Arc<str>),
    /// A fraction where there can be none.
    #[error("{0} cannot be a fractional value.")]
    Fraction(Arc<str>),
    /// More than one request may change.
    #[error("Too many quotas or too many bytes of entity names in one request")]
    Limit,
    /// A name that nobody has.
    #[error("A quota entity name must not exceed {NAME_BYTES_MAX} bytes")]
    LongName,
    /// More than the cluster keeps.
    #[error("Quotas reached their limit of {HELD_BYTES_MAX} bytes; remove some")]
    Full,
}

/// Decides on quotas, for each entity by itself.
pub fn alter_client_quotas(
    context: &Context<'_>,
    alterations: &[QuotaAlteration],
    mode: Mode,
) -> Decision<Vec<Result<(), QuotaError>>> {
    let mut decision = Decision::without_records(Vec::new());
    let mut seen = BTreeSet::new();
    let (mut bytes, mut held) = (0, None);
    for alteration in alterations {
        let result = entity_of(&alteration.entity).and_then(|entity| {
            bytes += entity.values().flatten().map(|name| name.len()).sum::<usize>();
            if bytes > BYTES_MAX || seen.len() >= RECORDS_MAX {
                return Err(QuotaError::Limit);
            }
            if !seen.insert(entity.clone()) {
                return Err(QuotaError::EntityTwice);
            }
            let records = changed(context, &entity, &alteration.changes)?;
            if !records.is_empty() && context.image.quotas.of(&entity).is_empty() {
                take_room(context, &entity, &mut held)?;
            }
            Ok(records)
        });
        decision
            .reply
            .push(result.map(|records| decision.records.extend(records)));
    }
    if mode == Mode::ValidateOnly {
        decision.records.clear();
    }
    decision
}

/// Counts an entity that had no quota yet to `held`, the bytes of all. Those that are there can always be changed.
fn take_room(
    context: &Context<'_>,
    entity: &QuotaEntity,
    held: &mut Option<usize>,
) -> Result<(), QuotaError> {
    if entity.values().flatten().any(|name| name.len() > NAME_BYTES_MAX) {
        return Err(QuotaError::LongName);
    }
    let weight =
        |entity: &QuotaEntity| ENTRY_BYTES + entity.values().flatten().map(|name| name.len()).sum::<usize>();
    let held = held.get_or_insert_with(|| {
        context
            .image
            .quotas
            .iter()
            .map(|(entity, _)| weight(entity))
            .sum()
    });
    if *held + weight(entity) > HELD_BYTES_MAX {
        return Err(QuotaError::Full);
    }
    *held += weight(entity);
    Ok(())
}

fn entity_of(parts: &[(Arc<str>, Option<Arc<str>>)]) -> Result<QuotaEntity, QuotaError> {
    let mut entity = QuotaEntity::new();
    for (kind, name) in parts {
        if ![USER, CLIENT_ID, IP].contains(&&**kind) {
            return Err(QuotaError::UnknownKind(Arc::clone(kind)));
        }
        if name.as_deref() == Some("") {
            return Err(QuotaError::EmptyName(Arc::clone(kind)));
        }
        if entity.insert(Arc::clone(kind), name.clone()).is_some() {
            return Err(QuotaError::KindTwice(Arc::clone(kind)));
        }
    }
    match entity.get(IP) {
        None if entity.is_empty() => Err(QuotaError::NoEntity),
        Some(_) if entity.len() > 1 => Err(QuotaError::Combination),
        Some(Some(name)) if name.parse::<IpAddr>().is_err() => Err(QuotaError::NoAddress(Arc::clone(name))),
        _ => Ok(entity),
    }
}

fn changed(
    context: &Context<'_>,
    entity: &QuotaEntity,
    changes: &[(Arc<str>, Option<f64>)],
) -> Result<Vec<MetadataRecord>, QuotaError> {
    let keys: &[QuotaKey] = match entity.contains_key(IP) {
        true => &OF_ADDRESSES,
        false => &OF_CLIENTS,
    };
    let present = context.image.quotas.of(entity);
    let mut wanted: BTreeMap<&Arc<str>, Option<f64>> = BTreeMap::new();
    for (key, value) in changes {
        if wanted.insert(key, *value).is_some() {
            return Err(QuotaError::KeyTwice(Arc::clone(key)));
        }
        if let Some(value) = value {
            check(keys, key, *value)?;
        }
    }
    let differs = |(key, value): &(&Arc<str>, Option<f64>)| present.get(*key).copied() != *value;
    let changed = wanted.into_iter().filter(differs);
    let records = changed.map(|(key, value)| ClientQuotas::record(entity, key, value));
    Ok(records.collect())
}

fn check(keys: &[QuotaKey], key: &Arc<str>, value: f64) -> Result<(), QuotaError> {
    let known = keys.iter().find(|known| known.name == &**key);
    let known = known.ok_or_else(|| QuotaError::UnknownKey(Arc::clone(key)))?;
    if value.is_nan() || value <= 0.0 {
        Err(QuotaError::NotPositive(Arc::clone(key)))
    } else if value > known.max {
        Err(QuotaError::TooLarge(Arc::clone(key)))
    } else if known.is_whole && value.fract() > 1e-6 {
        Err(QuotaError::Fraction(Arc::clone(key)))
    } else {
        Ok(())
    }
}
