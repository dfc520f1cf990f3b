//! What AlterConfigs and IncrementalAlterConfigs have in common.
//!
//! The broker that is asked has the first word: whether a setting of its own can hold there, and what it logs, which is
//! nobody else's. All else is decided by the active controller, which gets the rest of the request. Each resource
//! succeeds or fails by itself. No value is ever taken for the name of another: `${file:..}` is a text like any other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::dispatch::Proof;
use broker_config::{ListenerUse, PER_IP_LIMITS, check_dynamic_key, check_per_ip_limits, replaces};
use broker_runtime::log_levels::{self, LevelError};
use controller::{AlterConfigs, Amendment, ConfigChange, ConfigOperation, Mode, alter_configs};
use metadata::Image;
use metadata::image::ConfigKind;
use model::acl::Operation;
use model::config::Reach;
use model::{ErrorCode, Uuid};
use tokio::time::timeout;
use wire::Request;
use wire::messages::alter_configs::AlterConfigsResourceResponse as Answered;

use super::{BROKER_LOGGER, authorize, wrong};
use crate::dispatch::{Handler, Keeps, Node, Reply, RequestContext};
use crate::handlers::Refusal;
use crate::handlers::deciding::{mode, submit};
use crate::telemetry::check_patterns;

/// The subscriptions whose patterns are compiled for one request.
const COMPILED_MAX: usize = 256;
const CORDONED: &str = "cordoned.log.dirs";
/// For how long who has cordoned directories waits until the controller knows.
const CORDONS: Duration = Duration::from_secs(5);

/// What one of the two APIs says of its messages.
pub(super) trait Altering: Handler {
    /// What is asked for, a resource after the other.
    fn changes(request: &Self::Request) -> Vec<AlterConfigs>;

    fn validates_only(request: &Self::Request) -> bool;

    /// Leaves out the resources that are marked as done.
    fn leave_out(request: &mut Self::Request, done: &[bool]);

    /// Answers for each resource.
    fn response(results: Vec<Answered>) -> ResponseOf<Self>;

    /// The answers in a response.
    fn results(response: ResponseOf<Self>) -> Vec<Answered>;
}

type ResponseOf<A> = <<A as Handler>::Request as Request>::Response;

/// What became of one resource.
fn answer_for(change: &AlterConfigs, result: Result<(), Refusal>) -> Answered {
    let Refusal { code, message } = result.err().unwrap_or(ErrorCode::None.into());
    Answered {
        resource_type: change.kind.0,
        resource_name: (&*change.name).into(),
        error_code: code.code(),
        error_message: message.filter(|_| code != ErrorCode::ClusterAuthorizationFailed),
    }
}

/// Answers a request of either API.
pub(super) fn alter<A: Altering>(
    node: &Arc<Node>,
    context: &RequestContext,
    mut request: A::Request,
) -> Reply<ResponseOf<A>> {
    let changes = A::changes(&request);
    let mode = mode(A::validates_only(&request));
    let mut results = part_of_node(node, context, &changes, mode);
    if results.iter().all(Option::is_some) {
        return Reply::Now(A::response(results.into_iter().flatten().collect()));
    }
    if context.listener().used_by == ListenerUse::Controller {
        return decide::<A>(node, changes, results, mode);
    }
    let done: Vec<bool> = results.iter().map(Option::is_some).collect();
    A::leave_out(&mut request, &done);
    let (node, context) = (node.clone(), context.clone());
    let answer = async move {
        let answered = node.cluster.forward_rest(&context, request).await;
        // Who makes a topic next finds it placed by what was cordoned.
        let is_late = mode == Mode::Commit && changes.iter().any(may_cordon) && !cordons_known(&node).await;
        let mut by_resource = BTreeMap::new();
        let lost = match answered {
            Ok(response) => {
                for result in A::results(response) {
                    by_resource.insert((result.resource_type, result.resource_name.clone()), result);
                }
                Refusal::fixed(
                    ErrorCode::UnknownServerError,
                    "the controller returned no result for this resource",
                )
            }
            Err(error) => Refusal::new(ErrorCode::RequestTimedOut, error),
        };
        for (change, result) in changes.iter().zip(&mut results) {
            let result = result.get_or_insert_with(|| {
                let known = by_resource.remove(&(change.kind.0, (&*change.name).into()));
                known.unwrap_or_else(|| answer_for(change, Err(lost.clone())))
            });
            if is_late {
                tell_of_late_cordons(change, result);
            }
        }
        Reply::Now(A::response(results.into_iter().flatten().collect()))
    };
    Reply::of_future(answer, Keeps::Request)
}

