//! The subscriptions of the cluster, and what they come to for one client.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{ConfigKind, Configs, Settings};
use model::config::{Value, client_metrics_key};
use model::java_string_hash;
use regex::bytes::Regex;

use super::Sender;
use crate::pattern::whole;

/// Subscriptions that have an effect, the first by name: each request is compared with all of them.
const SUBSCRIPTIONS_MAX: usize = 1024;
/// When a client that no subscription selects asks again.
const IDLE_INTERVAL_MS: i32 = 300_000;
/// The prefix that stands for all metrics.
const ALL: &str = "*";

/// What one client is to push.
#[derive(Debug)]
pub(crate) struct Subscription {
    /// The same on every broker, and another one when the rest changes.
    pub(crate) id: i32,
    pub(crate) interval_ms: i32,
    /// Prefixes of names; none where nothing is wanted.
    pub(crate) metrics: Vec<String>,
}

/// See the module.
#[derive(Default)]
pub(super) struct Subscriptions {
    source: Vec<Settings>,
    rules: Vec<Rule>,
}

struct Rule {
    patterns: Vec<(String, Regex)>,
    interval_ms: i32,
    metrics: Vec<String>,
}

impl Subscriptions {
    pub(super) fn of(configs: &Configs) -> Subscriptions {
        let mut all = Subscriptions::default();
        let mut resources = configs.resources(ConfigKind::CLIENT_METRICS);
        for (name, settings) in resources.by_ref().take(SUBSCRIPTIONS_MAX) {
            all.source.push(settings.clone());
            match Rule::of(settings) {
                Ok(rule) => all.rules.push(rule),
                // Apache Kafka takes patterns that are refused here, and may have written this metadata.
                Err(why) => tracing::warn!("the subscription {name:?} selects no client: {why}"),
            }
        }
        if let Some((name, _)) = resources.next() {
            tracing::warn!(
                "subscriptions to client metrics from {name:?} on are without effect: {SUBSCRIPTIONS_MAX} are served; \
                 delete some"
            );
        }
        all
    }

    pub(super) fn are_those_of(&self, configs: &Configs) -> bool {
        let now = configs
            .resources(ConfigKind::CLIENT_METRICS)
            .take(SUBSCRIPTIONS_MAX);
        now.map(|(_, settings)| settings).eq(&self.source)
    }

    /// The metrics of all that select the client, at the shortest of their intervals.
    pub(super) fn select(&self, sender: &Sender) -> Subscription {
        let rules: Vec<&Rule> = self.rules.iter().filter(|rule| rule.selects(sender)).collect();
        let interval_ms = rules
            .iter()
            .map(|rule| rule.interval_ms)
            .min()
            .unwrap_or(IDLE_INTERVAL_MS);
        let mut metrics: BTreeSet<&str> = rules
            .iter()
            .flat_map(|rule| &rule.metrics)
            .map(String::as_str)
            .collect();
        if metrics.contains(ALL) {
            metrics = BTreeSet::from([ALL]);
        }
        let metrics: Vec<String> = metrics.into_iter().map(str::to_owned).collect();
        Subscription {
            id: java_string_hash(&format!(
                "{},{interval_ms},{}",
                sender.instance_id,
                metrics.join(",")
            )),
            interval_ms,
            metrics,
        }
    }
}

impl Rule {
    fn of(settings: &Settings) -> Result<Rule, String> {
        let value = |name: &str| {
            let key = client_metrics_key(name)?;
            key.parse(settings.get(name).map(|text| &**text).or(key.default)?)
                .ok()
        };
        let (Some(Value::Integer(interval_ms)), Some(Value::List(metrics))) =
            (value("interval.ms"), value("metrics"))
        else {
            return Err("its interval.ms or its metrics are not valid".to_owned());
        };
        Ok(Rule {
            patterns: patterns(settings.get("match").map_or("", |text| text))?,
            interval_ms: i32::try_from(interval_ms).unwrap_or(i32::MAX),
            metrics,
        })
    }

    fn selects(&self, sender: &Sender) -> bool {
        self.patterns.iter().all(|(selector, pattern)| {
            let mut labels = sender.labels.iter();
            labels.any(|(name, value)| name == selector && pattern.is_match(value.as_bytes()))
        })
    }
}

/// Whether the patterns in a value of `match` can be compiled. All else about it is judged by the controller.
pub(crate) fn check_patterns(text: &str) -> Result<(), String> {
    match model::config::validate_client_metrics([("match", text)]) {
        Ok(()) => patterns(text).map(drop),
        Err(_) => Ok(()),
    }
}

/// Of a selector that is named twice the last counts, so there are six patterns at most.
fn patterns(text: &str) -> Result<Vec<(String, Regex)>, String> {
    let mut texts = BTreeMap::new();
    for (name, pattern) in text.split(',').filter_map(|item| item.split_once('=')) {
        texts.insert(name.trim(), pattern.trim());
    }
    let compiled = |(name, pattern): (&str, &str)| match whole(pattern) {
        Some(pattern) => Ok((name.to_owned(), pattern)),
        None => Err(format!(
            "Illegal client matching pattern: {name}={pattern:.200}; it must be a regular expression of moderate size, \
             without look-around or back references"
        )),
    };
    texts.into_iter().map(compiled).collect()
}
