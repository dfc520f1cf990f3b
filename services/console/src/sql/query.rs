//! One query: the engine's questions are answered, and what it finds is given out. It works only while it is asked.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::json;
use serde_json::value::RawValue;
use web::{Costly, Permit, Refusal, User};

use super::engine::Engine;
use super::pipe::{Open, Pipe, Said, misunderstood};
use super::tables::{Line, Scan, sample};
use crate::messages::Source;

const SQL_BYTES: usize = 64 << 10;
const COLUMNS: usize = 1000;
/// Topics in one query, and readings that are open at once: each has connections, and what it has fetched.
const TOPICS: usize = 32;
const SCANS: usize = 16;
const PROGRESS_EVERY: Duration = Duration::from_millis(250);

/// What a query may take. The default is the console's.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// What the engine's sorts, joins and groups may hold.
    pub memory_bytes: u64,
    /// The result is cut after so many rows,
    pub rows: usize,
    /// or once it has so many bytes.
    pub result_bytes: usize,
    /// The bytes of the rows that the engine hands over at once.
    pub line_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            memory_bytes: 256 << 20,
            rows: 10_000,
            result_bytes: 64 << 20,
            line_bytes: 16 << 20,
        }
    }
}

/// The JSON of each cell, with all its digits.
pub type Row = Vec<Box<RawValue>>;

/// How far a query is, without its samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Progress {
    /// Records that were read.
    pub read: i64,
    /// Offsets that the readings begun so far have yet to look at.
    pub left: i64,
}

/// What comes of a query.
#[derive(Debug)]
pub enum Event {
    /// The names of the columns, before any row.
    Columns(Vec<String>),
    /// More of the result.
    Rows(Vec<Row>),
    /// Some times a second, also while nothing is read.
    Progress(Progress),
    /// What the reader of the result should know.
    Warning(String),
    /// The last event: the result is whole.
    Done(Progress),
    /// The last event: the result has more rows than the limits allow.
    Cut(Progress),
}

/// A query that runs. Dropping it ends the engine.
pub struct Query {
    pipe: Pipe,
    source: Source,
    user: User,
    /// What is left of them.
    limits: Limits,
    sampled: usize,
    scans: BTreeMap<usize, (Open, Scan)>,
    /// The reading whose records the engine waits for.
    awaited: Option<usize>,
    /// The records of readings that have ended.
    read: i64,
    /// Topics that there was a warning about.
    warned: BTreeSet<String>,
    events: VecDeque<Event>,
    progress_told: Instant,
    _permit: Permit,
}

impl Query {
    /// Starts the engine. The caller bounds the time.
    ///
    /// # Errors
    /// Where the engine is not installed, the text is too long, or too many queries run.
    pub async fn start(
        engine: &Engine,
        source: Source,
        user: User,
        sql: &str,
        limits: Limits,
    ) -> Result<Query, Refusal> {
        if sql.len() > SQL_BYTES {
            return Err(Refusal::bad_request("the query exceeds the limit of 64 KiB"));
        }
        let permit = user.permit(Costly::Query)?;
        let mut pipe = Pipe::new(engine.start()?, limits.line_bytes)?;
        pipe.tell(json!({"sql": sql, "memory_bytes": limits.memory_bytes}).to_string())
            .await?;
        Ok(Query {
            pipe,
            source,
            user,
            limits,
            sampled: 0,
            scans: BTreeMap::new(),
            awaited: None,
            read: 0,
            warned: BTreeSet::new(),
            events: VecDeque::new(),
            progress_told: Instant::now(),
            _permit: permit,
        })
    }

