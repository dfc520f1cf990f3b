//! The page of the protocol, from the broker's table of APIs.

use std::fmt::Write as _;

use broker::config::ListenerUse;
use broker::dispatch::{Access, Versions};
use broker::handlers::APIS;
use model::acl::ResourceType;
use wire::api::ApiKey;

use super::heading;

/// The APIs served, with the versions that ApiVersions shows, and those that are not.
pub(super) fn page() -> String {
    let mut page = heading("Protocol");
    page.push_str(
        "The APIs and versions that ApiVersions advertises. The versions are those of Apache Kafka \
         4.4.0. As in Kafka, a request for an unsupported API or version closes the connection. With an \
         authorizer, a request needs the ACLs in the last column that apply to it.\n\n| Key | API | \
         Versions | Served by | Required ACLs |\n| ---: | --- | --- | --- | --- |\n",
    );
    for (place, api) in APIS.iter().enumerate() {
        // Fetch is two: that of records and that of the metadata log.
        if APIS[..place].iter().any(|other| other.spec.key == api.spec.key) {
            continue;
        }
        let (least, most) = api.spec.advertised(Versions::Stable);
        let condition = match api.spec.needs_collector {
            true => "; advertised only with `otlp.metrics.endpoint`",
            false => "",
        };
        let unstable = match api.spec.advertised(Versions::Unstable) {
            (_, newest) if newest > most => format!("; {newest} with `unstable.api.versions.enable`"),
            _ => String::new(),
        };
        let _ = writeln!(
            page,
            "| {} | {} | {least} to {most}{unstable} | {}{condition} | {} |",
            api.spec.key.key(),
            api.spec.key.name(),
            listeners(api.spec.key),
            needs(api.spec.key)
        );
    }
    let is_served = |key: &&ApiKey| APIS.iter().any(|api| api.spec.key == **key);
    let rest: Vec<_> = ApiKey::ALL
        .iter()
        .filter(|key| !is_served(key))
        .map(|key| key.name())
        .collect();
    if !rest.is_empty() {
        let _ = writeln!(page, "\nNot supported and not advertised: {}.", rest.join(", "));
    }
    page
}

/// What ACLs are asked for an API, by all its handlers.
fn needs(key: ApiKey) -> String {
    let mut needs: Vec<String> = Vec::new();
    for api in APIS.iter().filter(|api| api.spec.key == key) {
        let asked = match api.access {
            Access::Open => Vec::new(),
            Access::Cluster(operation) => vec![(operation, ResourceType::Cluster)],
            Access::Each(asked) => asked.to_vec(),
        };
        for (operation, kind) in asked {
            let need = format!("{operation} on {kind}");
            if !needs.contains(&need) {
                needs.push(need);
            }
        }
    }
    match needs.is_empty() {
        true => "none".to_owned(),
        false => needs.join(", "),
    }
}

fn listeners(key: ApiKey) -> &'static str {
    let is_on = |used_by| {
        let mut all = APIS.iter().filter(|api| api.spec.key == key);
        all.any(|api| api.spec.is_on(used_by))
    };
    match (is_on(ListenerUse::Broker), is_on(ListenerUse::Controller)) {
        (true, true) => "brokers and controllers",
        (true, false) => "brokers",
        (false, _) => "controllers",
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_api_of_kafka_is_on_the_page_once() {
        let page = super::page();
        for key in wire::api::ApiKey::ALL {
            let rows = page.matches(&format!(" {} |", key.name())).count();
            let listed = page.lines().last().is_some_and(|line| {
                line.trim_end_matches('.')
                    .split(": ")
                    .last()
                    .is_some_and(|names| names.split(", ").any(|name| name == key.name()))
            });
            assert_eq!(rows + usize::from(listed), 1, "{}", key.name());
        }
    }
}
