//! What is said between the engine and us: lines of JSON, a question and then its answer.
//!
//! The other end is `sql/src/pipe.rs`.

use std::time::Duration;

use axum::http::StatusCode;
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::time::timeout;
use web::Refusal;

use super::query::Row;

/// A longer line is not parsed on the thread that serves.
const SHORT_LINE: usize = 64 << 10;
/// How long an engine that has closed its pipes is waited for, to learn how it ended.
const LAST_BREATH: Duration = Duration::from_secs(5);

/// Both ends belong to it.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Between {
    pub(super) from: Option<i64>,
    pub(super) to: Option<i64>,
}

/// The part of a topic that a query can need.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Needed {
    pub(super) partitions: Option<Vec<i64>>,
    pub(super) offsets: Between,
    pub(super) times: Between,
}

/// A reading that begins.
#[derive(Debug, Deserialize)]
pub(super) struct Open {
    pub(super) scan: usize,
    pub(super) topic: String,
    pub(super) part: Needed,
    /// Whether keys, values and headers are looked at.
    pub(super) contents: bool,
}

/// What the engine says. `Sample` and `Next` are answered with records.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Said {
    Sample(String),
    Open(Open),
    Next(usize),
    Columns(Vec<String>),
    Rows(Vec<Row>),
    Warning(String),
    Done,
    Error(String),
}

/// The engine, which is killed when this is dropped.
pub(super) struct Pipe {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// As much of the next line as has come.
    line: Vec<u8>,
    line_bytes: usize,
}

impl Pipe {
    pub(super) fn new(mut child: Child, line_bytes: usize) -> Result<Pipe, Refusal> {
        let ends = child.stdin.take().zip(child.stdout.take());
        let (input, output) = ends.ok_or_else(|| Refusal::internal("cannot open pipes to the SQL engine"))?;
        Ok(Pipe {
            child,
            input,
            output: BufReader::new(output),
            line: Vec::new(),
            line_bytes,
        })
    }

    pub(super) async fn tell(&mut self, mut line: String) -> Result<(), Refusal> {
        line.push('\n');
        match self.input.write_all(line.as_bytes()).await {
            Ok(()) => Ok(()),
            Err(_) => Err(self.death().await),
        }
    }

    /// Answers a question. Each record is JSON; none means that there are no more.
    pub(super) async fn answer(&mut self, records: Vec<String>) -> Result<(), Refusal> {
        self.tell(format!("{{\"records\":[{}]}}", records.join(",")))
            .await
    }

    /// The next thing that it says; `None` if it does not within `patience`.
    pub(super) async fn hear(&mut self, patience: Duration) -> Result<Option<Said>, Refusal> {
        let room = self.line_bytes.saturating_sub(self.line.len());
        let mut bounded = (&mut self.output).take(room as u64);
        if timeout(patience, bounded.read_until(b'\n', &mut self.line))
            .await
            .is_err()
        {
            return Ok(None);
        }
        let line = std::mem::take(&mut self.line);
        if !line.ends_with(b"\n") {
            if line.len() < self.line_bytes {
                return Err(self.death().await);
            }
            let message =
                "the rows are too large; select fewer fields, or truncate them with `left(.., 1000)`";
            return Err(Refusal::bad_request(message));
        }
        let said = if line.len() < SHORT_LINE {
            serde_json::from_slice(&line)
        } else {
            web::aside(move || serde_json::from_slice(&line)).await?
        };
        said.map(Some).map_err(|_| misunderstood())
    }

    async fn death(&mut self) -> Refusal {
        let how = match timeout(LAST_BREATH, self.child.wait()).await {
            Ok(Ok(status)) => status.to_string(),
            _ => "pipe closed".to_owned(),
        };
        Refusal::internal(format!(
            "the SQL engine exited ({how}), probably out of memory; sort, join or group fewer rows, \
             or run `gracchus sql` with a higher --memory"
        ))
    }
}

pub(super) fn misunderstood() -> Refusal {
    let message = "invalid response from `gracchus-sql`; install the version that matches Gracchus";
    Refusal::new(StatusCode::BAD_GATEWAY, message)
}
