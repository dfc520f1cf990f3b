//! A topology as text: in the form of Java's `describe()`, which its tools read, and as a picture for Mermaid.

use std::collections::BTreeMap;

use super::{NodeKind, Plan, Topic, Topology};
use crate::error::Result;
use crate::state::StoreId;

impl Topology {
    /// Describes the subtopologies and their nodes in the format of Kafka Streams. Fails if the topology is
    /// invalid.
    pub fn describe(&self) -> Result<String> {
        let plan = Plan::new(self, "application")?;
        let mut lines = vec!["Topologies:".to_owned()];
        for (id, part) in plan.subtopologies.iter().enumerate() {
            lines.push(format!("   Sub-topology: {id}"));
            for &index in &part.nodes {
                lines.extend(described(&plan, index));
            }
            lines.push(String::new());
        }
        for store in plan.global_stores() {
            let (name, topic) = (&plan.stores[store.0].name, plan.topic_of(store));
            lines.push(format!("   Global store: {name} (topic: {topic})\n"));
        }
        Ok(lines.join("\n"))
    }

    /// Renders the topics, nodes and stores as a Mermaid flowchart, which GitHub, GitLab and editors can
    /// display. Fails if the topology is invalid.
    pub fn picture(&self) -> Result<String> {
        let plan = Plan::new(self, "application")?;
        let mut lines = vec!["flowchart TD".to_owned()];
        let (mut topics, mut arrows) = (BTreeMap::new(), Vec::new());
        let mut topic = |name: String| {
            let next = topics.len();
            format!("t{}", topics.entry(name).or_insert(next))
        };
        let store = |StoreId(id)| format!("s{id}[({})]", quoted(&plan.stores[id].name));
        for (id, part) in plan.subtopologies.iter().enumerate() {
            lines.push(format!("  subgraph p{id} [\"subtopology {id}\"]"));
            lines.extend(part.stores.iter().map(|id| format!("    {}", store(*id))));
            for &index in &part.nodes {
                let node = &plan.nodes[index];
                lines.push(format!("    n{index}({})", quoted(&node.name)));
                arrows.extend(
                    node.parents
                        .iter()
                        .map(|parent| format!("  n{parent} --> n{index}")),
                );
                arrows.extend(node.stores.iter().map(|id| format!("  n{index} -.- s{}", id.0)));
                match &node.kind {
                    NodeKind::Source(read, _) => {
                        arrows.extend(
                            read.iter()
                                .map(|it| format!("  {} --> n{index}", topic(shown(it)))),
                        );
                    }
                    NodeKind::Sink(Some(it), _) => {
                        arrows.push(format!("  n{index} --> {}", topic(shown(it))))
                    }
                    _ => {}
                }
            }
            lines.push("  end".to_owned());
        }
        for id in plan.global_stores() {
            arrows.push(format!(
                "  {} --> {}",
                topic(plan.topic_of(id).to_string()),
                store(id)
            ));
        }
        lines.extend(
            topics
                .iter()
                .map(|(name, id)| format!("  t{id}[/{}/]", quoted(name))),
        );
        lines.append(&mut arrows);
        Ok(lines.join("\n") + "\n")
    }
}

fn described(plan: &Plan, index: usize) -> Vec<String> {
    let (node, name) = (&plan.nodes[index], &plan.nodes[index].name);
    let list = |names: Vec<&str>| {
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(", ")
        }
    };
    let children = plan.nodes.iter().filter(|other| other.parents.contains(&index));
    let children = format!("      --> {}", list(children.map(|child| &*child.name).collect()));
    let parents = node.parents.iter().map(|parent| &*plan.nodes[*parent].name);
    let parents = format!("      <-- {}", list(parents.collect()));
    match &node.kind {
        NodeKind::Source(topics, _) => {
            let topics: Vec<String> = topics.iter().map(shown).collect();
            vec![
                format!("    Source: {name} (topics: [{}])", topics.join(", ")),
                children,
            ]
        }
        NodeKind::Processor(_) => {
            let stores: Vec<&str> = node.stores.iter().map(|id| &*plan.stores[id.0].name).collect();
            vec![
                format!("    Processor: {name} (stores: [{}])", stores.join(", ")),
                children,
                parents,
            ]
        }
        NodeKind::Sink(Some(topic), _) => {
            vec![format!("    Sink: {name} (topic: {})", shown(topic)), parents]
        }
        NodeKind::Sink(None, _) => vec![format!("    Sink: {name} (extractor class: a function)"), parents],
    }
}

/// A topic's name without the application's.
fn shown(topic: &Topic) -> String {
    match topic {
        Topic::Named(name) => name.clone(),
        Topic::Repartition(name) => format!("{name}-repartition"),
    }
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "#quot;"))
}
