//! The third version of the REST proxy's interface: its routes, and the envelope that all its resources have.
//!
//! One function answers for a list and for one of its items: the item is the list narrowed by what the path names.

mod acls;
mod configs;
mod groups;
mod produce;
mod record;
mod splitter;
mod topics;

use axum::http::header;
use axum::response::IntoResponse;
use client::Broker;
use serde_json::{Value, json};

use crate::call::{Answer, Call, Resource, Routes, escaped, routes};
use crate::failure::{Failure, NOT_FOUND};

pub(crate) const ROOT: Routes = routes! { GET "" clusters; };

pub(crate) const ROUTES: Routes = routes! {
    GET "" clusters;
    GET "/acls" acls::search;
    POST "/acls" acls::create;
    DELETE "/acls" acls::delete;
    POST "/acls:batch" acls::create_many;
    GET "/broker-configs" configs::show;
    POST "/broker-configs:alter" configs::alter;
    GET "/broker-configs/{config}" configs::show;
    PUT "/broker-configs/{config}" configs::set;
    DELETE "/broker-configs/{config}" configs::reset;
    GET "/brokers" brokers;
    GET "/brokers/{broker}" brokers;
    GET "/brokers/{broker}/configs" configs::show;
    POST "/brokers/{broker}/configs:alter" configs::alter;
    GET "/brokers/{broker}/configs/{config}" configs::show;
    PUT "/brokers/{broker}/configs/{config}" configs::set;
    DELETE "/brokers/{broker}/configs/{config}" configs::reset;
    GET "/brokers/{broker}/partition-replicas" topics::replicas_of_broker;
    GET "/consumer-groups" groups::groups;
    GET "/consumer-groups/{group}" groups::groups;
    GET "/consumer-groups/{group}/consumers" groups::consumers;
    GET "/consumer-groups/{group}/consumers/{consumer}" groups::consumers;
    GET "/consumer-groups/{group}/consumers/{consumer}/assignments" groups::assignments;
    GET "/consumer-groups/{group}/consumers/{consumer}/assignments/{topic}/partitions/{partition}" groups::assignments;
    GET "/consumer-groups/{group}/lag-summary" groups::lag_summary;
    GET "/consumer-groups/{group}/lags" groups::lags;
    GET "/consumer-groups/{group}/lags/{topic}/partitions/{partition}" groups::lags;
    GET "/topics" topics::topics;
    POST "/topics" topics::create;
    GET "/topics/{topic}" topics::topics;
    PATCH "/topics/{topic}" topics::grow;
    DELETE "/topics/{topic}" topics::delete;
    GET "/topics/{topic}/configs" configs::show;
    POST "/topics/{topic}/configs:alter" configs::alter;
    GET "/topics/{topic}/configs/{config}" configs::show;
    PUT "/topics/{topic}/configs/{config}" configs::set;
    DELETE "/topics/{topic}/configs/{config}" configs::reset;
    GET "/topics/{topic}/default-configs" configs::defaults;
    GET "/topics/{topic}/partitions" topics::partitions;
    GET "/topics/{topic}/partitions/{partition}" topics::partitions;
    GET "/topics/{topic}/partitions/{partition}/offset" topics::offsets;
    GET "/topics/{topic}/partitions/{partition}/reassignment" topics::reassignments;
    GET "/topics/{topic}/partitions/{partition}/replicas" topics::replicas;
    GET "/topics/{topic}/partitions/{partition}/replicas/{broker}" topics::replicas;
    POST "/topics/{topic}/records" produce::stream;
    POST "/topics/{topic}/records:batch" produce::batch;
};

/// In the place of a name: all of them.
const ALL: &str = "-";
const LIST_BYTES_MAX: usize = 128 << 20;

/// Answers if the path names this cluster.
pub(crate) async fn serve(call: &Call, resource: Resource) -> Answer {
    if call.service.cluster_id.get().is_none() {
        let id = call.client().describe_cluster().await?.id;
        call.service.cluster_id.get_or_init(|| id);
    }
    match call.given("cluster") {
        Some(other) if other != call.cluster_id() => Err(missing("cluster; get its id from /v3/clusters")),
        _ => resource(call).await,
    }
}

fn missing(what: &str) -> Failure {
    Failure::new(NOT_FOUND, format!("no such {what}"))
}

/// Where a resource is under its cluster: as a path, and as a resource name.
#[derive(Clone, Default)]
struct At {
    path: String,
    name: String,
}

impl At {
    fn topic(name: &str) -> At {
        At::default().item("topics", "topic", &name)
    }

