//! A crowd of the classic protocol. The first member leads, and has the generation to itself until all others wait.

use anyhow::{Context as _, Result, bail, ensure};
use harness::raw::{Answer, Frame};
use harness::requests;
use rustix::process::{Resource, getrlimit};

use super::{Crowd, FULL, Line};

const MEMBER_ID_REQUIRED: i16 = 79;
/// The one that asks for ids, and the neighbour's.
const OTHER_CONNECTIONS: u64 = 2;

struct Member {
    number: usize,
    id: String,
    line: Option<Line>,
}

/// What a JoinGroup is answered with.
struct Joined {
    code: i16,
    generation: i32,
    id: String,
    is_leader: bool,
    /// How many members the leader is told of.
    members: usize,
}

/// As Kafka's consumers write it, in its first version.
pub(super) fn subscription(crowd: &Crowd<'_>, member: usize) -> Vec<u8> {
    let (mut bytes, names) = (Frame(Vec::new()), crowd.named_by(member));
    bytes.i16(0);
    bytes.i32(names.len() as i32);
    for name in names {
        bytes.i16(name.len() as i16);
        bytes.0.extend_from_slice(name.as_bytes());
    }
    bytes.i32(-1);
    bytes.0
}

fn join(crowd: &Crowd<'_>, member: usize, id: &str) -> Frame {
    requests::join_group(crowd.group, id, &subscription(crowd, member))
}

fn joined(answer: &[u8]) -> Result<Joined> {
    let mut answer = Answer::new(answer);
    let (_throttle, code, generation) = (answer.i32()?, answer.i16()?, answer.i32()?);
    let (_protocol, leader, id) = (answer.bytes()?, answer.string()?, answer.string()?);
    Ok(Joined {
        code,
        generation,
        is_leader: leader == id,
        id,
        members: answer.length()?.unwrap_or(0),
    })
}

/// LeaveGroup 4.
fn leave(crowd: &Crowd<'_>, members: &[Member]) -> Frame {
    let mut frame = Frame::new(13, 4);
    frame.bytes(crowd.group.as_bytes());
    frame.array(members.len());
    for Member { id, .. } in members {
        frame.bytes(id.as_bytes());
        frame.null();
        frame.end();
    }
    frame.end();
    frame
}

/// Has all ask for an id, and then join with it. Yields those who got one.
fn knock(crowd: &Crowd<'_>, line: &mut Line) -> Result<Vec<Member>> {
    let mut members = Vec::new();
    for number in 0..crowd.members {
        let Joined { code, id, .. } = joined(&line.call(join(crowd, number, ""))?)?;
        match code {
            FULL => continue,
            MEMBER_ID_REQUIRED => {}
            code => bail!("who asks for an id is told error {code}"),
        }
        if number == 0 {
            let code = joined(&line.call(join(crowd, 0, &id))?)?.code;
            ensure!(code == 0, "the first member is told error {code}");
        }
        members.push(Member {
            number,
            id,
            line: None,
        });
    }
    // Else the leader is never accepted, and all wait for it.
    let needed = 2 * (members.len() as u64 + OTHER_CONNECTIONS);
    ensure!(
        getrlimit(Resource::Nofile)
            .current
            .is_none_or(|most| most >= needed),
        "a node takes half its open files as connections: raise `ulimit -Hn` to {needed}, or give fewer --members"
    );
    // The leader last. While an id is out that nobody has joined with, the rebalance goes on.
    for member in members.iter_mut().rev() {
        let mut own = crowd.connect()?;
        own.send(join(crowd, member.number, &member.id))?;
        member.line = Some(own);
    }
    Ok(members)
}

/// Yields how many were let in. They have left by then.
pub(super) fn gather(crowd: &Crowd<'_>, settled: &mut dyn FnMut()) -> Result<usize> {
    let mut line = crowd.connect()?;
    let (mut members, mut views) = (Vec::new(), Vec::new());
    for mut member in knock(crowd, &mut line)? {
        let mut own = member.line.take().context("a member has not joined")?;
        let view = joined(&own.receive()?)?;
        if view.code != FULL {
            ensure!(view.code == 0, "a member is told error {}", view.code);
            members.push(member);
            views.push(view);
        }
    }
    // A full group rejects the last to join. If that is the first member, another one leads.
    let leader = views.iter().find(|view| view.is_leader);
    let Some(leader) = leader.filter(|view| view.members == members.len()) else {
        bail!("the leader does not know all {} members", members.len());
    };
    // Each is assigned its own id: the coordinator does not read that.
    let all: Vec<(&str, &str)> = members.iter().map(|it| (&*it.id, &*it.id)).collect();
    // The leader first, because the others wait for its assignment.
    let followers = members.iter().map(|it| &it.id).filter(|id| **id != leader.id);
    for id in [&leader.id].into_iter().chain(followers) {
        let assigned = if *id == leader.id { &all[..] } else { &[] };
        let answer = line.call(requests::sync_group(crowd.group, leader.generation, id, assigned))?;
        let mut answer = Answer::new(&answer);
        answer.i32()?;
        answer.no_error()?;
        ensure!(
            answer.bytes()? == id.as_bytes(),
            "a member has another's assignment"
        );
    }
    settled();
    line.call(leave(crowd, &members))?;
    Ok(members.len())
}
