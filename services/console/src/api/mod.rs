//! The API behind the pages: views of the cluster, each asked for in the name of who looks, and changes with their plans.
//!
//! `console/src/api/routes.ts` has the same routes with their types.

mod change;
mod history;
mod operations;
mod schemas;

use std::sync::Arc;
use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::rejection::QueryRejection;
use axum::extract::{FromRequest, FromRequestParts as _, Query, Request, State};
use axum::http::StatusCode;
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use client::{ClientError, ErrorCode};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use registry::Registry;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use views::groups::ages::Ages;
use views::groups::ages::PAGE_TIMEOUT;
use views::{Basis, Change, Names, Owner, Plan};
use web::{Costly, Permit, Refusal, User};

use crate::Settings;
use crate::bounds::{JSON_WEIGHT, Queues, count_answer};
use change::PlannedChange;
use history::{Histories, Kind};

/// For how long an answer is waited for.
const PATIENCE: Duration = Duration::from_secs(40);
/// The most topics or groups that figures are told of at once.
const FIGURES_MAX: usize = 200;
/// Views that are gathered at once, in all and for one user: each may hold all of a large cluster's metadata.
const AT_ONCE: usize = 24;
const OF_ONE: usize = 8;

struct Api {
    settings: Settings,
    registry: Registry,
    histories: Histories,
    ages: Ages,
    looks: Semaphore,
    queues: Queues,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

type Shared = State<Arc<Api>>;
type Name = Result<Query<Named>, QueryRejection>;
type Answer = Result<Response, Refusal>;

pub(crate) fn router(settings: Settings, registry: Registry) -> Router {
    let api = Api {
        settings,
        registry,
        histories: Histories::default(),
        ages: Ages::default(),
        looks: Semaphore::new(AT_ONCE),
        queues: Queues::of(OF_ONE),
    };
    Router::new()
        .route("/api/overview", get(overview))
        .route("/api/cluster", get(cluster))
        .route("/api/node", get(node))
        .route("/api/permissions", get(operations::permissions))
        .route("/api/activity", get(operations::activity))
        .route("/api/broker", get(operations::broker))
        .route("/api/placement", get(operations::placement))
        .route("/api/flows", get(operations::flows))
        .route("/api/topics", get(topics))
        .route("/api/topics/figures", post(topic_figures))
        .route("/api/topics/uses", post(topic_uses))
        .route("/api/topic", get(topic))
        .route("/api/topic/readers", get(readers))
        .route("/api/topic/history", get(topic_history))
        .route("/api/groups", get(groups))
        .route("/api/groups/figures", post(group_figures))
        .route("/api/group", get(group))
        .route("/api/group/history", get(group_history))
        .route("/api/transactions", get(transactions))
        .route("/api/settings", get(settings_of))
        .route("/api/users", get(users))
        .route("/api/acls", get(acls))
        .route("/api/quotas", get(quotas))
        .route("/api/plan", post(plan))
        .route("/api/registry/{*path}", get(schemas::look).post(schemas::look))
        .route_layer(from_fn(count_answer))
        .route("/api/apply", post(apply))
        .with_state(Arc::new(api))
}

fn late() -> Refusal {
    Refusal::new(
        StatusCode::GATEWAY_TIMEOUT,
        "request to the cluster timed out; retry",
    )
}

impl Api {
    /// Gathers a view when it is its turn.
    async fn look<T>(
        &self,
        user: &User,
        gathering: BoxFuture<'_, Result<T, ClientError>>,
    ) -> Result<T, Refusal> {
        let in_turn = async {
            let _own = self.queues.turn(user.name()).await;
            let _turn = self.looks.acquire().await;
            gathering.await
        };
        Ok(timeout(PATIENCE, in_turn).await.map_err(|_| late())??)
    }
}

fn shown(view: impl Serialize) -> Answer {
    Ok(Json(view).into_response())
}

fn asked<T>(query: Result<Query<T>, QueryRejection>) -> Result<T, Refusal> {
    Ok(query
        .map_err(|wrong| Refusal::bad_request(wrong.body_text().to_lowercase()))?
        .0)
}

/// The JSON of a request, which is weighed before it is parsed and counts among what its user holds.
struct Sent<T>(T, Permit);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Sent<T> {
    type Rejection = Refusal;

