//! The routes for operators: the cluster's charts and events, a broker, the placement of replicas, and who writes and reads.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use futures_util::FutureExt as _;
use serde::Deserialize;
use web::{Refusal, User};

use super::{Answer, Shared, asked, shown};

#[derive(Deserialize)]
pub(super) struct BrokerId {
    id: i32,
}

#[derive(Deserialize)]
pub(super) struct TopicSearch {
    #[serde(default)]
    topic: String,
}

/// The user's operations on the cluster, so that pages offer only what can succeed.
pub(super) async fn permissions(State(api): Shared, user: User) -> Answer {
    let allowed = api
        .look(&user, user.client().cluster_operations().boxed())
        .await?;
    shown(Vec::from_iter(
        allowed.iter().map(|it| views::access::word(it.name())),
    ))
}

pub(super) async fn activity(State(api): Shared, user: User) -> Answer {
    shown(
        api.look(&user, views::reports::activity(user.client()).boxed())
            .await?,
    )
}

pub(super) async fn broker(
    State(api): Shared,
    user: User,
    query: Result<Query<BrokerId>, QueryRejection>,
) -> Answer {
    let id = asked(query)?.id;
    let page = api
        .look(&user, views::brokers::page(user.client(), id).boxed())
        .await?;
    shown(page.ok_or_else(|| Refusal::not_found(format!("broker {id} is not registered")))?)
}

pub(super) async fn placement(
    State(api): Shared,
    user: User,
    query: Result<Query<TopicSearch>, QueryRejection>,
) -> Answer {
    let topic = asked(query)?.topic;
    shown(
        api.look(&user, views::brokers::placement(user.client(), &topic).boxed())
            .await?,
    )
}

pub(super) async fn flows(State(api): Shared, user: User) -> Answer {
    shown(api.look(&user, views::flows::all(user.client()).boxed()).await?)
}
