//! A crowd whose coordinator assigns. All join, and then send heartbeats in rounds until one round brings no news.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use harness::raw::{Answer, Frame};

use super::{Crowd, FULL, Kind, Line, Reads};

/// The connections that members share.
const LINES: usize = 16;
/// Of a streams application: the topics of a subtopology, and the members of a process.
const SOURCES: usize = 5;
const THREADS: usize = 10;
/// One in so many answers queries. Each member is told of all that do, so with all of them the answers would take gigabytes.
const ENDPOINT_ONE_IN: usize = 100;
const LEAVES: i32 = -1;

/// Partitions by the id of their topic, or tasks by that of their subtopology.
type Held = Vec<(Vec<u8>, Vec<i32>)>;

#[derive(Default)]
struct Member {
    number: usize,
    epoch: i32,
    held: Held,
    endpoints_epoch: i32,
    /// Whether the last answer has changed any of that.
    has_news: bool,
    is_refused: bool,
}

fn names(frame: &mut Frame, names: &[String]) {
    frame.array(names.len());
    names.iter().for_each(|name| frame.bytes(name.as_bytes()));
}

impl Member {
    /// ConsumerGroupHeartbeat 1, ShareGroupHeartbeat 1 or StreamsGroupHeartbeat 0.
    fn request(&self, crowd: &Crowd<'_>) -> Frame {
        let mut frame = match crowd.kind {
            Kind::Share => Frame::new(76, 1),
            Kind::Streams => Frame::new(88, 0),
            Kind::Consumer | Kind::Classic => Frame::new(68, 1),
        };
        frame.bytes(crowd.group.as_bytes());
        frame.bytes(format!("m{}", self.number).as_bytes());
        frame.i32(self.epoch);
        match crowd.kind {
            Kind::Share => {
                frame.null();
                self.subscribe(crowd, &mut frame);
            }
            Kind::Streams => self.as_thread(crowd, &mut frame),
            Kind::Consumer | Kind::Classic => {
                frame.null();
                frame.null();
                frame.i32(if self.epoch == 0 { 1_800_000 } else { -1 });
                self.subscribe(crowd, &mut frame);
                match self.epoch == 0 && crowd.named_by(self.number).is_empty() {
                    true => frame.bytes(b"t[0-9]+"),
                    false => frame.null(),
                }
                frame.null();
                self.own(crowd, &mut frame);
            }
        }
        frame.end();
        frame
    }

    fn subscribe(&self, crowd: &Crowd<'_>, frame: &mut Frame) {
        match self.epoch {
            0 => names(frame, crowd.named_by(self.number)),
            _ => frame.null(),
        }
    }

    fn own(&self, crowd: &Crowd<'_>, frame: &mut Frame) {
        frame.array(self.held.len());
        for (id, partitions) in &self.held {
            match crowd.kind {
                Kind::Streams => frame.bytes(id),
                _ => frame.0.extend_from_slice(id),
            }
            frame.array(partitions.len());
            partitions.iter().for_each(|partition| frame.i32(*partition));
            frame.end();
        }
    }

    /// A thread of an application without state, whose processes answer queries.
    fn as_thread(&self, crowd: &Crowd<'_>, frame: &mut Frame) {
        let joins = self.epoch == 0;
        frame.i32(self.endpoints_epoch);
        frame.null();
        frame.null();
        frame.i32(if joins { 1_800_000 } else { -1 });
        frame.i8(if joins { 1 } else { -1 });
        if joins {
            frame.i32(0);
            frame.array(crowd.topics.len().div_ceil(SOURCES));
            for (id, sources) in crowd.topics.chunks(SOURCES).enumerate() {
                frame.bytes(id.to_string().as_bytes());
                names(frame, sources);
                (0..5).for_each(|_| frame.array(0));
                frame.end();
            }
            frame.end();
        }
        self.own(crowd, frame);
        (0..2).for_each(|_| frame.array(0));
        if joins {
            let process = format!("p{}", self.number / THREADS);
            frame.bytes(process.as_bytes());
            if self.number.is_multiple_of(ENDPOINT_ONE_IN) {
                frame.i8(1);
                frame.bytes(process.as_bytes());
                frame.i16(80);
                frame.end();
            } else {
                frame.i8(-1);
            }
        } else {
            frame.null();
            frame.i8(-1);
        }
        (0..3).for_each(|_| frame.null());
        frame.i8(0);
    }

    /// Sends a heartbeat, and does as it is told. Yields the code of the answer.
    fn beat(&mut self, crowd: &Crowd<'_>, line: &mut Line) -> Result<i16> {
        let answer = line.call(self.request(crowd))?;
        let mut answer = Answer::new(&answer);
        let (_throttle, code) = (answer.i32()?, answer.i16()?);
        if code != 0 {
            return Ok(code);
        }
        let (_message, _id) = (answer.bytes()?, answer.bytes()?);
        let (epoch, _interval) = (answer.i32()?, answer.i32()?);
        let (mut held, mut endpoints_epoch) = (None, 0);
        if crowd.kind == Kind::Streams {
            let _lag_and_interval: [u8; 8] = answer.number()?;
            for _ in 0..answer.length()?.unwrap_or(0) {
                let _status = (answer.number::<1>()?, answer.bytes()?, answer.number::<1>()?);
            }
            held = read_held(&mut answer, crowd.kind)?;
            let _copies = (
                read_held(&mut answer, crowd.kind)?,
                read_held(&mut answer, crowd.kind)?,
            );
            endpoints_epoch = answer.i32()?;
        } else if answer.number()? == [1] {
            held = read_held(&mut answer, crowd.kind)?;
        }
        let held = held.filter(|held| *held != self.held);
        self.has_news = held.is_some() || (epoch, endpoints_epoch) != (self.epoch, self.endpoints_epoch);
        (self.epoch, self.endpoints_epoch) = (epoch, endpoints_epoch);
        if let Some(held) = held {
            self.held = held;
        }
        Ok(0)
    }
}

