//! This node as its ensemble of ZooKeeper sees it (`docs/design/quorum.md`).

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_runtime::halt::Halt;
use controller::fence_expired_brokers;
use metadata::Image;
use metadata_zookeeper::Host;
use model::BrokerId;
use quorum::raft::{Input, LogPoint, Request, Response};
use tokio::sync::oneshot;

use super::host::Controller;
use crate::metadata::MetadataCache;

/// See the module.
pub(super) struct Coordinated {
    controller: Controller,
    metadata: Arc<MetadataCache>,
    halt: Arc<Halt>,
}

impl Coordinated {
    pub(super) fn boxed(
        controller: &Controller,
        metadata: &Arc<MetadataCache>,
        halt: &Arc<Halt>,
    ) -> Box<dyn Host> {
        Box::new(Coordinated {
            controller: controller.clone(),
            metadata: metadata.clone(),
            halt: halt.clone(),
        })
    }
}

impl Host for Coordinated {
    fn tell(&self, input: Input) {
        self.controller.tell(input);
    }

    fn ask(&self, request: Request) -> oneshot::Receiver<Response> {
        self.controller.asked(request)
    }

    fn latest_snapshot(&self) -> oneshot::Receiver<Option<LogPoint>> {
        self.controller.look(|node| node.member().latest_snapshot())
    }

    fn is_followed(&self) -> oneshot::Receiver<bool> {
        self.controller.look(|node| node.raft().is_followed())
    }

    fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    fn present(&self, brokers: BTreeSet<BrokerId>) {
        drop(self.controller.ask_for_node(move |context, sessions, now_ms| {
            sessions.admit_only(brokers);
            let decision = fence_expired_brokers(context, sessions, now_ms);
            for BrokerId(broker) in &decision.reply {
                tracing::warn!(
                    event = "broker_session_expired",
                    broker,
                    "fencing broker {broker}: its ZooKeeper session ended, or it stopped sending heartbeats"
                );
            }
            decision
        }));
    }

    fn halt(&self, why: String) {
        self.halt.call(why);
    }
}
