//! Which topics the members that subscribe by a pattern may know of. That is not in the log: each heartbeat says it anew, and
//! until a member's has come, it is believed to see what its pattern had matched before.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use model::SharedMap;

use super::Consumers;
use crate::catalog::fnv;
use crate::record::TopicNames;
use crate::recorded::Facts;

/// What the rules of access let somebody see. Never asked under a shard's lock.
pub trait Sight: Debug + Send + Sync {
    /// Whether it may describe a topic.
    fn sees(&self, topic: &str) -> bool;
}

/// A member as the rules of access know it.
#[derive(Clone, Debug)]
pub struct Viewer {
    /// The same for members that see the same by the same rules.
    pub who: Arc<str>,
    /// Grows when the rules change.
    pub rules_version: i64,
    /// What it sees by them.
    pub sight: Arc<dyn Sight>,
}

/// The viewers of a group. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Viewers {
    /// With the pattern of each.
    by_member: SharedMap<Arc<str>, (Arc<str>, Viewer)>,
    /// Counts what makes matches out of date.
    pub(super) changes: u64,
}

/// Members with a pattern, by the topics that it gives them.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Places of members, in order.
    pub(super) circles: BTreeMap<TopicNames, Vec<usize>>,
    /// Of who sees less than others with the same pattern; 0 where nobody does.
    pub(super) hash: i64,
}

impl Viewers {
    /// Takes what a heartbeat says. Whether the member may see other topics now.
    pub(super) fn note(&mut self, member: &Arc<str>, pattern: &Arc<str>, viewer: &Viewer) -> bool {
        if pattern.is_empty() {
            self.forget(member);
            return false;
        }
        let before = self
            .by_member
            .insert(member.clone(), (pattern.clone(), viewer.clone()));
        let is_news = before.is_none_or(|(was_for, was)| {
            was_for != *pattern || was.who != viewer.who || was.rules_version != viewer.rules_version
        });
        self.changes += u64::from(is_news);
        is_news
    }

    pub(super) fn forget(&mut self, member: &str) {
        self.by_member.remove(member);
    }

    /// Leaves of what each pattern has matched the topics that any of its members sees, and yields who sees which.
    pub(super) fn narrow(
        &self,
        facts: &Facts<Consumers>,
        matched: &mut BTreeMap<Arc<str>, TopicNames>,
    ) -> Seen {
        let mut seen = Seen::default();
        for (pattern, alike) in self.by_pattern(facts) {
            let Some(all) = matched.get_mut(pattern) else {
                continue;
            };
            let before = facts.own.patterns.get(pattern);
            let (mut any, mut views) = (TopicNames::new(), Vec::new());
            for (who, (viewer, places)) in alike {
                let sees = |name: &&Arc<str>| match viewer {
                    Some(viewer) => viewer.sight.sees(name),
                    None => before.is_some_and(|it| it.topics.contains(*name)),
                };
                let topics: TopicNames = all.iter().filter(sees).cloned().collect();
                let names = topics.iter().flat_map(|name| name.bytes().chain([0]));
                views.push((topics.len(), fnv(who.bytes().chain(names))));
                any.extend(topics.iter().cloned());
                seen.circles.entry(topics).or_default().extend(places);
            }
            let lesser = views.into_iter().filter(|(count, _)| *count < any.len());
            seen.hash = lesser.fold(seen.hash, |sum, (_, hash)| sum.wrapping_add(hash));
            *all = any;
        }
        seen.circles
            .values_mut()
            .for_each(|places| places.sort_unstable());
        seen
    }

    /// The members of each pattern, by who they are: the rules are asked once for a thousand that are the same.
    fn by_pattern<'a>(&'a self, facts: &'a Facts<Consumers>) -> BTreeMap<&'a str, Alike<'a>> {
        let mut all = BTreeMap::<&str, Alike<'_>>::new();
        for (place, (id, member)) in facts.members.iter().enumerate() {
            let viewer = self.by_member.get(id).map(|(_, viewer)| viewer);
            let alike = all.entry(&member.pattern).or_default();
            let (newest, places) = alike.entry(viewer.map_or("", |it| &it.who)).or_default();
            if viewer.map(|it| it.rules_version) > newest.map(|it| it.rules_version) {
                *newest = viewer;
            }
            places.push(place);
        }
        all
    }
}

/// By who they are: the one that knows the newest rules, and the places of all.
type Alike<'a> = BTreeMap<&'a str, (Option<&'a Viewer>, Vec<usize>)>;