/// Whether a change may set cordons, or lift them.
fn may_cordon(change: &AlterConfigs) -> bool {
    change.kind == ConfigKind::BROKER
        && match &change.change {
            ConfigChange::Replace(_) => true,
            ConfigChange::Amend(amendments) => amendments.iter().any(|it| &*it.name == CORDONED),
        }
}

/// A cordon that is answered as done holds: one that the controller does not go by yet is not answered so.
fn tell_of_late_cordons(change: &AlterConfigs, result: &mut Answered) {
    if result.error_code == 0 && may_cordon(change) {
        let why = "The configuration was updated, but the controller has not applied cordoned.log.dirs to replica \
             placement yet; retry the request.";
        *result = answer_for(change, Err(Refusal::fixed(ErrorCode::RequestTimedOut, why)));
    }
}

/// Has this node decide, as the active controller.
fn decide<A: Altering>(
    node: &Arc<Node>,
    changes: Vec<AlterConfigs>,
    mut results: Vec<Option<Answered>>,
    mode: Mode,
) -> Reply<ResponseOf<A>> {
    let left = changes
        .iter()
        .zip(&results)
        .filter(|(_, result)| result.is_none());
    let left: Vec<AlterConfigs> = left.map(|(change, _)| change.clone()).collect();
    let decided = submit(node, None, move |context, _| alter_configs(context, &left, mode));
    Reply::after(decided, Keeps::Request, move |reply| {
        let mut decided = reply.map(Vec::into_iter);
        for (change, result) in changes.iter().zip(&mut results) {
            result.get_or_insert_with(|| {
                let outcome = match &mut decided {
                    Ok(decided) => decided.next().unwrap_or(Ok(())).map_err(Refusal::from),
                    Err(error) => Err(Refusal::from(*error)),
                };
                if outcome.is_ok() && mode == Mode::Commit {
                    log(change);
                }
                answer_for(change, outcome)
            });
        }
        Reply::Now(A::response(results.into_iter().flatten().collect()))
    })
}

/// Names what was set, and never to what: it may be a secret.
fn log(change: &AlterConfigs) {
    let what = match change.kind {
        ConfigKind::TOPIC => "topic",
        ConfigKind::BROKER if change.name.is_empty() => "all brokers",
        ConfigKind::BROKER => "broker",
        ConfigKind::GROUP => "group",
        ConfigKind::TIER | ConfigKind::PURGE => "remote storage",
        _ => "client metrics",
    };
    let names: Vec<&str> = match &change.change {
        ConfigChange::Replace(all) => all.iter().map(|(name, _)| &**name).collect(),
        ConfigChange::Amend(amendments) => amendments.iter().map(|it| &*it.name).collect(),
    };
    tracing::info!(
        "configuration of {what} {:.1024} updated: {:.4096}",
        change.name,
        names.join(", ")
    );
}

