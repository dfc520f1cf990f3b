//! The subscriptions of the cluster, and what they come to for one client.

use std::collections::{BTreeMap, BTreeSet};

use broker_config::pattern::{Limits, compile};
use metadata::image::{ConfigKind, Configs, Settings};
use model::config::{Value, client_metrics_key};
use model::java_string_hash;
use regex::bytes::Regex;
use text::regex::{Alphabet, Dialect};

use super::Sender;

/// Subscriptions that have an effect, the first by name: each request is compared with all of them.
const SUBSCRIPTIONS_MAX: usize = 1024;
/// One pattern, of which there may be thousands.
const PATTERN_LIMITS: Limits = Limits {
    text_bytes: 1 << 10,
    compiled_bytes: 32 << 10,
    width: 64,
};
/// What a pattern costs beside its width.
const PATTERN_COST: usize = 2;
/// What the patterns of the subscriptions that have an effect cost together.
const COST_MAX: usize = 4096;
/// A label that is longer matches no pattern.
const LABEL_BYTES_MAX: usize = 256;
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
    patterns: Vec<Selector>,
    interval_ms: i32,
    metrics: Vec<String>,
}

/// A pattern, and the label that it is for.
struct Selector {
    label: String,
    pattern: Regex,
    cost: usize,
}

impl Subscriptions {
    pub(super) fn of(configs: &Configs) -> Subscriptions {
        let mut all = Subscriptions::default();
        let mut resources = configs.resources(ConfigKind::CLIENT_METRICS);
        let mut cost = 0;
        for (name, settings) in resources.by_ref().take(SUBSCRIPTIONS_MAX) {
            all.source.push(settings.clone());
            if cost >= COST_MAX && settings.contains_key("match") {
                tracing::warn!(
                    "client metrics subscription {name:?} is ignored: the preceding subscriptions exceed \
                     the pattern limit; delete some subscriptions"
                );
                continue;
            }
            match Rule::of(settings) {
                Ok(rule) => {
                    cost += rule.patterns.iter().map(|it| it.cost).sum::<usize>();
                    all.rules.push(rule);
                }
                // Apache Kafka takes patterns that are refused here, and may have written this metadata.
                Err(why) => tracing::warn!("client metrics subscription {name:?} is ignored: {why}"),
            }
        }
        if let Some((name, _)) = resources.next() {
            tracing::warn!(
                "client metrics subscriptions from {name:?} onward are ignored: the limit is \
                 {SUBSCRIPTIONS_MAX}; delete some subscriptions"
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
            return Err("invalid interval.ms or metrics".to_owned());
        };
        Ok(Rule {
            patterns: patterns(settings.get("match").map_or("", |text| text))?,
            interval_ms: i32::try_from(interval_ms).unwrap_or(i32::MAX),
            metrics,
        })
    }

    fn selects(&self, sender: &Sender) -> bool {
        self.patterns.iter().all(|selector| {
            let mut labels = sender.labels.iter().filter(|(name, _)| *name == selector.label);
            labels.any(|(_, value)| {
                value.len() <= LABEL_BYTES_MAX && selector.pattern.is_match(value.as_bytes())
            })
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
fn patterns(text: &str) -> Result<Vec<Selector>, String> {
    let mut texts = BTreeMap::new();
    for (name, pattern) in text.split(',').filter_map(|item| item.split_once('=')) {
        texts.insert(name.trim(), pattern.trim());
    }
    let compiled = |(name, pattern): (&str, &str)| match compile(
        pattern,
        Dialect::Java,
        Alphabet::Bytes,
        &PATTERN_LIMITS,
    ) {
        Ok((pattern, width)) => Ok(Selector {
            label: name.to_owned(),
            pattern,
            cost: PATTERN_COST + width,
        }),
        Err(cause) => Err(format!(
            "Illegal client matching pattern: {name}={pattern:.200}: {cause}"
        )),
    };
    texts.into_iter().map(compiled).collect()
}

#[cfg(test)]
mod tests {
    use metadata::{Delta, Image};
    use wire::internal::metadata_log::ConfigRecord;

    use super::*;

    #[test]
    fn what_a_client_is_compared_with_is_bounded_in_each_pattern_in_all_and_in_its_labels() {
        assert!(check_patterns("client_id=[ab]*a[ab]{100}c").is_err());
        let mut image = Image::default();
        for number in 0..100 {
            let record = ConfigRecord {
                resource_type: ConfigKind::CLIENT_METRICS.0,
                resource_name: number.to_string().into(),
                name: "match".into(),
                value: Some("client_id=.*.{61}".into()),
            };
            image.apply(&record.into(), &mut Delta::default()).unwrap();
        }
        let rules = Subscriptions::of(&image.configs).rules;
        assert_eq!(rules.len(), COST_MAX / 64);
        let named = |bytes| Sender {
            instance_id: model::Uuid::ZERO,
            connection: 0,
            labels: vec![("client_id", "a".repeat(bytes))],
        };
        assert!(rules[0].selects(&named(256)) && !rules[0].selects(&named(257)));
    }
}
