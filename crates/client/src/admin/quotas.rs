//! How much clients may use of a cluster (KIP-546).

use std::collections::BTreeMap;

use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntryData, EntityData, OpData,
};
use wire::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// Who has a quota: names by kind, which is `user`, `client-id` or `ip`. No name stands for all that have no quota of their
/// own.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// What an entity is to have under a kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaMatch {
    /// This name.
    Named(String),
    /// None: the quota of all others.
    Default,
    /// Either.
    Any,
}

impl QuotaMatch {
    fn on_wire(&self) -> (i8, Option<&str>) {
        match self {
            QuotaMatch::Named(name) => (0, Some(name)),
            QuotaMatch::Default => (1, None),
            QuotaMatch::Any => (2, None),
        }
    }
}

impl Client {
    /// The quotas of entities with just these kinds.
    pub async fn describe_client_quotas(
        &self,
        filter: &[(String, QuotaMatch)],
    ) -> Result<Vec<(QuotaEntity, BTreeMap<String, f64>)>, ClientError> {
        let component = |(kind, wanted): &(String, QuotaMatch)| {
            let (match_type, name) = wanted.on_wire();
            ComponentData {
                entity_type: kind.as_str().into(),
                match_type,
                r#match: name.map(Into::into),
            }
        };
        let request = DescribeClientQuotasRequest {
            components: filter.iter().map(component).collect(),
            strict: true,
        };
        self.ask_any("describing quotas", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())?;
            let entries = response.entries.unwrap_or_default().into_iter();
            let described = entries.map(|entry| {
                let parts = entry.entity.into_iter();
                let entity = parts.map(|it| {
                    (
                        it.entity_type.to_string(),
                        it.entity_name.map(|name| name.to_string()),
                    )
                });
                let values = entry.values.into_iter().map(|it| (it.key.to_string(), it.value));
                (entity.collect(), values.collect())
            });
            Ok(described.collect())
        })
        .await
    }

    /// Changes quotas of one entity, all or none; `None` takes one back.
    pub async fn alter_client_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(String, Option<f64>)],
    ) -> Result<(), ClientError> {
        let part = |(kind, name): (&String, &Option<String>)| EntityData {
            entity_type: kind.as_str().into(),
            entity_name: name.as_deref().map(Into::into),
        };
        let change = |(key, value): &(String, Option<f64>)| OpData {
            key: key.as_str().into(),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        };
        let request = AlterClientQuotasRequest {
            entries: vec![AlterClientQuotasRequestEntryData {
                entity: entity.iter().map(part).collect(),
                ops: changes.iter().map(change).collect(),
            }],
            validate_only: false,
        };
        self.administer("changing quotas", &request, |response| {
            let mut entries = response.entries.iter();
            entries.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }
}
