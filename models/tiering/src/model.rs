//! Transitions and invariants. The steps are those of `core/tiering/src/task`.

use stateright::{Model, Property};

use crate::state::{Access, Bucket, Leader, Manifest, Object, Request, State};

/// A rule that is left out. `README.md` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    UploadsUncommitted,
    DeletesEarly,
    Overwrites,
    IgnoresWriter,
    TrustsFailure,
    ServesUnfenced,
    SweepsLaterWriters,
}

#[derive(Clone, Copy, Debug)]
pub struct Tiering {
    pub epochs: usize,
    pub records: usize,
    /// The number of requests that fail.
    pub failures: u8,
    pub bug: Option<Bug>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Append,
    Commit,
    DeleteLocal,
    Load,
    Adopt,
    Fence,
    Upload,
    AddSegment,
    Trim,
    DeleteGarbage,
    Sweep,
}

/// What becomes of a write. A late one may never be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Answered,
    Late,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Step(usize, Step, Fate),
    Arrive(Request),
    /// A replica in the ISR with so many records is elected.
    Elect(usize),
    /// A replica with so many records of this earlier leader is elected.
    ElectUncleanly(usize, usize),
}

const LOCAL_STEPS: [Step; 5] = [Step::Append, Step::Commit, Step::DeleteLocal, Step::Load, Step::Adopt];
const WRITES: [Step; 6] = [Step::Fence, Step::Upload, Step::AddSegment, Step::Trim, Step::DeleteGarbage, Step::Sweep];

impl Tiering {
    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn local_step(&self, step: Step, leader: &mut Leader, bucket: &Bucket, is_newest: bool) -> Option<()> {
        let (length, is_known) = (leader.log.len(), matches!(leader.access, Access::Loaded | Access::Fenced));
        let may_commit = !leader.awaits_manifest && (is_newest || leader.keeps_followers);
        match step {
            Step::Append if !leader.awaits_manifest && length < self.records => leader.log.push(leader.epoch),
            Step::Commit if may_commit && usize::from(leader.committed) < length => leader.committed += 1,
            Step::DeleteLocal if self.has(Bug::DeletesEarly) => leader.local_start = leader.committed,
            Step::DeleteLocal if is_known && leader.matches() => {
                leader.local_start = leader.local_start.max(leader.manifest.end().min(leader.committed));
            }
            Step::Load if leader.access == Access::Unknown => {
                match bucket.manifest.writer > leader.epoch && !self.has(Bug::IgnoresWriter) {
                    true => leader.access = Access::Superseded,
                    false => (leader.access, leader.manifest) = (Access::Loaded, bucket.manifest.clone()),
                }
                let end = leader.manifest.end();
                leader.staged.take_if(|it| it.offset < end);
            }
            Step::Adopt if leader.awaits_manifest && leader.access == Access::Fenced => {
                if !leader.matches() {
                    (leader.log, leader.local_start) = (leader.manifest.records.clone(), leader.manifest.end());
                }
                (leader.awaits_manifest, leader.committed) = (false, leader.log.len() as u8);
            }
            _ => return None,
        }
        Some(())
    }

    /// The request of a step, if the leader takes that step now.
    fn request(&self, step: Step, leader: &mut Leader, bucket: &Bucket) -> Option<Request> {
        let mut next =
            Manifest { version: leader.manifest.version + 1, writer: leader.epoch, ..leader.manifest.clone() };
        let is_idle = leader.staged.is_none();
        match step {
            Step::Fence if leader.access == Access::Loaded => {}
            _ if leader.access != Access::Fenced || !leader.matches() => return None,
            Step::AddSegment => {
                let object = leader.staged.take()?;
                next.records.push(object.record);
                next.segments.insert(object);
            }
            Step::Trim if is_idle => {
                next.garbage.insert(next.segments.pop_first()?);
                next.start += 1;
            }
            Step::Upload if is_idle && (next.end() < leader.committed || self.has(Bug::UploadsUncommitted)) => {
                let record = *leader.log.get(next.records.len()).filter(|_| leader.local_start <= next.end())?;
                leader.uploads += 1;
                return Some(Request::Put(Object {
                    offset: next.end(),
                    record,
                    writer: leader.epoch,
                    nonce: leader.uploads,
                }));
            }
            Step::DeleteGarbage if is_idle && !next.garbage.is_empty() => {
                return Some(Request::Delete(std::mem::take(&mut leader.manifest.garbage)));
            }
            Step::Sweep if is_idle => {
                let mut orphans = &(&bucket.objects - &next.segments) - &next.garbage;
                orphans.retain(|it| it.writer <= leader.epoch || self.has(Bug::SweepsLaterWriters));
                return (!orphans.is_empty()).then_some(Request::Delete(orphans));
            }
            _ => return None,
        }
        Some(Request::Swap(next, (!self.has(Bug::Overwrites)).then_some(leader.manifest.version)))
    }