/// What this node has to say of each resource: that it is refused, or done where no controller is needed.
fn part_of_node(
    node: &Node,
    context: &RequestContext,
    changes: &[AlterConfigs],
    mode: Mode,
) -> Vec<Option<Answered>> {
    let mut named = BTreeMap::<(ConfigKind, &str), usize>::new();
    for change in changes {
        *named.entry((change.kind, &change.name)).or_default() += 1;
    }
    let of_client = context.listener().used_by == ListenerUse::Broker;
    let is_of_node =
        !of_client && (context.connection.proof == Proof::ThisNode || !context.connection.is_passed_on());
    let rights = node.rights(context);
    let mut compiled = 0;
    let mut part = |change: &AlterConfigs| {
        let operation = match (change.kind, &change.change) {
            // What a controller logs is for nodes to say, as in Apache Kafka.
            (BROKER_LOGGER, ConfigChange::Amend(_)) if !of_client => Operation::ClusterAction,
            (ConfigKind::TIER | ConfigKind::PURGE, _) if !is_of_node => {
                return Err(wrong(format!("Unknown resource type {}", change.kind.0)));
            }
            (ConfigKind::TIER | ConfigKind::PURGE, _) => Operation::ClusterAction,
            _ => Operation::AlterConfigs,
        };
        authorize(&rights, operation, change.kind, &change.name)?;
        if named.get(&(change.kind, &*change.name)) != Some(&1) {
            return Err(wrong("Each resource must appear at most once."));
        }
        match (change.kind, &change.change) {
            (BROKER_LOGGER, ConfigChange::Amend(amendments)) => {
                change.check_request()?;
                set_levels(node, change, amendments, mode).map(|()| true)
            }
            // Whoever asks a controller asks for any broker.
            (ConfigKind::BROKER, _) if of_client => check_broker(node, change).map(|()| false),
            (ConfigKind::BROKER, _) if !context.connection.is_passed_on() => {
                check_cordons(node, change).map(|()| false)
            }
            (ConfigKind::CLIENT_METRICS, _) => check_subscription(change, &mut compiled).map(|()| false),
            _ => Ok(false),
        }
    };
    let answered = |change| match part(change) {
        Ok(false) => None,
        Ok(true) => Some(answer_for(change, Ok(()))),
        Err(refused) => Some(answer_for(change, Err(refused))),
    };
    changes.iter().map(answered).collect()
}

/// Settings of one broker go to that broker, which alone knows whether they can hold there.
fn check_broker(node: &Node, change: &AlterConfigs) -> Result<(), Refusal> {
    let own = node.config.node_id.0;
    let reach = match &*change.name {
        "" => Reach::All,
        name if node_id(name)? == own => Reach::One,
        // A broker that is dead can be drained too.
        _ if is_only_of_draining(change) => return Ok(()),
        name => {
            let why = format!("Unexpected broker id, expected {own}, but received {name}");
            return Err(wrong(why));
        }
    };
    let (image, mut wanted) = (node.metadata.image(), wanted(change));
    let exchanged = exchanged(&image, change, &wanted);
    check_one_source(&image, change, &wanted, &exchanged)?;
    wanted.extend(exchanged.into_iter().map(|name| (name, "")));
    check_connection_limits(node, &image, change, &wanted)?;
    let then = node.running.check(&image, &wanted, reach).map_err(wrong)?;
    for (name, _) in &wanted {
        check_dynamic_key(name, &then.listeners).map_err(|mistake| wrong(mistake.told()))?;
    }
    // Also where a value stays the same: its file may not have.
    if wanted.iter().any(|(name, _)| {
        name.contains("ssl.") || matches!(*name, "listeners" | "listener.security.protocol.map")
    }) {
        node.secured.check(&then).map_err(wrong)?;
    }
    Ok(())
}

/// Refuses a change after which no address could connect.
fn check_connection_limits(
    node: &Node,
    image: &Image,
    change: &AlterConfigs,
    wanted: &[(&str, &str)],
) -> Result<(), Refusal> {
    let new = |key: &str| {
        wanted
            .iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| *value)
    };
    let is_changed = |key: &str| new(key).is_some() || is_deleted(change, wanted, key);
    if !PER_IP_LIMITS.into_iter().any(is_changed) {
        return Ok(());
    }
    let own = node.config.node_id.0.to_string();
    let values = PER_IP_LIMITS.map(|key| {
        let dynamic =
            [&*own, ""]
                .into_iter()
                .find_map(|broker| match *broker == *change.name && is_changed(key) {
                    true => new(key),
                    false => image
                        .configs
                        .of(ConfigKind::BROKER, broker)
                        .get(key)
                        .map(|it| &**it),
                });
        dynamic.or(node.config.properties.get(key).map(String::as_str))
    });
    check_per_ip_limits(values).map_err(|mistake| wrong(mistake.told()))
}

