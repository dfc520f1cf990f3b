//! Where partitions are to be, and the JSON in which Apache Kafka's tools write that down.

use std::collections::{BTreeMap, BTreeSet};

use gracchus_terminal::failure::Usage;
use model::TopicPartition;
use serde_json::{Value, json};
use views::ids;
use views::moves::Dirs;

use crate::files::json_error;

/// The log directory of a replica that may lie in any.
const ANY: &str = "any";

/// The brokers of each partition, the preferred leader first.
pub type Assignment = BTreeMap<TopicPartition, Vec<i32>>;

/// Where partitions are, or are to be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub replicas: Assignment,
    /// Of those replicas for which it matters.
    pub dirs: Dirs,
}

impl Plan {
    /// Reads a file of `kafka-reassign-partitions`. Mistakes are in its words: scripts look for them.
    pub fn parse(text: &[u8]) -> Result<Plan, Usage> {
        let mut plan = Plan::default();
        for item in items(text, "partitions")? {
            let (partition, replicas, dirs) = entry(&item).ok_or_else(|| {
                Usage(format!(
                    "invalid partition entry `{item}`: expected topic, partition, replicas and optionally \
                     log_dirs"
                ))
            })?;
            if dirs.len() != replicas.len() {
                return Err(Usage(format!(
                    "Size of replicas list {replicas:?} is different from size of log dirs list [{}] for partition \
                     {partition}",
                    dirs.join(", ")
                )));
            }
            for (broker, dir) in replicas.iter().zip(dirs).filter(|(_, dir)| dir != ANY) {
                plan.dirs.insert((*broker, partition.clone()), dir);
            }
            if plan.replicas.insert(partition.clone(), replicas).is_some() {
                return Err(Usage(format!(
                    "Partition reassignment contains duplicate topic partitions: {partition}"
                )));
            }
        }
        Ok(plan)
    }

    /// Whether it can be carried out in any cluster.
    pub fn check(&self) -> Result<(), Usage> {
        if self.replicas.is_empty() {
            return Err(Usage("Partition reassignment list cannot be empty".to_owned()));
        }
        if self.replicas.values().any(Vec::is_empty) {
            return Err(Usage("Partition replica list cannot be empty".to_owned()));
        }
        let mut twice = Vec::new();
        for (partition, replicas) in &self.replicas {
            let repeated = repeated(replicas);
            if !repeated.is_empty() {
                twice.push(format!(
                    "{partition} contains multiple entries for {}",
                    ids(&repeated)
                ));
            }
        }
        match twice.is_empty() {
            true => Ok(()),
            false => Err(Usage(format!(
                "Partition replica lists may not contain duplicate entries: {}",
                twice.join(". ")
            ))),
        }
    }

    /// All brokers that it names.
    pub fn brokers(&self) -> BTreeSet<i32> {
        self.replicas.values().flatten().copied().collect()
    }

    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.replicas.keys().cloned().collect()
    }

    /// As the script writes it, members in its order.
    pub fn json(&self) -> String {
        let entry = |(partition, replicas): (&TopicPartition, &Vec<i32>)| {
            let dir = |broker: &i32| {
                let named = self.dirs.get(&(*broker, partition.clone()));
                named.map_or(ANY, String::as_str)
            };
            let dirs: Vec<&str> = replicas.iter().map(dir).collect();
            format!(
                r#"{{"topic":{},"partition":{},"replicas":{},"log_dirs":{}}}"#,
                json!(&*partition.topic),
                partition.partition,
                json!(replicas),
                json!(dirs)
            )
        };
        let entries: Vec<String> = self.replicas.iter().map(entry).collect();
        format!(r#"{{"version":1,"partitions":[{}]}}"#, entries.join(","))
    }
}

/// The list of this name in a file of version 1; empty where there is none.
pub fn items(text: &[u8], name: &str) -> Result<Vec<Value>, Usage> {
    let value: Value = serde_json::from_slice(text).map_err(|error| {
        Usage(format!(
            "The input string is not a valid JSON: {}",
            json_error(text, &error)
        ))
    })?;
    if let Some(version) = value.get("version").filter(|version| version.as_i64() != Some(1)) {
        return Err(Usage(format!("Not supported version field value {version}")));
    }
    match value.get(name) {
        Some(Value::Array(items)) => Ok(items.clone()),
        None if value.is_object() => Ok(Vec::new()),
        _ => Err(Usage(format!("expected a JSON object with the list `{name}`"))),
    }
}

/// Those that stand there more than once.
pub fn repeated<T: Clone + Ord>(items: &[T]) -> Vec<T> {
    let mut seen = BTreeSet::new();
    let again: BTreeSet<&T> = items.iter().filter(|item| !seen.insert(*item)).collect();
    again.into_iter().cloned().collect()
}

fn entry(item: &Value) -> Option<(TopicPartition, Vec<i32>, Vec<String>)> {
    let number = |value: &Value| i32::try_from(value.as_i64()?).ok();
    let partition = TopicPartition::new(item.get("topic")?.as_str()?, number(item.get("partition")?)?);
    let replicas = item.get("replicas")?.as_array()?.iter().map(number);
    let replicas: Vec<i32> = replicas.collect::<Option<_>>()?;
    let dirs: Vec<String> = match item.get("log_dirs") {
        Some(dirs) => {
            let dirs = dirs.as_array()?.iter();
            dirs.map(|dir| dir.as_str().map(str::to_owned))
                .collect::<Option<_>>()?
        }
        None => vec![ANY.to_owned(); replicas.len()],
    };
    Some((partition, replicas, dirs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_comes_back_as_the_script_wrote_it() {
        let text = r#"{"version":1,"partitions":[{"topic":"t","partition":2,"replicas":[3,1],"log_dirs":["any","/b"]},{"topic":"t","partition":10,"replicas":[2],"log_dirs":["any"]}]}"#;
        let plan = Plan::parse(text.as_bytes()).unwrap();
        assert_eq!(
            plan.dirs,
            Dirs::from([((1, TopicPartition::new("t", 2)), "/b".to_owned())])
        );
        assert_eq!(plan.json(), text);
        assert!(plan.check().is_ok());
    }

    #[test]
    fn what_no_cluster_could_do_is_refused() {
        let one = |rest: &str| format!(r#"{{"topic":"t","partition":0,{rest}}}"#);
        let all = |items: &[String]| format!(r#"{{"partitions":[{}]}}"#, items.join(","));
        let sound = one(r#""replicas":[1]"#);
        for (text, words) in [
            ("{".to_owned(), "not a valid JSON"),
            ("[]".to_owned(), "expected a JSON object"),
            (r#"{"version":2}"#.to_owned(), "version field value 2"),
            ("{}".to_owned(), "reassignment list cannot be empty"),
            (all(&[one(r#""replicas":[]"#)]), "replica list cannot be empty"),
            (all(&[one(r#""replicas":["1"]"#)]), "invalid partition entry"),
            (
                all(&[one(r#""replicas":[1,2,1]"#)]),
                "t-0 contains multiple entries for 1",
            ),
            (
                all(&[one(r#""replicas":[1],"log_dirs":[]"#)]),
                "Size of replicas list [1]",
            ),
            (all(&[sound.clone(), sound]), "duplicate topic partitions: t-0"),
        ] {
            let refused = Plan::parse(text.as_bytes()).and_then(|plan| plan.check());
            let refused = refused.unwrap_err().to_string();
            assert!(refused.contains(words), "{text}: {refused}");
        }
    }
}
