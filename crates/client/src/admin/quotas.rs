//! How much clients may use of a cluster (KIP-546).

use std::collections::BTreeMap;

use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntryData, EntityData, OpData,
};
use wire::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// A quota entity: a name for each entity type, which is `user`, `client-id` or `ip`. A name of `None` is the
/// default entity of that type.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// A filter on the name of one entity type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuotaMatch {
    /// Match this name.
    Named(String),
    /// Match the default entity.
    Default,
    /// Match any name, and the default entity.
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
    /// Returns the quotas of the entities that match the filter and have no other entity types.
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

    /// Alters the quotas of one entity atomically. A value of `None` deletes that quota.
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
        self.administer("altering quotas", &request, |response| {
            let mut entries = response.entries.iter();
            entries.try_for_each(|it| BrokerError::check(it.error_code, it.error_message.as_deref()))
        })
        .await
    }
}