    async fn from_request(request: Request, _: &S) -> Result<Sent<T>, Refusal> {
        let (json, permit) = weighed(request).await?;
        Ok(Sent(web::json::parse("the request", &json)?, permit))
    }
}

async fn weighed(request: Request) -> Result<(String, Permit), Refusal> {
    let (mut parts, body) = request.into_parts();
    let user = User::from_request_parts(&mut parts, &()).await?;
    let bytes = to_bytes(body, web::BODY_MAX).await;
    let bytes = bytes.map_err(|_| Refusal::bad_request("incomplete request body"))?;
    web::json::check_content_type(&parts.headers)?;
    let json = web::json::decode(&bytes)?.into_owned();
    let weight = ::schemas::dynamic::json_weight(json.as_bytes());
    if weight > JSON_WEIGHT {
        let message = "the request has too many fields; split it into smaller requests";
        return Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, message));
    }
    Ok((json, user.hold(weight)?))
}

fn names(Names { names }: &Names) -> Result<Vec<String>, Refusal> {
    if names.len() > FIGURES_MAX {
        return Err(Refusal::bad_request(format!(
            "the request exceeds the limit of {FIGURES_MAX} names"
        )));
    }
    let mut names = names.clone();
    names.sort();
    names.dedup();
    Ok(names)
}

async fn overview(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::cluster::overview(user.client()).boxed())
            .await?,
    )
}

async fn cluster(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::cluster::page(user.client()).boxed())
            .await?,
    )
}

/// The report does not come through the cluster's ACLs, so they are asked.
async fn node(State(api): Shared, user: User) -> Answer {
    let allowed = api
        .look(&user, user.client().cluster_operations().boxed())
        .await?;
    if !allowed.iter().any(|it| it.name() == "DESCRIBE") {
        return Err(Refusal::forbidden(
            "viewing node metrics requires Describe on the cluster",
        ));
    }
    match api.settings.node.clone() {
        Some(report) => shown(web::aside(move || report()).await?),
        None => shown(()),
    }
}

async fn topics(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::topics::names(user.client()).boxed())
            .await?,
    )
}

async fn topic_figures(State(api): Shared, user: User, sent: Sent<Names>) -> Answer {
    let names = names(&sent.0)?;
    let mut rows = api
        .look(&user, views::topics::rows(user.client(), &names).boxed())
        .await?;
    for row in &mut rows {
        row.rate = row
            .written
            .and_then(|it| api.histories.note(&user, Kind::Topic, &row.topic, it));
    }
    shown(rows)
}

async fn topic_uses(State(api): Shared, user: User, sent: Sent<Names>) -> Answer {
    let names = names(&sent.0)?;
    shown(
        api.look(&user, views::groups::uses(user.client(), &names).boxed())
            .await?,
    )
}

async fn topic(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    let mut page = api
        .look(&user, views::topics::page(user.client(), &name).boxed())
        .await?;
    let written: Option<i64> = page.topic.partitions.iter().map(|it| it.end).sum();
    page.rate = written.and_then(|it| api.histories.note(&user, Kind::Topic, &name, it));
    shown(page)
}

async fn readers(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    shown(
        api.look(&user, views::groups::readers(user.client(), &name).boxed())
            .await?,
    )
}

async fn topic_history(State(api): Shared, user: User, name: Name) -> Answer {
    history(&api, &user, Kind::Topic, asked(name)?.name).await
}

async fn group_history(State(api): Shared, user: User, name: Name) -> Answer {
    history(&api, &user, Kind::Group, asked(name)?.name).await
}

/// Empty where the cluster tells the user nothing now: rights may have gone since.
async fn history(api: &Api, user: &User, kind: Kind, name: String) -> Answer {
    let names = [name];
    match api
        .look(user, kind.measure(user.client(), &names).boxed())
        .await?
        .remove(&names[0])
    {
        Some(now) => {
            api.histories.note(user, kind, &names[0], now);
            shown(api.histories.of(user, kind, &names[0]))
        }
        None => shown(views::History::default()),
    }
}

async fn groups(State(api): Shared, user: User) -> Answer {
    let groups = api
        .look(&user, user.client().list_groups(&[], &[]).boxed())
        .await?;
    shown(Vec::from_iter(groups.iter().map(views::groups::row)))
}

