//! The trace: which requests are sent, in what order, over which connection.

use std::io::Write as _;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Result, bail};
use harness::node::Node;
use harness::program::{Printed as _, cli};
use harness::raw::{Answer, receive};
use harness::requests;
use nix::unistd::Pid;

use super::messages::{self, Fetch};
use super::threads::{self, holding, wait_until_idle, waking};

/// The longest that an answer takes, under callgrind on a busy machine.
const ANSWER_MAX: Duration = Duration::from_secs(60);
/// A request is sent in pieces that the loopback delivers whole, so that it always takes the same reads.
const PIECE: usize = 24 * KIB;
/// Within this time the log writer writes everything that is deferred.
const LOG_WRITER_PERIOD: Duration = Duration::from_secs(1);
const GROUP: &str = "counted";
const KIB: usize = 1024;

/// One kind of request, as it is counted.
pub(super) struct Row {
    pub(super) name: &'static str,
    kind: Kind,
    /// Requests before anything is counted.
    pub(super) warm_up: usize,
    /// Requests of a block.
    pub(super) requests: usize,
    /// Requests between two runs of the log writer, where it would otherwise run by the clock and change their cost.
    per_write_out: Option<usize>,
}

#[derive(Clone, Copy)]
enum Kind {
    /// To so many partitions of a topic, with a batch of so many bytes each.
    Produce {
        topic: &'static str,
        acks: i16,
        partitions: i32,
        bytes: usize,
    },
    /// Of so many bytes that are there.
    Fetch {
        bytes: i32,
    },
    /// A later round of a session in which nothing happened.
    IdleSession,
    /// One connection's fetch waits, another's small produce wakes it.
    Wake {
        topic: &'static str,
        acks: i16,
    },
    Heartbeat,
    Metadata {
        topic: &'static str,
    },
}

const fn row(name: &'static str, kind: Kind, requests: usize) -> Row {
    Row {
        name,
        kind,
        warm_up: requests,
        requests,
        per_write_out: None,
    }
}

const fn produce(topic: &'static str, acks: i16, partitions: i32, bytes: usize) -> Kind {
    Kind::Produce {
        topic,
        acks,
        partitions,
        bytes,
    }
}

impl Row {
    /// These requests may wake the log writer only once: the wake-up hands its lock to the stopped thread.
    const fn written_out_every(self, requests: usize) -> Row {
        Row {
            per_write_out: Some(requests),
            ..self
        }
    }

    /// All of them.
    pub(super) const ALL: [Row; 12] = [
        row(
            "produce 16 KiB, acks=1, pagecache",
            produce("plain", 1, 1, 16 * KIB),
            100,
        ),
        row(
            "produce 1 MiB, acks=1, pagecache",
            produce("plain", 1, 1, 1000 * KIB),
            8,
        ),
        row(
            "produce 16 KiB to each of 10 partitions, acks=1, pagecache",
            produce("plain", 1, 10, 16 * KIB),
            30,
        ),
        row(
            "produce 16 KiB, acks=all, fsync",
            produce("durable", -1, 1, 16 * KIB),
            100,
        ),
        row(
            "produce 1 MiB, acks=all, fsync",
            produce("durable", -1, 1, 1000 * KIB),
            4,
        )
        .written_out_every(1),
        row(
            "produce 16 KiB to each of 10 partitions, acks=all, fsync",
            produce("durable", -1, 10, 16 * KIB),
            21,
        )
        .written_out_every(7),
        row(
            "fetch of 64 KiB",
            Kind::Fetch {
                bytes: 64 * KIB as i32,
            },
            100,
        ),
        row(
            "produce 200 B, acks=1, pagecache, and the fetch it wakes",
            Kind::Wake {
                topic: "tail",
                acks: 1,
            },
            100,
        ),
        row(
            "produce 200 B, acks=all, fsync, and the fetch it wakes",
            Kind::Wake {
                topic: "durable-tail",
                acks: -1,
            },
            100,
        ),
        row("heartbeat", Kind::Heartbeat, 200),
        row(
            "metadata of a topic of 10 partitions",
            Kind::Metadata { topic: "plain" },
            200,
        ),
        // Last: the upkeep of its partitions would show in the others.
        row(
            "idle round of a fetch session of 1,000 partitions",
            Kind::IdleSession,
            8,
        ),
    ];
}

/// Two connections to the broker, and what a trace has to remember.
pub(super) struct Trace {
    pid: u32,
    network: Pid,
    syncer: Pid,
    binary: PathBuf,
    bootstrap: String,
    connection: TcpStream,
    /// Made anew for each row: what sends nothing for long is closed.
    other: TcpStream,
    now_ms: i64,
    /// The request of the row, where it is the same each time.
    request: Vec<u8>,
    session_id: i32,
    session_epoch: i32,
    offset: i64,
    answer: Vec<u8>,
}