    fn partition(topic: &str, index: i32) -> At {
        At::topic(topic).item("partitions", "partition", &index)
    }

    fn broker(id: i32) -> At {
        At::default().item("brokers", "broker", &id)
    }

    fn item(&self, list: &str, kind: &str, id: &dyn ToString) -> At {
        let id = escaped(&id.to_string());
        At {
            path: format!("{}/{list}/{id}", self.path),
            name: format!("{}/{kind}={id}", self.name),
        }
    }

    fn part(&self, part: &str) -> At {
        At {
            path: format!("{}/{part}", self.path),
            name: format!("{}/{part}", self.name),
        }
    }
}

impl Call {
    fn cluster_id(&self) -> &str {
        self.service.cluster_id.get().map_or("", String::as_str)
    }

    fn url_of(&self, at: &At) -> String {
        format!("{}/v3/clusters/{}{}", self.origin(), self.cluster_id(), at.path)
    }

    fn link(&self, at: &At) -> Value {
        json!({"related": self.url_of(at)})
    }

    /// `fields` in their envelope, with a link to each of `parts`, which lie under it.
    fn resource(&self, kind: &str, at: &At, mut fields: Value, parts: &[(&str, &str)]) -> Value {
        let name = format!("crn:///kafka={}{}", self.cluster_id(), at.name);
        fields["kind"] = kind.into();
        fields["metadata"] = json!({"self": self.url_of(at), "resource_name": name});
        fields["cluster_id"] = self.cluster_id().into();
        for (field, part) in parts {
            fields[*field] = self.link(&at.part(part));
        }
        fields
    }

    /// Written item by item: as trees, those of a large cluster would take many times the memory.
    fn list(&self, kind: &str, items: &mut dyn Iterator<Item = Value>) -> Answer {
        let metadata = json!({"self": self.url(), "next": null});
        let mut text = format!(r#"{{"kind":"{kind}List","metadata":{metadata},"data":["#);
        for (index, item) in items.enumerate() {
            text.extend((index > 0).then_some(','));
            text += &item.to_string();
            if text.len() > LIST_BYTES_MAX {
                return Err(Failure::new(
                    crate::failure::UNPROCESSABLE,
                    "the list is too long; narrow the request",
                ));
            }
        }
        Ok(([(header::CONTENT_TYPE, "application/json")], text + "]}").into_response())
    }

    /// The first item where the path names one by `key`; else the list.
    fn one_or_list(&self, key: &str, kind: &str, items: &mut dyn Iterator<Item = Value>) -> Answer {
        match self.given(key).filter(|it| *it != ALL || key != "partition") {
            Some(_) => crate::call::ok(items.next().ok_or_else(|| missing(key))?),
            None => self.list(kind, items),
        }
    }
}

async fn clusters(call: &Call) -> Answer {
    let controller = call.client().describe_cluster().await?.controller;
    let fields = json!({"controller": controller.map(|id| call.link(&At::broker(id)))});
    let parts = [
        ("acls", "acls"),
        ("brokers", "brokers"),
        ("broker_configs", "broker-configs"),
        ("consumer_groups", "consumer-groups"),
        ("topics", "topics"),
        ("partition_reassignments", "topics/-/partitions/-/reassignment"),
    ];
    let cluster = call.resource("KafkaCluster", &At::default(), fields, &parts);
    call.one_or_list("cluster", "KafkaCluster", &mut [cluster].into_iter())
}

/// The broker of an id, or all that serve.
async fn find_brokers(call: &Call, id: Option<i32>) -> Result<Vec<Broker>, Failure> {
    let nodes = call.client().describe_cluster().await?.nodes.into_iter();
    let meant = nodes.filter(|it| !it.is_fenced && id.is_none_or(|id| it.broker.id == id));
    let brokers: Vec<_> = meant.map(|it| it.broker).collect();
    if brokers.is_empty() {
        Err(missing("broker"))
    } else {
        Ok(brokers)
    }
}

async fn brokers(call: &Call) -> Answer {
    let brokers = find_brokers(call, call.number("broker")?).await?;
    let show = |it: Broker| {
        let fields = json!({"broker_id": it.id, "host": it.host, "port": it.port, "rack": it.rack});
        let parts = [
            ("configs", "configs"),
            ("partition_replicas", "partition-replicas"),
        ];
        call.resource("KafkaBroker", &At::broker(it.id), fields, &parts)
    };
    call.one_or_list("broker", "KafkaBroker", &mut brokers.into_iter().map(show))
}
