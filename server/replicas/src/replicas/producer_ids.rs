//! Producer ids: handed out from blocks that the controller gives, each block once (rule 134).
//!
//! The next block is asked for while the last ids of this one are handed out, and nobody's thread waits for it: whoever
//! comes when there is no id left is answered when the controller is.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use model::ProducerId;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Gives back the block that was asked for; `None` when the controller gives none now.
pub(crate) type BlockCame = Box<dyn FnOnce(Option<Range<i64>>) + Send>;

/// Asks the controller for a block, and returns at once.
pub(crate) type AskForBlock = Box<dyn Fn(BlockCame) + Send + Sync>;

/// With so many ids left the next block is asked for: more producers than start while the controller is busy.
const LOW: i64 = 500;

/// The ids of this broker.
pub struct ProducerIds {
    ask: AskForBlock,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    block: Range<i64>,
    /// Used once `block` is used up.
    next: Range<i64>,
    is_asking: bool,
    waiting: VecDeque<oneshot::Sender<Option<ProducerId>>>,
}

/// An id that nobody had.
#[derive(Debug)]
pub enum Taken {
    /// It.
    Now(ProducerId),
    /// It comes with the next block; `None` comes when there is none.
    Later(oneshot::Receiver<Option<ProducerId>>),
}

impl ProducerIds {
    pub fn new(ask: AskForBlock) -> Arc<ProducerIds> {
        Arc::new(ProducerIds {
            ask,
            state: Mutex::default(),
        })
    }

    /// An id that nobody had. Never blocks.
    pub fn take(self: &Arc<Self>) -> Taken {
        let mut state = self.state.lock();
        let taken = match state.take() {
            Some(id) => Taken::Now(id),
            None => {
                let (sender, receiver) = oneshot::channel();
                state.waiting.push_back(sender);
                Taken::Later(receiver)
            }
        };
        let must_ask = state.must_ask();
        drop(state);
        if must_ask {
            self.ask();
        }
        taken
    }

    fn ask(self: &Arc<Self>) {
        let ids = self.clone();
        (self.ask)(Box::new(move |block| ids.came(block)));
    }

    /// The controller has answered: those who wait have theirs, in their order.
    fn came(self: &Arc<Self>, block: Option<Range<i64>>) {
        let mut state = self.state.lock();
        state.is_asking = false;
        let gives_none = block.is_none();
        state.next = block.unwrap_or_default();
        let mut answers = Vec::new();
        while !state.waiting.is_empty() {
            let id = state.take();
            if id.is_none() && !gives_none {
                break;
            }
            answers.extend(state.waiting.pop_front().map(|waiting| (waiting, id)));
        }
        // More may have waited than the block had ids.
        let must_ask = !gives_none && state.must_ask();
        drop(state);
        for (waiting, id) in answers {
            // A connection that is gone loses its id, of which there are enough.
            let _ = waiting.send(id);
        }
        if must_ask {
            self.ask();
        }
    }
}

impl State {
    fn take(&mut self) -> Option<ProducerId> {
        if self.block.is_empty() {
            self.block = std::mem::take(&mut self.next);
        }
        self.block.next().map(ProducerId)
    }

    /// Whether it is time for the next block, and nobody has asked for it. Who is told so has to.
    fn must_ask(&mut self) -> bool {
        let is_low = self.next.is_empty() && self.block.end - self.block.start <= LOW;
        let must_ask = is_low && !self.is_asking;
        self.is_asking |= must_ask;
        must_ask
    }
}

impl std::fmt::Debug for ProducerIds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProducerIds").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// A controller that answers when the test says so.
    fn ids() -> (Arc<ProducerIds>, Arc<Mutex<Vec<BlockCame>>>) {
        let asked = Arc::<Mutex<Vec<BlockCame>>>::default();
        let questions = asked.clone();
        let ids = ProducerIds::new(Box::new(move |came| questions.lock().push(came)));
        (ids, asked)
    }

    fn answer(asked: &Mutex<Vec<BlockCame>>, block: Option<Range<i64>>) {
        let came = asked.lock().remove(0);
        came(block);
    }

    fn now(taken: Taken) -> i64 {
        match taken {
            Taken::Now(id) => id.0,
            Taken::Later(_) => panic!("the block is not used up"),
        }
    }

    fn later(taken: Taken) -> oneshot::Receiver<Option<ProducerId>> {
        match taken {
            Taken::Later(receiver) => receiver,
            Taken::Now(id) => panic!("{id:?} comes from nowhere"),
        }
    }

    #[test]
    fn who_comes_before_the_first_block_waits_for_it_and_holds_up_nobody() {
        let (ids, asked) = ids();
        let mut waiting: Vec<_> = (0..4).map(|_| later(ids.take())).collect();
        assert_eq!(asked.lock().len(), 1, "one question for all");
        answer(&asked, Some(0..3));
        answer(&asked, Some(7_000..8_000));
        let given: Vec<_> = waiting.iter_mut().map(|id| id.try_recv().unwrap()).collect();
        assert_eq!(given, [0, 1, 2, 7_000].map(|id| Some(ProducerId(id))));
        assert_eq!(now(ids.take()), 7_001);
    }

    #[test]
    fn the_next_block_is_there_before_this_one_is_used_up() {
        let (ids, asked) = ids();
        let first = later(ids.take());
        answer(&asked, Some(0..1_000));
        drop(first);
        for id in 1..1_000 {
            assert_eq!(now(ids.take()), id);
            if id == 700 {
                answer(&asked, Some(5_000..6_000));
            }
        }
        assert_eq!(now(ids.take()), 5_000);
        assert!(asked.lock().is_empty());
    }

    #[test]
    fn without_a_block_nobody_waits_for_ever_and_the_next_one_asks_again() {
        let (ids, asked) = ids();
        let mut waiting = later(ids.take());
        answer(&asked, None);
        assert_eq!(waiting.try_recv(), Ok(None));
        let mut waiting = later(ids.take());
        answer(&asked, Some(9..1_000));
        assert_eq!(waiting.try_recv(), Ok(Some(ProducerId(9))));
    }

    #[test]
    fn no_id_is_given_twice_whoever_asks_at_the_same_time() {
        let next = Mutex::new(0);
        let ids = ProducerIds::new(Box::new(move |came| {
            let mut next = next.lock();
            *next += 1_000;
            let block = *next..*next + 3;
            drop(next);
            came(Some(block));
        }));
        let taken = Mutex::new(Vec::new());
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..200 {
                        let id = match ids.take() {
                            Taken::Now(id) => Some(id),
                            Taken::Later(id) => id.blocking_recv().unwrap(),
                        };
                        taken.lock().extend(id);
                    }
                });
            }
        });
        let taken = taken.into_inner();
        let different: BTreeSet<i64> = taken.iter().map(|id| id.0).collect();
        assert_eq!((different.len(), taken.len()), (1_600, 1_600));
    }
}
