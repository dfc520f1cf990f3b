//! The API behind the pages: views of the cluster, each asked for in the name of who looks, and changes with their plans.
//!
//! `console/src/api/routes.ts` has the same routes with their types.

mod history;
mod schemas;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use client::{ClientError, ErrorCode};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use registry::Registry;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use views::{Change, Names, Owner};
use web::{Refusal, User};

use crate::Settings;
use history::{Histories, Kind};

/// For how long an answer is waited for.
const PATIENCE: Duration = Duration::from_secs(40);
/// The most topics or groups that figures are told of at once.
const FIGURES_MAX: usize = 200;
/// Views that are gathered at once, and changes that are applied: each may hold all of a large cluster's metadata.
const AT_ONCE: usize = 16;

struct Api {
    settings: Settings,
    registry: Registry,
    histories: Histories,
    looks: Semaphore,
    changes: Arc<Semaphore>,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

type Shared = State<Arc<Api>>;
type Name = Result<Query<Named>, QueryRejection>;
type Body<T> = Result<Json<T>, JsonRejection>;
type Answer = Result<Response, Refusal>;

pub(crate) fn router(settings: Settings, registry: Registry) -> Router {
    let api = Api {
        settings,
        registry,
        histories: Histories::default(),
        looks: Semaphore::new(AT_ONCE),
        changes: Arc::new(Semaphore::new(AT_ONCE)),
    };
    Router::new()
        .route("/api/overview", get(overview))
        .route("/api/cluster", get(cluster))
        .route("/api/node", get(node))
        .route("/api/topics", get(topics))
        .route("/api/topics/figures", post(topic_figures))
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
        .route("/api/apply", post(apply))
        .route("/api/registry/{*path}", get(schemas::look).post(schemas::look))
        .with_state(Arc::new(api))
}

fn late() -> Refusal {
    Refusal::new(
        StatusCode::GATEWAY_TIMEOUT,
        "the cluster does not answer in time; try again",
    )
}

impl Api {
    /// Gathers a view when it is its turn.
    async fn look<T>(&self, gathering: BoxFuture<'_, Result<T, ClientError>>) -> Result<T, Refusal> {
        let in_turn = async {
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

fn sent<T>(body: Body<T>) -> Result<T, Refusal> {
    Ok(body
        .map_err(|wrong| {
            Refusal::new(
                wrong.status(),
                format!("the request cannot be read: {}", wrong.body_text()),
            )
        })?
        .0)
}

fn names(body: Body<Names>) -> Result<Vec<String>, Refusal> {
    let mut names = sent(body)?.names;
    if names.len() > FIGURES_MAX {
        return Err(Refusal::bad_request(format!(
            "ask for the figures of {FIGURES_MAX} names at most"
        )));
    }
    names.sort();
    names.dedup();
    Ok(names)
}

async fn overview(State(api): Shared, user: User) -> Answer {
    shown(api.look(views::cluster::overview(user.client()).boxed()).await?)
}

async fn cluster(State(api): Shared, user: User) -> Answer {
    shown(api.look(views::cluster::page(user.client()).boxed()).await?)
}

/// The report does not come through the cluster's ACLs, so they are asked.
async fn node(State(api): Shared, user: User) -> Answer {
    let allowed = api.look(user.client().cluster_operations().boxed()).await?;
    if !allowed.iter().any(|it| it.name() == "DESCRIBE") {
        return Err(Refusal::forbidden(
            "a node's report takes the right describe on the cluster",
        ));
    }
    match api.settings.node.clone() {
        Some(report) => shown(web::aside(move || report()).await?),
        None => shown(()),
    }
}

async fn topics(State(api): Shared, user: User) -> Answer {
    shown(api.look(views::topics::names(user.client()).boxed()).await?)
}

async fn topic_figures(State(api): Shared, user: User, body: Body<Names>) -> Answer {
    let names = names(body)?;
    let mut rows = api
        .look(views::topics::rows(user.client(), &names).boxed())
        .await?;
    for row in &mut rows {
        row.rate = row
            .written
            .and_then(|it| api.histories.note(&user, Kind::Topic, &row.topic, it));
    }
    shown(rows)
}

async fn topic(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    let mut page = api
        .look(views::topics::page(user.client(), &name).boxed())
        .await?;
    let written: Option<i64> = page.topic.partitions.iter().map(|it| it.end).sum();
    page.rate = written.and_then(|it| api.histories.note(&user, Kind::Topic, &name, it));
    shown(page)
}

async fn readers(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    shown(
        api.look(views::groups::readers(user.client(), &name).boxed())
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
        .look(kind.measure(user.client(), &names).boxed())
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
    let groups = api.look(user.client().list_groups(&[], &[]).boxed()).await?;
    shown(Vec::from_iter(groups.iter().map(views::groups::row)))
}

async fn group_figures(State(api): Shared, user: User, body: Body<Names>) -> Answer {
    let names = names(body)?;
    let rows = api
        .look(views::groups::figures(user.client(), &names).boxed())
        .await?;
    for (row, lag) in rows.iter().filter_map(|row| Some((row, row.lag?))) {
        api.histories.note(&user, Kind::Group, &row.group, lag);
    }
    shown(rows)
}

async fn group(State(api): Shared, user: User, name: Name) -> Answer {
    let name = asked(name)?.name;
    let (_, group) = api
        .look(views::groups::describe(user.client(), &name).boxed())
        .await?;
    if let Some(lag) = group.lag {
        api.histories.note(&user, Kind::Group, &name, lag);
    }
    shown(group)
}

async fn transactions(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(views::transactions::page(user.client()).map(Ok).boxed())
            .await?,
    )
}

async fn settings_of(State(api): Shared, user: User, owner: Result<Query<Owner>, QueryRejection>) -> Answer {
    let owner = asked(owner)?;
    shown(
        api.look(views::settings::all(user.client(), &owner).boxed())
            .await?,
    )
}

async fn users(State(api): Shared, user: User) -> Answer {
    shown(api.look(views::access::users(user.client()).boxed()).await?)
}

async fn acls(State(api): Shared, user: User) -> Answer {
    let explained = |error: ClientError| match error.code() {
        Some(ErrorCode::SecurityDisabled) => ClientError::Refused(
            "this cluster has no ACLs: they take authorizer.class.name on every node".into(),
        ),
        _ => error,
    };
    shown(
        api.look(
            views::access::acls(user.client())
                .map(|it| it.map_err(explained))
                .boxed(),
        )
        .await?,
    )
}

async fn quotas(State(api): Shared, user: User) -> Answer {
    shown(api.look(views::access::quotas(user.client()).boxed()).await?)
}

async fn plan(State(api): Shared, user: User, body: Body<Change>) -> Answer {
    let change = sent(body)?;
    match schemas::Call::of(&change) {
        Some(call) => shown(call.plan(&api, &user, change).await?),
        None => shown(api.look(views::plan(user.client(), &change)).await?),
    }
}

/// In a task of its own: a browser that goes away must not leave a change half done.
async fn apply(State(api): Shared, user: User, body: Body<Change>) -> Answer {
    let change = sent(body)?;
    let turn = api.changes.clone().try_acquire_owned();
    let turn =
        turn.map_err(|_| Refusal::unavailable("too many changes are under way; try again in a moment"))?;
    let applying = tokio::spawn(async move {
        let _turn = turn;
        match schemas::Call::of(&change) {
            Some(call) => call.apply(&api, &user, &change).await,
            None => Ok(views::apply(user.client(), &change).await?),
        }
    });
    let goes_on = |_| {
        Refusal::new(
            StatusCode::GATEWAY_TIMEOUT,
            "the change takes long, and goes on; look at what came of it",
        )
    };
    let ended = timeout(PATIENCE, applying).await.map_err(goes_on)?;
    shown(ended.map_err(|_| Refusal::internal("the change broke off; look at what came of it"))??)
}