fn is_deleted(change: &AlterConfigs, wanted: &[(&str, &str)], name: &str) -> bool {
    match &change.change {
        ConfigChange::Replace(_) => wanted.iter().all(|(kept, _)| *kept != name),
        ConfigChange::Amend(amendments) => amendments
            .iter()
            .any(|it| *it.name == *name && matches!(it.operation, ConfigOperation::Delete)),
    }
}

/// The stores that a change deletes while it sets them under another key, so that the two do not conflict.
fn exchanged<'a>(image: &'a Image, change: &AlterConfigs, wanted: &[(&str, &str)]) -> Vec<&'a str> {
    let stored = image.configs.of(ConfigKind::BROKER, &change.name).keys();
    stored
        .map(|name| &**name)
        .filter(|name| {
            is_deleted(change, wanted, name) && wanted.iter().any(|(other, _)| replaces(other, name))
        })
        .collect()
}

/// Refuses a change that would leave a store set under two keys.
fn check_one_source(
    image: &Image,
    change: &AlterConfigs,
    wanted: &[(&str, &str)],
    exchanged: &[&str],
) -> Result<(), Refusal> {
    let stored = image.configs.of(ConfigKind::BROKER, &change.name).iter();
    let kept = stored
        .map(|(name, value)| (&**name, &**value))
        .filter(|(name, _)| !exchanged.contains(name) && wanted.iter().all(|(other, _)| other != name));
    let is_set = |(_, value): &(&str, &str)| !value.trim().is_empty();
    let all: Vec<_> = wanted.iter().copied().chain(kept).filter(is_set).collect();
    for (name, _) in wanted.iter().copied().filter(is_set) {
        if let Some((other, _)) = all.iter().find(|(other, _)| replaces(name, other)) {
            return Err(wrong(format!(
                "{name} conflicts with {other}, which is also set; delete one of them"
            )));
        }
    }
    Ok(())
}

fn node_id(name: &str) -> Result<i32, Refusal> {
    name.parse()
        .map_err(|_| wrong(format!("Node id must be an integer, but it is: {name}")))
}

fn is_only_of_draining(change: &AlterConfigs) -> bool {
    let is_drain = |amendment: &Amendment| &*amendment.name == model::config::BROKER_DRAIN;
    matches!(&change.change, ConfigChange::Amend(all) if !all.is_empty() && all.iter().all(is_drain))
}

/// A controller knows no paths: whoever asks it directly may lift cordons, of a broker that is down too, and set none (KIP-1066).
fn check_cordons(node: &Node, change: &AlterConfigs) -> Result<(), Refusal> {
    let Some((_, text)) = wanted(change).into_iter().find(|(name, _)| *name == CORDONED) else {
        return Ok(());
    };
    let image = node.metadata.image();
    let now = image.configs.of(ConfigKind::BROKER, &change.name).get(CORDONED);
    let is_cordoned = |dir: &str| now.is_some_and(|now| now.split(',').any(|it| it.trim() == dir));
    if text
        .split(',')
        .map(str::trim)
        .all(|dir| dir.is_empty() || is_cordoned(dir))
    {
        return Ok(());
    }
    let why = "A controller can only remove directories from cordoned.log.dirs; send the request to the broker to \
         add one.";
    Err(Refusal::fixed(ErrorCode::InvalidConfig, why))
}

