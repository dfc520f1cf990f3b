//! Features of the cluster, and the levels at which it uses them (KIP-584, KIP-778).

use std::collections::BTreeMap;

use wire::messages::api_versions::ApiVersionsRequest;
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::{CreateMode, Outcomes, checked};
use crate::client::{Client, Use};
use crate::error::{BrokerError, ClientError};

/// The supported and finalized features, as one node reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeaturesDescription {
    /// The minimum and maximum level that the node supports, by feature name.
    pub supported: BTreeMap<String, (i16, i16)>,
    /// The finalized level of each feature. An absent feature has level 0.
    pub finalized: BTreeMap<String, i16>,
    /// The metadata log offset at which these levels applied.
    pub epoch: Option<i64>,
}

/// The type of a feature update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeatureChange {
    /// Upgrade the level.
    Upgrade = 1,
    /// Downgrade the level only if no metadata is lost.
    SafeDowngrade = 2,
    /// Downgrade the level even if metadata is lost.
    UnsafeDowngrade = 3,
}

impl Client {
    /// Describes the features as the given broker reports them, or any node if `node` is `None`.
    pub async fn describe_features(&self, node: Option<i32>) -> Result<FeaturesDescription, ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: env!("CARGO_PKG_NAME").into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..ApiVersionsRequest::default()
        };
        self.retry("describing features", || async {
            let connection = match node {
                Some(id) => self.to_broker(id, Use::Calls).await?,
                None => self.to_any().await?,
            };
            let response = connection.call(&request, self.config().request_timeout).await?;
            checked("describing features", response.error_code)?;
            let supported = response.supported_features.into_iter();
            let finalized = response.finalized_features.into_iter();
            Ok(FeaturesDescription {
                supported: supported
                    .map(|feature| {
                        (
                            feature.name.to_string(),
                            (feature.min_version, feature.max_version),
                        )
                    })
                    .collect(),
                finalized: finalized
                    .map(|feature| (feature.name.to_string(), feature.max_version_level))
                    .collect(),
                epoch: Some(response.finalized_features_epoch).filter(|epoch| *epoch >= 0),
            })
        })
        .await
    }

    /// Updates feature levels atomically. With `ValidateOnly`, returns the same result without changing
    /// anything.
    pub async fn update_features(
        &self,
        levels: &BTreeMap<String, i16>,
        change: FeatureChange,
        mode: CreateMode,
    ) -> Result<Outcomes<()>, ClientError> {
        let update = |(name, level): (&String, &i16)| FeatureUpdateKey {
            feature: name.as_str().into(),
            max_version_level: *level,
            allow_downgrade: change != FeatureChange::Upgrade,
            upgrade_type: change as i8,
        };
        let request = UpdateFeaturesRequest {
            timeout_ms: self.timeout_ms(),
            feature_updates: levels.iter().map(update).collect(),
            validate_only: mode == CreateMode::ValidateOnly,
        };
        self.administer("updating features", &request, |response| {
            let whole = BrokerError::check(response.error_code, response.error_message.as_deref());
            if let Err(error) = &whole
                && error.code.is_retriable()
            {
                return Err(error.clone());
            }
            // From version 2 on there is one outcome for all (KIP-1022).
            let outcome = |name: &String| {
                let mut own = response.results.iter().filter(|result| *result.feature == **name);
                let own = own.next().map_or(Ok(()), |result| {
                    BrokerError::check(result.error_code, result.error_message.as_deref())
                });
                (name.clone(), whole.clone().and(own))
            };
            Ok(levels.keys().map(outcome).collect())
        })
        .await
    }
}
