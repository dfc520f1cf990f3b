//! What `gracchus group describe` shows of a streams group beyond what it shows of consumers.

use client::{StreamsGroupDescription, TaskIds};
use serde_json::{Value, json};

use crate::output;

/// As Kafka Streams names them in its logs and directories: `1_0`.
fn names(tasks: &TaskIds) -> Vec<String> {
    let tasks = tasks.iter();
    let names = tasks.flat_map(|(id, all)| all.iter().map(move |partition| format!("{id}_{partition}")));
    names.collect()
}

fn cell(words: &[String]) -> String {
    Some(words.join(" "))
        .filter(|it| !it.is_empty())
        .unwrap_or_else(|| "-".to_owned())
}

/// Adds the topology and the members' tasks to the page and to the JSON of a group.
pub(super) fn add_tasks(streams: &StreamsGroupDescription, page: &mut String, value: &mut Value) {
    let mut rows = Vec::new();
    for (id, part) in &streams.subtopologies {
        let reads: Vec<String> = part.inputs().cloned().collect();
        rows.push(vec![id.clone(), cell(&reads), cell(&part.changelogs)]);
        value["subtopologies"][id] = json!({ "reads": reads, "changelogs": part.changelogs });
    }
    *page += &output::table(&["SUBTOPOLOGY", "READS", "CHANGELOGS"], rows);
    let mut rows = Vec::new();
    for (place, (member, it)) in streams.group.members.iter().zip(&streams.members).enumerate() {
        let [active, standby, warmup] = [&it.tasks.active, &it.tasks.standby, &it.tasks.warmup].map(names);
        let (process, endpoint) = (it.process.clone(), cell(it.endpoint.as_slice()));
        rows.push(vec![
            member.id.clone(),
            process,
            endpoint,
            cell(&active),
            cell(&standby),
            cell(&warmup),
        ]);
        // The group was described twice, and may have changed between.
        if let Some(known) = value["members"]
            .get_mut(place)
            .filter(|known| known["member"] == member.id)
        {
            known["process"] = json!(it.process);
            known["endpoint"] = json!(it.endpoint);
            known["tasks"] = json!({ "active": active, "standby": standby, "warmup": warmup });
        }
    }
    if !rows.is_empty() {
        *page += &output::table(
            &["MEMBER", "PROCESS", "ENDPOINT", "ACTIVE", "STANDBY", "WARMING UP"],
            rows,
        );
    }
}
