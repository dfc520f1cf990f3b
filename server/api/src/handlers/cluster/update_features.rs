//! `UpdateFeatures` (KIP-584): other levels of the cluster's features, all of them or none.
//!
//! - v1 (KIP-778): a kind of upgrade where v0 only allows a downgrade or not; it can be tried first.
//! - v2: no answer for each feature: all have the same.

use std::sync::Arc;

use broker_cluster::controller::Ack;
use broker_cluster::metadata::ControllerError;
use controller::{
    Decision, FeatureUpdate, Mode, UpdateFeaturesError, UpgradeType, check_voters_registered, update_features,
};
use metadata::image::KRAFT_VERSION;
use model::ErrorCode;
use model::acl::Operation;
use quorum::Change;
use wire::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest as Request,
    UpdateFeaturesResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::{Decided, deadline_ms, mode, outcome, submit};
use crate::handlers::quorum::voters;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct UpdateFeatures;

impl Handler for UpdateFeatures {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let updates: Vec<FeatureUpdate> = request
            .feature_updates
            .iter()
            .map(|key| update(version, key))
            .collect();
        let mode = mode(request.validate_only);
        let deadline_ms = deadline_ms(request.timeout_ms);
        let kraft = updates.iter().rfind(|update| &*update.feature == KRAFT_VERSION);
        // Tools ask for all levels of a release together. On ZooKeeper this one means nothing, and must not hold up the rest.
        let kraft = kraft.filter(|_| updates.len() == 1 || node.config.quorum.zookeeper.is_none());
        if kraft.is_some_and(|kraft| kraft.level > node.controller.kraft_version()) {
            let node = node.clone();
            let raised = async move {
                let outcome = with_quorum(&node, deadline_ms, updates, mode).await;
                Reply::Now(response(version, &request, outcome))
            };
            return Reply::of_future(raised, Keeps::Request);
        }
        let decided = decide(node, deadline_ms, updates, mode);
        Reply::after(decided, Keeps::Request, move |reply| {
            Reply::Now(response(version, &request, outcome(reply)))
        })
    }
}

fn decide(
    node: &Node,
    deadline_ms: Option<i64>,
    updates: Vec<FeatureUpdate>,
    mode: Mode,
) -> Decided<Result<(), UpdateFeaturesError>> {
    let kraft_version = node.controller.kraft_version();
    let mut others = node.controller.voters();
    // ZooKeeper's ensemble is a voter with a negative id.
    others.retain(|id| id.0 >= 0 && *id != node.config.node_id);
    submit(
        node,
        deadline_ms,
        move |context, _| match check_voters_registered(context, &updates, &others) {
            Ok(()) => update_features(context, &updates, kraft_version, mode),
            Err(error) => Decision {
                records: Vec::new(),
                reply: Err(error),
            },
        },
    )
}

/// The level of `kraft.version` stands in records of the quorum: they are written once everything else is known to be in
/// order, and before that is written.
async fn with_quorum(
    node: &Node,
    deadline_ms: Option<i64>,
    updates: Vec<FeatureUpdate>,
    mode: Mode,
) -> Result<(), Refusal> {
    let tried = decide(node, deadline_ms, updates.clone(), Mode::ValidateOnly).await;
    outcome(tried.unwrap_or(Err(ControllerError::Stopped)))?;
    if matches!(mode, Mode::ValidateOnly) {
        return voters::check(node, Change::Upgrade).await.map_err(of_features);
    }
    let raised = voters::change(node, Change::Upgrade, Ack::Committed, voters::patience(node)).await;
    raised.map_err(of_features)?;
    let decided = decide(node, None, updates, Mode::Commit).await;
    outcome(decided.unwrap_or(Err(ControllerError::Stopped)))
}

/// A refusal of the quorum, with the codes of this API.
fn of_features(why: Refusal) -> Refusal {
    let code = match why.code {
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotController,
        ErrorCode::InvalidRequest => ErrorCode::InvalidUpdateVersion,
        other => other,
    };
    Refusal::new(
        code,
        format!("{KRAFT_VERSION}: {}", why.message.unwrap_or_default()),
    )
}

fn response(version: i16, request: &Request, outcome: Result<(), Refusal>) -> Response {
    if let Err(why) = outcome {
        let words = "The update failed for all features since the following feature had an error";
        let message = format!("{words}: {}", why.message.unwrap_or_default());
        return Response::refused(Refusal::new(why.code, message));
    }
    let told = request.feature_updates.iter().filter(|_| version < 2);
    let results = told.map(|key| UpdatableFeatureResult {
        feature: key.feature.clone(),
        error_code: ErrorCode::None.code(),
        error_message: None,
    });
    Response {
        error_message: None,
        results: results.collect(),
        ..Response::default()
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