impl Trace {
    /// Makes the topics of a few partitions and connects.
    pub(super) fn begin(node: &Node, pid: u32, binary: &Path) -> Result<Trace> {
        for (topic, partitions, durability) in [
            ("plain", 10, "pagecache"),
            ("durable", 10, "fsync"),
            ("tail", 1, "pagecache"),
            ("durable-tail", 1, "fsync"),
        ] {
            make_topic(binary, node.bootstrap(), topic, partitions, durability)?;
        }
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
        Ok(Trace {
            pid,
            network: threads::named(pid, "network-0")?,
            syncer: threads::named(pid, "syncer")?,
            binary: binary.to_owned(),
            bootstrap: node.bootstrap().to_owned(),
            connection: connect(node.bootstrap())?,
            other: connect(node.bootstrap())?,
            now_ms: i64::try_from(now.as_millis())?,
            request: Vec::new(),
            session_id: 0,
            session_epoch: 0,
            offset: 0,
            answer: Vec::new(),
        })
    }

    /// What has to be there before a row begins.
    pub(super) fn prepare(&mut self, row: &Row) -> Result<()> {
        self.offset = 0;
        self.other = connect(&self.bootstrap)?;
        self.request = match row.kind {
            Kind::Produce {
                topic,
                acks,
                partitions,
                bytes,
            } => messages::produce(topic, acks, partitions, &messages::batch(bytes, self.now_ms)),
            Kind::Wake { topic, acks } => messages::produce(topic, acks, 1, &messages::batch(0, self.now_ms)),
            Kind::Fetch { bytes } => messages::fetch(Fetch {
                topic: "plain",
                partitions: 1,
                offset: 0,
                max_bytes: bytes,
                max_wait_ms: 0,
                session: (0, -1),
            }),
            Kind::IdleSession => self.begin_session()?,
            Kind::Heartbeat => self.join()?,
            Kind::Metadata { topic } => requests::metadata(Some(topic)).finish(),
        };
        Ok(())
    }

    /// Sends a row's request so many times, and leaves the broker idle.
    pub(super) fn replay(&mut self, row: &Row, times: usize) -> Result<()> {
        match row.per_write_out {
            Some(requests) => (0..times / requests).try_for_each(|_| self.defer_and_write_out(row, requests)),
            None => self.repeat(row, times),
        }?;
        wait_until_idle(self.pid)
    }

    /// The log writer is stopped until it is overdue, so it empties the write buffers after the last request and not before.
    fn defer_and_write_out(&mut self, row: &Row, times: usize) -> Result<()> {
        holding(self.pid, threads::named(self.pid, "log-writer")?, || {
            let stopped = Instant::now();
            self.repeat(row, times)?;
            std::thread::sleep(LOG_WRITER_PERIOD.saturating_sub(stopped.elapsed()));
            Ok(())
        })
    }

    /// Sends each request when the previous one has its response.
    fn repeat(&mut self, row: &Row, times: usize) -> Result<()> {
        for _ in 0..times {
            match row.kind {
                Kind::Produce { partitions, .. } => self.produce(partitions)?,
                Kind::Fetch { bytes } => {
                    self.ask()?;
                    if self.answer.len() < bytes as usize / 2 {
                        bail!("{} bytes of {bytes}", self.answer.len());
                    }
                }
                Kind::IdleSession => {
                    self.request = messages::fetch(self.session_round());
                    self.session_epoch += 1;
                    self.ask()?;
                    self.fetched_session()?;
                }
                Kind::Wake { topic, acks } => self.wake(topic, acks)?,
                Kind::Heartbeat => {
                    self.ask()?;
                    let mut answer = Answer::new(&self.answer);
                    answer.i32()?;
                    answer.no_error()?;
                }
                Kind::Metadata { .. } => self.ask()?,
            }
        }
        Ok(())
    }

    fn ask(&mut self) -> Result<()> {
        self.send()?;
        self.answer = receive(&mut self.connection)?;
        Ok(())
    }

    /// The syncer is held until all partitions are appended to. Otherwise the disk's speed decides how many rounds it makes.
    fn produce(&mut self, partitions: i32) -> Result<()> {
        holding(self.pid, self.syncer, || self.send())?;
        self.answer = receive(&mut self.connection)?;
        check_produced(&self.answer, partitions)
    }

    /// Each piece arrives while the broker sleeps. A piece that is there before the broker has looked for it costs less than one
    /// that it has to wait for, and which of the two it is would be up to the machine.
    fn send(&mut self) -> Result<()> {
        for piece in self.request.chunks(PIECE) {
            waking(self.pid, self.network, || self.connection.write_all(piece))?;
        }
        Ok(())
    }

