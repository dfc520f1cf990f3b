//! The offsets of old consumers become those of groups. What the old brokers keep for a group goes before them.

use std::collections::{BTreeMap, BTreeSet};

use client::{CommittedOffset, TopicPartition};

use crate::ImportError;
use crate::making::{Done, Import, Kind, Outcome, UNCOPIED};
use crate::report::ConsumerOffset;

/// Stands beside an offset that an import has set, and a later one may move.
const MARK: &str = "from ZooKeeper";

impl Import<'_> {
    /// In the topics that are `uncopied`, an offset would pass over other records.
    pub(crate) async fn make_offsets(&self, uncopied: &BTreeSet<&str>) -> Result<Vec<Done>, ImportError> {
        let mut groups: BTreeMap<&str, Vec<&ConsumerOffset>> = BTreeMap::new();
        for offset in self.report.consumer_offsets.iter().filter(|it| it.verdict.taken) {
            groups.entry(&offset.group).or_default().push(offset);
        }
        let mut done = Vec::new();
        for (group, offsets) in groups {
            let named = |(it, outcome)| Kind::ConsumerOffset.done(format!("{group} in {it}"), outcome);
            done.extend(
                self.make_offsets_of(group, &offsets, uncopied)
                    .await?
                    .into_iter()
                    .map(named),
            );
        }
        Ok(done)
    }

    async fn make_offsets_of(
        &self,
        group: &str,
        offsets: &[&ConsumerOffset],
        uncopied: &BTreeSet<&str>,
    ) -> Result<BTreeMap<TopicPartition, Outcome>, ImportError> {
        let had = self.target.committed_offsets(group).await?;
        let of_brokers = match &self.source {
            Some(source) => source
                .committed_offsets(group)
                .await
                .map_err(ImportError::Source)?,
            None => BTreeMap::new(),
        };
        let (mut outcomes, mut wanted) = (BTreeMap::new(), BTreeMap::new());
        for it in offsets {
            let partition = TopicPartition::new(it.topic.as_str(), it.partition);
            let outcome = match had.get(&partition) {
                _ if uncopied.contains(it.topic.as_str()) => Outcome::Refused(UNCOPIED.to_owned()),
                Some(had) if had.offset == it.offset || of_brokers.contains_key(&partition) => Outcome::There,
                Some(had) if had.metadata != MARK => {
                    Outcome::Conflict(format!("the target has offset {}, not {}", had.offset, it.offset))
                }
                _ => {
                    let offset = CommittedOffset {
                        offset: it.offset,
                        leader_epoch: -1,
                        metadata: MARK.to_owned(),
                    };
                    wanted.insert(partition.clone(), offset);
                    Outcome::Made
                }
            };
            outcomes.insert(partition, outcome);
        }
        if wanted.is_empty() {
            return Ok(outcomes);
        }
        match self.target.alter_offsets(group, &wanted).await {
            Ok(each) => {
                let refused = each.into_iter().filter_map(|(it, set)| Some((it, set.err()?)));
                outcomes.extend(refused.map(|(it, error)| (it, Outcome::Refused(error.to_string()))));
            }
            Err(error) => {
                let outcome = Outcome::of(Err(error))?;
                outcomes.extend(wanted.into_keys().map(|it| (it, outcome.clone())));
            }
        }
        Ok(outcomes)
    }
}
