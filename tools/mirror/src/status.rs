//! How far the copies are, as both clusters tell it. No mirror has to run, and nothing is changed.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, IsolationLevel, OffsetSpec};
use model::TopicPartition;

use crate::progress::{Ends, Notice, NoticeKind, Progress};
use crate::topics::{Purpose, Survey};
use crate::{Mirror, MirrorError};

/// An offset of each partition whose leader tells it.
pub(crate) async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<TopicPartition, i64>, ClientError> {
    let wanted = partitions.iter().map(|it| (it.clone(), spec)).collect();
    let found = client.list_offsets(&wanted, isolation).await?.into_iter();
    Ok(found
        .filter_map(|(partition, it)| Some((partition, it.ok()?.offset?)))
        .collect())
}

impl Mirror {
    /// Where each partition ends on both sides, and which topics are not copied.
    pub async fn status(&self) -> Result<Progress, MirrorError> {
        Ok(self.look().await?.1)
    }

    pub(crate) async fn look(&self) -> Result<(Survey, Progress), MirrorError> {
        let survey = self.survey(Purpose::Look, &BTreeSet::new()).await?;
        let mut all = Vec::new();
        for (name, pair) in &survey.pairs {
            all.extend((0..pair.partitions).map(|index| TopicPartition::new(name.clone(), index)));
        }
        // The target first: else a running mirror would seem to be ahead of its source.
        let (latest, committed) = (OffsetSpec::Latest, IsolationLevel::ReadCommitted);
        let target = offsets(&self.target, &all, latest, committed)
            .await
            .map_err(MirrorError::Target)?;
        let source = offsets(&self.source, &all, latest, committed)
            .await
            .map_err(MirrorError::Source)?;
        let mut progress = Progress {
            topics: survey.pairs.len(),
            notices: survey.notices.clone(),
            ..Progress::default()
        };
        for topic in &survey.undecided {
            let text =
                "the topic's configuration is currently unavailable on the source or target".to_owned();
            progress
                .notices
                .push(Notice::new(NoticeKind::Missed, topic, text));
        }
        for partition in all {
            let (source, target) = (source.get(&partition).copied(), target.get(&partition).copied());
            let notice = match source.zip(target) {
                None => Some((
                    NoticeKind::Missed,
                    "a leader did not return the log end offset".to_owned(),
                )),
                Some((source, target)) if source < target => Some((
                    NoticeKind::Stopped,
                    format!(
                        "the target is ahead of the source (offset {target} > {source}): the source was \
                         truncated"
                    ),
                )),
                Some(_) => None,
            };
            progress
                .notices
                .extend(notice.map(|(kind, text)| Notice::new(kind, &partition, text)));
            progress.partitions.insert(partition, Ends { source, target });
        }
        Ok((survey, progress))
    }
}