    /// The syncer completes both the produce and the fetch, and the network thread is held until it has. Otherwise the scheduler
    /// decides whether that thread wakes once or twice. Stopping it interrupts its `epoll_wait`, which counts as one more call.
    fn produce_with_one_wake_up(&mut self) -> Result<()> {
        holding(self.pid, self.syncer, || {
            self.send()?;
            threads::hold(self.pid, self.network)
        })?;
        wait_until_idle(self.pid)?;
        threads::release(self.network)?;
        self.answer = receive(&mut self.connection)?;
        check_produced(&self.answer, 1)
    }

    fn wake(&mut self, topic: &'static str, acks: i16) -> Result<()> {
        let fetch = messages::fetch(Fetch {
            topic,
            partitions: 1,
            offset: self.offset,
            max_bytes: 64 * KIB as i32,
            max_wait_ms: 30_000,
            session: (0, -1),
        });
        waking(self.pid, self.network, || self.other.write_all(&fetch))?;
        match acks {
            -1 => self.produce_with_one_wake_up()?,
            _ => self.produce(1)?,
        }
        if receive(&mut self.other)?.len() < 200 {
            bail!("the fetch was not woken by the record");
        }
        self.offset += 1;
        Ok(())
    }

    fn session_round(&self) -> Fetch<'static> {
        Fetch {
            topic: "many",
            partitions: if self.session_epoch == 0 { 1_000 } else { 0 },
            offset: 0,
            max_bytes: 64 * KIB as i32,
            // Longer than the broker takes to park the round: else it is up to the machine whether the timer sleeps.
            max_wait_ms: 20,
            session: (self.session_id, self.session_epoch),
        }
    }

    fn begin_session(&mut self) -> Result<Vec<u8>> {
        make_topic(&self.binary, &self.bootstrap, "many", 1_000, "fsync")?;
        self.request = messages::fetch(self.session_round());
        self.ask()?;
        self.session_id = self.fetched_session()?;
        self.session_epoch = 1;
        Ok(Vec::new())
    }

    /// The session of a fetch's answer.
    fn fetched_session(&self) -> Result<i32> {
        let mut answer = Answer::new(&self.answer);
        answer.i32()?;
        answer.no_error()?;
        answer.i32()
    }

    /// Becomes the only member of a group; its heartbeat.
    fn join(&mut self) -> Result<Vec<u8>> {
        self.request = requests::find_coordinator(GROUP).finish();
        self.ask_until_served()?;
        // The first answer only gives the id.
        self.request = requests::join_group(GROUP, "", b"").finish();
        let (_, member) = self.joined()?;
        self.request = requests::join_group(GROUP, &member, b"").finish();
        let (generation, member) = self.joined()?;
        self.request = requests::sync_group(GROUP, generation, &member, &[(member.as_str(), "")]).finish();
        self.ask_until_served()?;
        Ok(messages::heartbeat(GROUP, generation, &member))
    }

    fn joined(&mut self) -> Result<(i32, String)> {
        let mut joined;
        loop {
            self.ask()?;
            let mut answer = Answer::new(&self.answer);
            answer.i32()?;
            let error = answer.i16()?;
            joined = (
                answer.i32()?,
                answer.string()?,
                answer.string()?,
                answer.string()?,
            );
            match error {
                0 | 79 => return Ok((joined.0, joined.3)),
                14..=16 => std::thread::sleep(Duration::from_millis(50)),
                _ => bail!("the broker answers JoinGroup with error {error}"),
            }
        }
    }

    /// Asks again while a coordinator is being made or loaded.
    fn ask_until_served(&mut self) -> Result<()> {
        loop {
            self.ask()?;
            let mut answer = Answer::new(&self.answer);
            answer.i32()?;
            match answer.i16()? {
                0 => return Ok(()),
                14..=16 => std::thread::sleep(Duration::from_millis(50)),
                error => bail!("the broker answers with error {error}"),
            }
        }
    }
}

fn make_topic(binary: &Path, bootstrap: &str, topic: &str, partitions: u32, durability: &str) -> Result<()> {
    let create = format!("topic create {topic} --partitions {partitions} --config durability={durability}");
    cli(binary, bootstrap, &create).printed().map(drop)
}

fn connect(bootstrap: &str) -> Result<TcpStream> {
    let stream = TcpStream::connect(bootstrap)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(ANSWER_MAX))?;
    Ok(stream)
}

/// Fails unless every partition of one topic took its batch.
fn check_produced(answer: &[u8], partitions: i32) -> Result<()> {
    let mut answer = Answer::new(answer);
    let _topics: [u8; 1] = answer.number()?;
    answer.string()?;
    let _partitions: [u8; 1] = answer.number()?;
    for _ in 0..partitions {
        answer.i32()?;
        answer.no_error()?;
        // The offset, two times, no faulty records, no message, no tags.
        let _rest: [u8; 27] = answer.number()?;
    }
    Ok(())
}
