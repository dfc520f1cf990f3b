//! The second version of the REST proxy's interface: its routes, and what it tells of topics and brokers.

mod consumers;
mod produce;
mod requests;

use client::{ConfigDetail, ConfigResource, PartitionDescription};
use serde_json::{Map, Value, json};

use crate::call::{Answer, Call, Routes, ok, routes};
use crate::failure::{NOT_AUTHORIZED, only};
use crate::{events, lookup};

pub(crate) const ROUTES: Routes = routes! {
    GET "/brokers" brokers;
    GET "/topics" topics;
    GET "/topics/{topic}" topic;
    POST "/topics/{topic}" produce::produce;
    GET "/topics/{topic}/events" events::events;
    GET "/topics/{topic}/partitions" partitions;
    GET "/topics/{topic}/partitions/{partition}" partitions;
    POST "/topics/{topic}/partitions/{partition}" produce::produce;
    GET "/topics/{topic}/partitions/{partition}/offsets" offsets;
    POST "/consumers/{group}" consumers::create;
};

pub(crate) const INSTANCE_ROUTES: Routes = routes! {
    DELETE "" consumers::delete;
    GET "/subscription" consumers::subscription;
    POST "/subscription" consumers::subscribe;
    DELETE "/subscription" consumers::unsubscribe;
    GET "/assignments" consumers::assignments;
    POST "/assignments" consumers::assign;
    POST "/positions" consumers::seek;
    POST "/positions/beginning" consumers::seek_to_beginning;
    POST "/positions/end" consumers::seek_to_end;
    GET "/offsets" consumers::committed;
    POST "/offsets" consumers::commit;
    GET "/records" consumers::records;
};

async fn brokers(call: &Call) -> Answer {
    let nodes = call.client().describe_cluster().await?.nodes;
    let ids: Value = nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker.id)
        .collect();
    ok(json!({"brokers": ids}))
}

async fn topics(call: &Call) -> Answer {
    ok(call.client().list_topics().await?.into())
}

async fn topic(call: &Call) -> Answer {
    let topic = lookup::topic(call.client(), call.named("topic")).await?;
    let resource = [ConfigResource::Topic(topic.name.clone())];
    let configs = match only(
        call.client()
            .describe_configs(&resource, ConfigDetail::Values)
            .await?,
    ) {
        Err(failure) if failure.code == NOT_AUTHORIZED => Vec::new(),
        configs => configs?,
    };
    let configs: Map<_, _> = configs.into_iter().map(|it| (it.name, it.value.into())).collect();
    let partitions: Value = topic.partitions.iter().map(partition).collect();
    ok(json!({"name": topic.name, "configs": configs, "partitions": partitions}))
}

async fn partitions(call: &Call) -> Answer {
    let index = call.number("partition")?;
    let partitions = lookup::partitions(call.client(), call.named("topic"), index).await?;
    let mut all: Value = partitions.iter().map(partition).collect();
    ok(if index.is_some() { all[0].take() } else { all })
}

fn partition(it: &PartitionDescription) -> Value {
    let replica =
        |id: &i32| json!({"broker": id, "leader": it.leader == Some(*id), "in_sync": it.isr.contains(id)});
    let replicas: Value = it.replicas.iter().map(replica).collect();
    json!({"partition": it.index, "leader": it.leader.unwrap_or(-1), "replicas": replicas})
}

async fn offsets(call: &Call) -> Answer {
    let index = call.number("partition")?.unwrap_or_default();
    let [beginning, end] = lookup::ends(call.client(), call.named("topic"), index).await?;
    ok(json!({"beginning_offset": beginning, "end_offset": end}))
}
