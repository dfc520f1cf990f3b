//! The reports that Gracchus's brokers send about themselves, and their sum over a cluster. Apache Kafka sends none.

use std::collections::BTreeSet;

use client::{Client, ClientError};
use futures_util::future::join_all;
use serde::de::DeserializeOwned;

use crate::asking::{MOMENT, is_denial, refusal, within};
use crate::{ClusterActivity, NodeReport, Unit};

/// The name of a [`NodeReport`].
pub const NODE: &str = "node";
/// The name of a list of [`crate::BrokerClient`].
pub const CLIENTS: &str = "clients";
/// The name of [`crate::Services`]. It is the only report that needs no ACL.
pub const SERVICES: &str = "services";

/// A broker keeps this many.
const EVENTS_MAX: usize = 200;
/// Brokers sample every ten seconds, each at its own moment.
const SAMPLE_VALID_MS: i64 = 15_000;

/// One report of one broker.
pub async fn of_broker<T: DeserializeOwned>(
    client: &Client,
    broker: i32,
    name: &str,
) -> Result<Option<T>, ClientError> {
    let json = within(MOMENT, client.broker_report(broker, name)).await?;
    let parsed = json.map(|json| serde_json::from_slice(&json)).transpose();
    parsed.map_err(|error| refusal(format!("broker {broker} sent an invalid report: {error}")))
}

/// The reports of those of some brokers that send one in time.
pub async fn of_brokers<T: DeserializeOwned>(
    client: &Client,
    brokers: &BTreeSet<i32>,
    name: &str,
) -> Result<Vec<T>, ClientError> {
    let all = join_all(brokers.iter().map(|id| of_broker(client, *id, name))).await;
    all.into_iter()
        .filter(|it| it.as_ref().err().is_none_or(is_denial))
        .filter_map(Result::transpose)
        .collect()
}

/// The charts of all brokers together, and the events that the longest-running one has seen.
pub async fn activity(client: &Client) -> Result<ClusterActivity, ClientError> {
    let nodes = client.describe_cluster().await?.nodes;
    let online = nodes
        .iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker.id)
        .collect();
    let mut activity = combine(of_brokers(client, &online, NODE).await?);
    activity.missing_brokers = nodes
        .iter()
        .map(|it| it.broker.id)
        .filter(|id| !activity.brokers.contains(id))
        .collect();
    Ok(activity)
}

fn combine(mut reports: Vec<NodeReport>) -> ClusterActivity {
    let brokers = reports.iter().map(|it| it.node).collect();
    let versions = BTreeSet::from_iter(reports.iter().map(|it| it.version.clone()));
    reports.sort_by_key(|it| (it.times_ms.len(), std::cmp::Reverse(it.started_ms)));
    let Some(mut total) = reports.pop() else {
        return ClusterActivity::default();
    };
    reports.iter().for_each(|report| add(&mut total, report));
    ClusterActivity {
        brokers,
        missing_brokers: Vec::new(),
        versions: versions.into_iter().collect(),
        times_ms: total.times_ms,
        charts: total.charts,
        events_since_ms: Some(
            total
                .events
                .get(EVENTS_MAX - 1)
                .map_or(total.started_ms, |oldest| oldest.at_ms),
        ),
        events: total.events,
    }
}

/// Adds the nearest sample of `report` to each of `total`. Latencies do not add up: the slowest broker's counts.
fn add(total: &mut NodeReport, report: &NodeReport) {
    let nearest = |at_ms: &i64| {
        let at_ms = at_ms.saturating_add(report.now_ms.saturating_sub(total.now_ms));
        let after = report.times_ms.partition_point(|it| *it < at_ms);
        let distances = (after.saturating_sub(1)..=after)
            .filter_map(|index| Some((report.times_ms.get(index)?.abs_diff(at_ms), index)));
        distances
            .min()
            .filter(|(distance, _)| *distance <= SAMPLE_VALID_MS.unsigned_abs())
            .map(|(_, index)| index)
    };
    let indexes = Vec::from_iter(total.times_ms.iter().map(nearest));
    for chart in &mut total.charts {
        let others = report
            .charts
            .iter()
            .filter(|it| it.title == chart.title)
            .flat_map(|it| &it.series);
        let merge: fn(f64, f64) -> f64 = if chart.unit == Unit::Milliseconds {
            f64::max
        } else {
            std::ops::Add::add
        };
        for (series, other) in chart.series.iter_mut().zip(others) {
            for (value, index) in series.values.iter_mut().zip(&indexes) {
                *value = value
                    .iter()
                    .copied()
                    .chain(index.and_then(|it| *other.values.get(it)?))
                    .reduce(merge);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Chart, Series};

    fn report(now_ms: i64, times_ms: &[i64], value: f64) -> NodeReport {
        let series = Series {
            name: String::new(),
            values: vec![Some(value); times_ms.len()],
        };
        let charts = [Unit::PerSecond, Unit::Milliseconds].map(|unit| Chart {
            title: format!("{unit:?}"),
            unit,
            series: vec![series.clone()],
        });
        NodeReport {
            now_ms,
            started_ms: times_ms[0],
            times_ms: times_ms.to_vec(),
            charts: charts.into(),
            ..NodeReport::default()
        }
    }

    #[test]
    fn rates_are_added_and_the_worst_latency_is_kept_across_skewed_clocks() {
        let restarted = report(1_041_000, &[1_033_000], 5.0);
        let charts = combine(vec![restarted, report(41_000, &[10_000, 30_000, 40_000], 2.0)]).charts;
        assert_eq!(charts[0].series[0].values, [2.0, 7.0, 7.0].map(Some));
        assert_eq!(charts[1].series[0].values, [2.0, 5.0, 5.0].map(Some));
    }
}