async fn group_figures(State(api): Shared, user: User, sent: Sent<Names>) -> Answer {
    let names = names(&sent.0)?;
    let gathering = async {
        let mut rows = views::groups::figures(user.client(), &names).await?;
        api.ages.add_to_rows(user.client(), &mut rows, PAGE_TIMEOUT).await;
        let existing = Vec::from_iter(rows.iter().map(|row| row.group.clone()));
        let mut denied = views::groups::denied(user.client(), &existing).await;
        rows.iter_mut()
            .for_each(|row| row.denied = denied.remove(&row.group).unwrap_or_default());
        Ok(rows)
    };
    let mut rows = api.look(&user, gathering.boxed()).await?;
    for row in &mut rows {
        row.lag_trend = row
            .lag
            .filter(|_| !row.lag_is_partial)
            .and_then(|lag| api.histories.note(&user, Kind::Group, &row.group, lag));
    }
    shown(rows)
}

async fn group(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    let gathering = async {
        let (_, mut group) = views::groups::describe(user.client(), &name).await?;
        api.ages
            .add_to_group(user.client(), &mut group, PAGE_TIMEOUT)
            .await;
        group.denied = views::groups::denied(user.client(), std::slice::from_ref(&name))
            .await
            .remove(&name)
            .unwrap_or_default();
        Ok(group)
    };
    let mut group = api.look(&user, gathering.boxed()).await?;
    group.lag_trend = group
        .lag
        .filter(|_| !group.lag_is_partial)
        .and_then(|lag| api.histories.note(&user, Kind::Group, &name, lag));
    shown(group)
}

async fn transactions(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::transactions::page(user.client()).map(Ok).boxed())
            .await?,
    )
}

async fn settings_of(State(api): Shared, user: User, owner: Result<Query<Owner>, QueryRejection>) -> Answer {
    let owner = asked(owner)?;
    shown(
        api.look(&user, views::settings::all(user.client(), &owner).boxed())
            .await?,
    )
}

async fn users(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::access::users(user.client()).boxed())
            .await?,
    )
}

async fn acls(State(api): Shared, user: User) -> Answer {
    let explained = |error: ClientError| match error.code() {
        Some(ErrorCode::SecurityDisabled) => ClientError::Refused(
            "ACLs are disabled; set authorizer.class.name on every node to enable them".into(),
        ),
        _ => error,
    };
    shown(
        api.look(
            &user,
            views::access::acls(user.client())
                .map(|it| it.map_err(explained))
                .boxed(),
        )
        .await?,
    )
}

async fn quotas(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::access::quotas(user.client()).boxed())
            .await?,
    )
}

async fn planned(api: &Api, user: &User, change: &Change) -> Result<(Plan, Option<Basis>), Refusal> {
    let plan = match schemas::Call::of(change) {
        Some(call) => call.plan(api, user, change.clone()).await?,
        None => api.look(user, views::plan(user.client(), change)).await?,
    };
    let basis = api.look(user, Basis::of(user.client(), &plan).boxed()).await?;
    Ok((plan, basis))
}

async fn plan(State(api): Shared, user: User, Sent(sent, _held): Sent<Box<RawValue>>) -> Answer {
    let change = PlannedChange::parse(sent.get())?.change;
    let (plan, basis) = planned(&api, &user, &change).await?;
    let mut plan = serde_json::json!(plan);
    if let Some(basis) = basis {
        plan["change"]["basis"] = serde_json::json!(basis);
    }
    shown(plan)
}

/// In a task of its own: a browser that goes away must not leave a change half done.
async fn apply(State(api): Shared, user: User, Sent(sent, _held): Sent<Box<RawValue>>) -> Answer {
    let permit = user.permit(Costly::Change)?;
    let PlannedChange { change, basis } = PlannedChange::parse(sent.get())?;
    if let Some(basis) = basis
        && let (_, Some(now)) = planned(&api, &user, &change).await?
        && let Some(difference) = basis.difference(&now)
    {
        let message = format!("{difference}; nothing was changed, plan again");
        return Err(Refusal::new(StatusCode::CONFLICT, message));
    }
    let applying = tokio::spawn(async move {
        let _permit = permit;
        match schemas::Call::of(&change) {
            Some(call) => call.apply(&api, &user, &change).await,
            None => Ok(views::apply(user.client(), &change).await?),
        }
    });
    let goes_on = |_| {
        Refusal::new(
            StatusCode::GATEWAY_TIMEOUT,
            "timed out waiting for the change, which is still running; check the result before retrying",
        )
    };
    let ended = timeout(PATIENCE, applying).await.map_err(goes_on)?;
    shown(ended.map_err(|_| Refusal::internal("the change was interrupted; check the result"))??)
}
