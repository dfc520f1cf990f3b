//! What becomes of requests to the bucket: they take time, fail, lose their responses, and are applied after they have failed.

use model::BrokerId;
use tiering::{Failure, Request};

use super::super::bucket::{Call, CallResult, failure};
use super::{Event, World};
use crate::report::Moment;
use crate::violation::Violation;

/// The longest time by which a request is late, or a client waits for a response.
const LATE_MS: u64 = 3_000;

/// A request of a process.
pub(super) type Caller = (BrokerId, u64, Call);

impl World {
    pub(super) fn call_bucket(&mut self, caller: Caller, request: Request) {
        let Some(tiered) = self.config.tiered else { return };
        let is_faulty = !self.rests && self.random.one_in(tiered.fault_one_in);
        let fault = is_faulty.then(|| self.random.below(5));
        let delay_ms = self.within(if matches!(fault, Some(0 | 1)) {
            LATE_MS
        } else {
            tiered.delay_ms
        });
        let failed = match fault {
            _ if self.store.is_down() => Some(Failure::Unavailable),
            // A retry inside the client meets what the first attempt has written.
            Some(2) if matches!(request, Request::Swap(..)) => Some(Failure::Conflict),
            Some(1..) => Some(Failure::Unavailable),
            Some(0) | None => None,
        };
        if let Some(failed) = failed {
            // With fault 1 the failure mostly comes before the request is applied.
            let after_ms = self.within(tiered.delay_ms) + if fault == Some(1) { 0 } else { delay_ms };
            self.post(
                after_ms,
                Event::BucketResult(caller, Box::new(failure(failed, &request))),
            );
        }
        if !self.store.is_down() && fault != Some(4) {
            self.late_until_ms = self
                .late_until_ms
                .max(fault.map_or(0, |_| self.now_ms + delay_ms));
            self.post(
                delay_ms,
                Event::BucketRequest(failed.is_none().then_some(caller), Box::new(request)),
            );
        }
    }

    /// A request arrives. Without a caller its response is lost.
    pub(super) fn apply_in_bucket(
        &mut self,
        caller: Option<Caller>,
        request: &Request,
    ) -> Result<(), Violation> {
        let result = self.store.objects.apply(request);
        self.tell(|| {
            format!(
                "bucket: {} for {caller:?}: {:?}",
                request.describe(),
                result.as_ref().err()
            )
        });
        if result.is_ok() {
            self.witness.look_at_bucket(&self.store.objects, request)?;
            if caller.is_none() && matches!(request, Request::Swap(..)) {
                self.report.coverage.note(Moment::SwapResponseLost);
            }
        }
        if let Some(caller) = caller {
            let delay_ms = self.within(self.config.tiered.map_or(0, |it| it.delay_ms));
            self.post(delay_ms, Event::BucketResult(caller, Box::new(result)));
        }
        Ok(())
    }

    pub(super) fn bucket_responded(
        &mut self,
        (id, life, call): Caller,
        result: CallResult,
    ) -> Result<(), Violation> {
        self.with_node(id, life, |node, now_ms| {
            node.bucket_responded(call, result, now_ms)
        })
    }

    /// An outage begins or ends.
    pub(super) fn disturb_bucket(&mut self) {
        let is_down = !self.rests && !self.store.is_down();
        self.store.set_down(is_down);
        if is_down {
            self.report.coverage.note(Moment::BucketDown);
        }
        if !self.rests {
            let pause_ms = self.within(if is_down { 3_000 } else { 8_000 });
            self.post(pause_ms, Event::DisturbBucket);
        }
    }

    /// Why tiering is not at rest, if it is not.
    pub(super) fn unrest_of_bucket(&self) -> Option<String> {
        self.config.tiered?;
        let mut nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
        let of_nodes = nodes.find_map(|node| node.tiering_unsettled());
        of_nodes.or_else(|| {
            self.witness
                .orphan(&self.store.objects)
                .map(|key| format!("{key} is an orphan"))
        })
    }
}