/// The controller's decisions know no regular expressions.
fn check_subscription(change: &AlterConfigs, compiled: &mut usize) -> Result<(), Refusal> {
    // A key that is named twice is refused anyway.
    let selectors = wanted(change).into_iter().find(|(name, _)| *name == "match");
    let Some((_, text)) = selectors else { return Ok(()) };
    *compiled += 1;
    if *compiled > COMPILED_MAX {
        let why = format!("A request can set match for at most {COMPILED_MAX} subscriptions.");
        return Err(Refusal::new(ErrorCode::PolicyViolation, why));
    }
    check_patterns(text).map_err(|why| Refusal::new(ErrorCode::InvalidConfig, why))
}

/// The values that a change sets or adds, by name.
fn wanted(change: &AlterConfigs) -> Vec<(&str, &str)> {
    match &change.change {
        ConfigChange::Replace(all) => {
            let given = all.iter();
            given
                .filter_map(|(name, value)| Some((&**name, value.as_deref()?)))
                .collect()
        }
        ConfigChange::Amend(amendments) => {
            let adds =
                |it: &&Amendment| matches!(it.operation, ConfigOperation::Set | ConfigOperation::Append);
            let given = amendments.iter().filter(adds);
            given
                .filter_map(|it| Some((&*it.name, it.value.as_deref()?)))
                .collect()
        }
    }
}

/// What this process logs changes all or nothing.
fn set_levels(
    node: &Node,
    change: &AlterConfigs,
    amendments: &[Amendment],
    mode: Mode,
) -> Result<(), Refusal> {
    let own = node.config.node_id.0;
    if node_id(&change.name)? != own {
        let text = format!("Unexpected node id. Expected {own}, but received {}", change.name);
        return Err(wrong(text));
    }
    let mut levels = Vec::new();
    for amendment in amendments {
        let level = match amendment.operation {
            ConfigOperation::Set => amendment.value.as_deref(),
            ConfigOperation::Delete => None,
            ConfigOperation::Append | ConfigOperation::Subtract => {
                let operation = format!("{:?}", amendment.operation).to_uppercase();
                return Err(wrong(format!(
                    "{operation} operation is not allowed for the BROKER_LOGGER resource"
                )));
            }
            ConfigOperation::Unknown(code) => return Err(wrong(format!("Unknown operations type {code}"))),
        };
        log_levels::check(&amendment.name, level).map_err(|error| match error {
            LevelError::Root => wrong(error),
            _ => Refusal::new(ErrorCode::InvalidConfig, error),
        })?;
        levels.push((&amendment.name, level));
    }
    if mode == Mode::Commit {
        levels
            .into_iter()
            .for_each(|(part, level)| log_levels::set(part, level));
    }
    Ok(())
}

/// Waits until the controller places replicas by the cordons that hold here, but not for long; whether it does.
async fn cordons_known(node: &Node) -> bool {
    let is_known = |image: &Image| {
        let registered = image.cluster.broker(node.config.node_id);
        let cordoned = node.replicas().cordoned_dirs();
        registered
            .filter(|_| image.features.has_cordons())
            .is_none_or(|broker| {
                let agrees = |dir: &Uuid| broker.cordoned_log_dirs.contains(dir) == cordoned.contains(dir);
                broker.log_dirs.iter().all(agrees)
            })
    };
    timeout(CORDONS, node.metadata.wait_for(is_known)).await.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cordon_that_the_controller_does_not_know_in_time_is_not_answered_as_done() {
        let told = |key: &str, result: Result<(), Refusal>| {
            let change = AlterConfigs {
                kind: ConfigKind::BROKER,
                name: "1".into(),
                change: ConfigChange::Amend(vec![Amendment {
                    name: key.into(),
                    operation: ConfigOperation::Set,
                    value: Some("*".into()),
                }]),
            };
            let mut answered = answer_for(&change, result);
            tell_of_late_cordons(&change, &mut answered);
            answered.error_code
        };
        assert_eq!(told(CORDONED, Ok(())), ErrorCode::RequestTimedOut.code());
        assert_eq!(told(CORDONED, Err(wrong("no"))), ErrorCode::InvalidRequest.code());
        assert_eq!(told("log.retention.ms", Ok(())), 0);
    }
}
