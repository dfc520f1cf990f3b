//! `UpdateFeatures` (KIP-584): other levels of the cluster's features, all of them or none.
//!
//! - v1 (KIP-778): a kind of upgrade where v0 only allows a downgrade or not; it can be tried first.
//! - v2: no answer for each feature: all have the same.

use std::sync::Arc;

use controller::{FeatureUpdate, Mode, UpdateFeaturesError, UpgradeType, update_features};
use metadata::image::KRAFT_VERSION;
use model::ErrorCode;
use model::acl::Operation;
use quorum::Change;
use tokio::sync::oneshot;
use wire::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest as Request,
    UpdateFeaturesResponse as Response,
};

use super::outcome;
use crate::controller::{Ack, ControllerError};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;
use crate::handlers::quorum::voters::{self, Refused};
use crate::handlers::topics::deadline_ms;

/// The handler.
pub struct UpdateFeatures;

impl Handler for UpdateFeatures {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            error_message: Some(CLUSTER_REFUSED.into()),
            ..Response::default()
        })
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let updates: Vec<FeatureUpdate> = request
            .feature_updates
            .iter()
            .map(|key| update(version, key))
            .collect();
        let mode = if request.validate_only {
            Mode::ValidateOnly
        } else {
            Mode::Commit
        };
        let deadline_ms = deadline_ms(request.timeout_ms);
        let kraft = updates.iter().rfind(|update| &*update.feature == KRAFT_VERSION);
        if kraft.is_some_and(|kraft| kraft.level > node.controller.kraft_version()) {
            let node = node.clone();
            let raised = async move {
                let outcome = with_quorum(&node, deadline_ms, updates, mode).await;
                Reply::Now(response(version, &request, outcome))
            };
            return Reply::of_future(raised, Keeps::Request);
        }
        let decided = submit(node, deadline_ms, updates, mode);
        Reply::after(decided, Keeps::Request, move |reply| {
            Reply::Now(response(
                version,
                &request,
                outcome(reply, UpdateFeaturesError::code),
            ))
        })
    }
}

type Decided = Result<Result<(), UpdateFeaturesError>, ControllerError>;

fn submit(
    node: &Node,
    deadline_ms: Option<i64>,
    updates: Vec<FeatureUpdate>,
    mode: Mode,
) -> oneshot::Receiver<Decided> {
    let (sender, receiver) = oneshot::channel();
    let kraft_version = node.controller.kraft_version();
    node.controller.submit(
        deadline_ms,
        move |context, _| update_features(context, &updates, kraft_version, mode),
        // A connection that is gone waits for nothing.
        move |reply| drop(sender.send(reply)),
    );
    receiver
}

/// The level of `kraft.version` stands in records of the quorum: they are written once everything else is known to be in
/// order, and before that is written.
async fn with_quorum(
    node: &Node,
    deadline_ms: Option<i64>,
    updates: Vec<FeatureUpdate>,
    mode: Mode,
) -> Result<(), Refused> {
    let tried = submit(node, deadline_ms, updates.clone(), Mode::ValidateOnly).await;
    outcome(
        tried.unwrap_or(Err(ControllerError::Stopped)),
        UpdateFeaturesError::code,
    )?;
    if matches!(mode, Mode::ValidateOnly) {
        return voters::check(node, Change::Upgrade).await.map_err(of_features);
    }
    let raised = voters::change(node, Change::Upgrade, Ack::Committed, voters::patience(node)).await;
    raised.map_err(of_features)?;
    let decided = submit(node, None, updates, Mode::Commit).await;
    outcome(
        decided.unwrap_or(Err(ControllerError::Stopped)),
        UpdateFeaturesError::code,
    )
}

/// A refusal of the quorum, with the codes of this API.
fn of_features((error, message): Refused) -> Refused {
    let error = match error {
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotController,
        ErrorCode::InvalidRequest => ErrorCode::InvalidUpdateVersion,
        other => other,
    };
    (error, format!("{KRAFT_VERSION}: {message}"))
}

fn response(version: i16, request: &Request, outcome: Result<(), Refused>) -> Response {
    match outcome {
        Ok(()) => Response {
            error_message: None,
            results: if version < 2 {
                fine(&request.feature_updates)
            } else {
                Vec::new()
            },
            ..Response::default()
        },
        Err((error, message)) => {
            let message = format!(
                "The update failed for all features since the following feature had an error: {message}"
            );
            Response {
                error_code: error.code(),
                error_message: Some(message.into()),
                ..Response::default()
            }
        }
    }
}

fn update(version: i16, key: &FeatureUpdateKey) -> FeatureUpdate {
    let upgrade_type = match (version, key.allow_downgrade, key.upgrade_type) {
        (0, false, _) | (1.., _, 1) => UpgradeType::Upgrade,
        (0, true, _) | (1.., _, 2) => UpgradeType::SafeDowngrade,
        (1.., _, 3) => UpgradeType::UnsafeDowngrade,
        _ => UpgradeType::Unknown,
    };
    FeatureUpdate {
        feature: Arc::from(&*key.feature),
        level: key.max_version_level,
        upgrade_type,
    }
}

fn fine(updates: &[FeatureUpdateKey]) -> Vec<UpdatableFeatureResult> {
    updates
        .iter()
        .map(|key| UpdatableFeatureResult {
            feature: key.feature.clone(),
            error_code: ErrorCode::None.code(),
            error_message: None,
        })
        .collect()
}