    fn write(&self, state: &mut State, (index, step, fate): (usize, Step, Fate)) -> Option<()> {
        let leader = &mut state.leaders[index];
        let staged = leader.staged;
        let request = self.request(step, leader, &state.bucket)?;
        let succeeded = fate == Fate::Answered && state.bucket.apply(request.clone());
        match &request {
            Request::Put(object) if succeeded => leader.staged = Some(*object),
            Request::Swap(manifest, _) if succeeded => {
                (leader.access, leader.manifest) = (Access::Fenced, manifest.clone())
            }
            Request::Swap(..)
                if self.has(Bug::TrustsFailure) && leader.access == Access::Fenced && fate == Fate::Late => {}
            Request::Swap(..) => (leader.access, leader.staged) = (Access::Unknown, staged),
            Request::Put(_) | Request::Delete(_) => {}
        }
        if fate == Fate::Late {
            state.failures += 1;
            state.late.insert(request);
        }
        Some(())
    }

    /// The new leader has deleted locally as much as the one that it followed.
    fn elect(&self, state: &mut State, from: usize, length: usize, awaits_manifest: bool) {
        let old = &state.leaders[from];
        let leader = Leader {
            epoch: state.leaders.len() as u8,
            log: old.log[..length].to_vec(),
            local_start: old.local_start.min(length as u8),
            committed: old.committed.min(length as u8),
            awaits_manifest: awaits_manifest && !self.has(Bug::ServesUnfenced),
            ..Leader::default()
        };
        state.leaders.push(leader);
    }
}

fn newest_serving(state: &State) -> Option<&Leader> {
    state.leaders.last().filter(|it| !it.awaits_manifest)
}

impl Model for Tiering {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { leaders: vec![Leader::default()], ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (index, leader) in state.leaders.iter().enumerate() {
            actions.extend(LOCAL_STEPS.into_iter().chain(WRITES).map(|step| Action::Step(index, step, Fate::Answered)));
            if state.failures < self.failures {
                actions.extend(WRITES.map(|step| Action::Step(index, step, Fate::Late)));
            }
            if state.leaders.len() < self.epochs {
                actions.extend((0..=leader.log.len()).map(|length| Action::ElectUncleanly(index, length)));
            }
        }
        if let Some(newest) = state.leaders.last().filter(|_| state.leaders.len() < self.epochs) {
            actions.extend((newest.committed.into()..=newest.log.len()).map(Action::Elect));
        }
        actions.extend(state.late.iter().cloned().map(Action::Arrive));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let (mut state, newest) = (state.clone(), state.leaders.len() - 1);
        match action {
            Action::Step(index, step, fate) if WRITES.contains(&step) => self.write(&mut state, (index, step, fate))?,
            Action::Step(index, step, _) => {
                self.local_step(step, &mut state.leaders[index], &state.bucket, index == newest)?
            }
            Action::Arrive(request) => {
                state.late.remove(&request);
                state.bucket.apply(request);
            }
            Action::Elect(length) => {
                let awaits_manifest = state.leaders[newest].awaits_manifest;
                self.elect(&mut state, newest, length, awaits_manifest);
            }
            Action::ElectUncleanly(from, length) => {
                state.leaders[newest].keeps_followers = true;
                self.elect(&mut state, from, length, true);
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("the manifest never goes back", |_, state: &State| !state.bucket.went_back),
            Property::always("the manifest's segments exist", |_, state: &State| {
                state.bucket.manifest.segments.is_subset(&state.bucket.objects)
            }),
            Property::always("the leader's log continues the manifest", |_, state: &State| {
                newest_serving(state).is_none_or(|it| it.log.starts_with(&state.bucket.manifest.records))
            }),
            Property::always("the manifest covers what was deleted locally", |_, state: &State| {
                newest_serving(state).is_none_or(|it| it.local_start <= state.bucket.manifest.end())
            }),
        ]
    }
}
