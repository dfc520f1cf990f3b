//! Applies committed metadata to the replicas of a simulated broker, one change at a time.

use metadata::image::{Partition, Topic};
use metadata::{Delta, Image};
use model::TopicPartition;
use node::truncation::Truncation;
use node::{PartitionKey, affected};
use planted::Plant;
use quorum_controller::Committed;
use replication::RoleByImage;

use super::{ANY_PROCESS, Alarm, Moment, Node, Order, Pause};
use crate::violation::Halt;

impl Node {
    pub(super) fn load(&mut self, now_ms: i64) -> Result<(), Halt> {
        let Some(committed) = self.to_load.pop_front() else {
            return Ok(());
        };
        if !self.to_load.is_empty() {
            self.orders.push(Order::Wake(Alarm::Load, Pause::Loader));
        }
        let Committed { image, delta } = *committed;
        if self.epoch.is_some() {
            self.act_on(&image, &delta, now_ms)?;
        }
        self.image = image;
        self.continue_startup(now_ms)
    }

    pub(super) fn act_on(&mut self, image: &Image, delta: &Delta, now_ms: i64) -> Result<(), Halt> {
        for id in affected::deleted_topics(delta) {
            self.delete(|(topic_id, _)| topic_id == id, now_ms)?;
        }
        let mut all = affected::changed_partitions(image, delta);
        all.extend(affected::led_with_changed_followers(image, delta, self.id));
        let names = affected::reconfigured_topics(image, delta, self.id);
        all.extend(
            image
                .topics
                .partitions()
                .filter(|(topic, ..)| names.contains(&&*topic.name)),
        );
        if affected::may_rebuild(delta, self.id) {
            let partitions = image.topics.partitions();
            all.extend(partitions.filter(|(topic, index, _)| self.logs.get((topic.id, *index)).is_none()));
        }
        for (topic, index, partition) in all {
            if partition.replicas.contains(&self.id) {
                self.logs.host(image, topic, index, now_ms)?;
                self.take_role(image, (topic, index, partition), now_ms);
            } else if !Plant::KeepRemoved.is_planted()
                && self.delete(|key| key == (topic.id, index), now_ms)?
            {
                self.orders.push(Order::Happened(Moment::Reassigned));
            }
        }
        Ok(())
    }

    /// Deletes replicas. Returns whether there were any.
    pub(super) fn delete(
        &mut self,
        is_gone: impl Fn(PartitionKey) -> bool,
        now_ms: i64,
    ) -> Result<bool, Halt> {
        let deleted = self.logs.delete(is_gone)?;
        deleted.iter().for_each(|key| self.follow(*key, None, now_ms));
        self.coordinators.has_new_roles = true;
        Ok(!deleted.is_empty())
    }

    fn take_role(
        &mut self,
        image: &Image,
        (topic, index, partition): (&Topic, i32, &Partition),
        now_ms: i64,
    ) {
        let tp = TopicPartition::new(topic.name.clone(), index);
        let (Some(hosted), woken) = (self.logs.partitions.get_mut(&tp), &mut self.logs.woken) else {
            return;
        };
        let (replica, key) = (&mut hosted.replica, hosted.key);
        let (led, followed) = (replica.leader_epoch(), replica.following());
        let own_minimum = usize::try_from(self.config.min_insync_replicas).unwrap_or(1);
        let mut role = RoleByImage::of(image, &topic.name, partition, self.id, own_minimum);
        if let RoleByImage::Leads(leadership) = &mut role {
            if Plant::CommitAlone.is_planted() {
                leadership.min_in_sync = 1;
            }
            leadership.is_recovering &= !Plant::ServeUnrecovered.is_planted();
            for member in leadership
                .members
                .iter_mut()
                .filter(|_| Plant::IgnoreBrokerEpochs.is_planted())
            {
                member.broker_epoch = Some(ANY_PROCESS);
            }
            hosted.joins.leads(leadership);
        }
        replica.take_role(&role, partition.partition_epoch, woken);
        if replica.leader_epoch() > led {
            self.orders.push(Order::Happened(Moment::Led));
        }
        if Plant::CutAtWatermark.is_planted()
            && let Some(position) = replica
                .follower_position()
                .filter(|it| Some(it.following) != followed)
        {
            let _ = self.logs.truncate(
                key,
                position.asked(),
                Truncation::To(position.high_watermark),
                now_ms,
            );
        }
        self.coordinators.has_new_roles = true;
        self.follow(key, partition.leader.filter(|leader| *leader != self.id), now_ms);
    }
}