fn read_held(answer: &mut Answer<'_>, kind: Kind) -> Result<Option<Held>> {
    let Some(count) = answer.length()? else {
        return Ok(None);
    };
    let one = |_| {
        let id = match kind {
            Kind::Streams => answer.bytes()?.to_vec(),
            _ => answer.number::<16>()?.to_vec(),
        };
        let partitions = (0..answer.length()?.unwrap_or(0)).map(|_| answer.i32());
        let partitions = partitions.collect::<Result<_>>()?;
        answer.number::<1>()?;
        Ok((id, partitions))
    };
    (0..count).map(one).collect::<Result<_>>().map(Some)
}

/// One heartbeat of each. Those who find the group full are gone after it.
fn round(crowd: &Crowd<'_>, lines: &mut [Line], members: &mut Vec<Member>) -> Result<()> {
    let each = members.len().div_ceil(lines.len()).max(1);
    let speak = |line: &mut Line, members: &mut [Member]| {
        for member in members {
            let code = member.beat(crowd, line)?;
            member.is_refused = code == FULL && member.epoch == 0;
            ensure!(code == 0 || member.is_refused, "a member is told error {code}");
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let parts = lines.iter_mut().zip(members.chunks_mut(each));
        let threads: Vec<_> = parts
            .map(|(line, part)| scope.spawn(|| speak(line, part)))
            .collect();
        let mut ends = threads.into_iter().map(|thread| thread.join());
        ends.try_for_each(|end| end.map_err(|_| anyhow!("a member has panicked"))?)
    })?;
    members.retain(|member| !member.is_refused);
    Ok(())
}

/// Whether all that is subscribed to is given out. No partition may have two owners, but in a share group.
fn is_given_out(crowd: &Crowd<'_>, members: &[Member]) -> Result<bool> {
    let held = || members.iter().flat_map(|member| &member.held);
    let different: BTreeSet<_> = held().collect();
    ensure!(
        crowd.kind == Kind::Share || different.len() == held().count(),
        "a partition has two owners"
    );
    let wanted = match (crowd.kind, crowd.reads) {
        (Kind::Streams, _) => crowd.topics.len().div_ceil(SOURCES),
        (_, Reads::One) => {
            let named = members.iter().flat_map(|member| crowd.named_by(member.number));
            named.collect::<BTreeSet<_>>().len()
        }
        _ => crowd.topics.len(),
    };
    // All partitions have an owner long before the last member has its share.
    let loads = || members.iter().map(|member| member.held.len());
    let is_even = crowd.reads != Reads::All || loads().max() <= loads().min().map(|least| least + 1);
    Ok(different.len() == wanted && is_even)
}

/// Yields how many were let in. They have left by then.
pub(super) fn gather(crowd: &Crowd<'_>, settled: &mut dyn FnMut()) -> Result<usize> {
    let mut lines: Vec<Line> = (0..LINES).map(|_| crowd.connect()).collect::<Result<_>>()?;
    let member = |number| Member {
        number,
        ..Member::default()
    };
    let mut members: Vec<Member> = (0..crowd.members).map(member).collect();
    loop {
        round(crowd, &mut lines, &mut members)?;
        if members.iter().all(|member| !member.has_news) {
            if is_given_out(crowd, &members)? {
                break;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }
    settled();
    members.iter_mut().for_each(|member| member.epoch = LEAVES);
    round(crowd, &mut lines, &mut members)?;
    Ok(members.len())
}

/// The one member of another consumer group.
pub(super) struct Neighbour<'a> {
    crowd: Crowd<'a>,
    line: Line,
    member: Member,
}

impl<'a> Neighbour<'a> {
    /// Waits until the coordinator serves.
    pub(super) fn join(beside: &Crowd<'a>) -> Result<Neighbour<'a>> {
        let crowd = Crowd {
            group: "neighbour",
            kind: Kind::Consumer,
            reads: Reads::One,
            ..*beside
        };
        let (mut line, mut member) = (crowd.connect()?, Member::default());
        while member.beat(&crowd, &mut line)? != 0 {
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(Neighbour { crowd, line, member })
    }

    /// Yields the longest that one of its heartbeats took.
    pub(super) fn watch(&mut self, is_over: &AtomicBool) -> Result<Duration> {
        let mut worst = Duration::ZERO;
        while !is_over.load(Ordering::Relaxed) {
            let began = Instant::now();
            let code = self.member.beat(&self.crowd, &mut self.line)?;
            ensure!(code == 0, "the neighbour is told error {code}");
            worst = worst.max(began.elapsed());
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(worst)
    }
}