    /// The next event. There is none after `Done`, `Cut` or an error, or after a call that was given up.
    ///
    /// # Errors
    /// Where the query is wrong, a topic cannot be read, or the engine dies.
    pub async fn next(&mut self) -> Result<Event, Refusal> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Ok(event);
            }
            if let Some(scan) = self.awaited {
                self.feed(scan).await?;
            } else if let Some(said) = self.pipe.hear(PROGRESS_EVERY).await? {
                self.heed(said).await?;
            }
            if self.progress_told.elapsed() >= PROGRESS_EVERY {
                self.progress_told = Instant::now();
                return Ok(Event::Progress(self.progress()));
            }
        }
    }

    fn progress(&self) -> Progress {
        let scans = || self.scans.values().map(|(_, scan)| scan);
        Progress {
            read: self.read + scans().map(Scan::read).sum::<i64>(),
            left: scans().map(Scan::left).fold(0, i64::saturating_add),
        }
    }

    async fn heed(&mut self, said: Said) -> Result<(), Refusal> {
        let too_many = |what: String| Err(Refusal::bad_request(format!("a query is limited to {what}")));
        match said {
            Said::Sample(_) if self.sampled == TOPICS => return too_many(format!("{TOPICS} topics")),
            Said::Sample(topic) => {
                self.sampled += 1;
                let lines = sample(&self.source, &self.user, &topic).await;
                self.answer(&topic, lines.map_err(|it| about(&topic, it))?)
                    .await?;
            }
            Said::Open(_) if self.scans.len() == SCANS => {
                return too_many(format!("{SCANS} concurrent topic scans"));
            }
            Said::Open(open) => {
                let scan = Scan::open(&self.source, &self.user, &open.topic, &open.part).await;
                let scan = scan.map_err(|it| about(&open.topic, it))?;
                self.scans.insert(open.scan, (open, scan));
            }
            Said::Next(scan) => self.awaited = Some(scan),
            Said::Columns(names) if names.len() > COLUMNS => return too_many(format!("{COLUMNS} columns")),
            Said::Columns(names) => self.events.push_back(Event::Columns(names)),
            Said::Rows(rows) => self.give(rows),
            Said::Warning(warning) => self.events.push_back(Event::Warning(warning)),
            Said::Done => self.events.push_back(Event::Done(self.progress())),
            Said::Error(error) => return Err(Refusal::bad_request(error)),
        }
        Ok(())
    }

    /// Reads on. The engine goes on waiting if that gives nothing: it would take no records for the end.
    async fn feed(&mut self, id: usize) -> Result<(), Refusal> {
        let (open, scan) = self.scans.get_mut(&id).ok_or_else(misunderstood)?;
        let lines = if open.contents {
            scan.records().await
        } else {
            scan.places().await
        };
        let topic = open.topic.clone();
        let lines = match lines.map_err(|it| about(&topic, it))? {
            Some(lines) if lines.is_empty() => return Ok(()),
            Some(lines) => lines,
            None => {
                self.read += scan.read();
                self.scans.remove(&id);
                Vec::new()
            }
        };
        self.awaited = None;
        self.answer(&topic, lines).await
    }

    async fn answer(&mut self, topic: &str, lines: Vec<Line>) -> Result<(), Refusal> {
        if let Some(problem) = lines.iter().find_map(|it| it.problem.as_ref())
            && self.warned.insert(topic.to_owned())
        {
            let warning = format!(
                "some keys or values of `{topic}` cannot be decoded and are read as text; \
                 first error: {problem}"
            );
            self.events.push_back(Event::Warning(warning));
        }
        self.pipe
            .answer(lines.into_iter().map(|it| it.json).collect())
            .await
    }

    fn give(&mut self, mut rows: Vec<Row>) {
        let (all, left) = (rows.len(), &mut self.limits);
        rows.retain(|row| {
            let has_room = left.rows > 0 && left.result_bytes > 0;
            let bytes = row.iter().map(|cell| cell.get().len() + 1).sum();
            left.rows = left.rows.saturating_sub(1);
            left.result_bytes = left.result_bytes.saturating_sub(bytes);
            has_room
        });
        let cut = (rows.len() < all).then(|| Event::Cut(self.progress()));
        self.events
            .extend((!rows.is_empty()).then_some(Event::Rows(rows)));
        self.events.extend(cut);
    }
}

/// Says which of a query's topics it is.
fn about(topic: &str, refusal: Refusal) -> Refusal {
    Refusal::new(
        refusal.status,
        format!("cannot read topic `{topic}`: {}", refusal.message),
    )
}
