//! What is said between the engine and who started it: lines of JSON, a question and then its answer.
//!
//! The other end is `services/console/src/sql`.

use std::fmt;
use std::io::{BufRead, Write};
use std::sync::{Mutex, PoisonError};

use datafusion::error::{DataFusionError, Result};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The first line that the engine hears.
#[derive(Debug, Deserialize)]
pub(crate) struct Query {
    pub(crate) sql: String,
    /// What sorts, joins and groups may hold.
    pub(crate) memory_bytes: u64,
}

/// Partition, offset, timestamp in milliseconds, key, value, and the headers as an object of texts.
#[derive(Debug, Deserialize)]
pub(crate) struct Record(
    pub(crate) i32,
    pub(crate) i64,
    pub(crate) i64,
    pub(crate) Value,
    pub(crate) Value,
    pub(crate) Value,
);

/// Both ends belong to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Span {
    pub(crate) from: Option<i64>,
    pub(crate) to: Option<i64>,
}

/// The part of a topic that a query can need. More may be sent: the query's own filter has the last word.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Part {
    /// `None` for all.
    pub(crate) partitions: Option<Vec<i64>>,
    pub(crate) offsets: Span,
    pub(crate) times: Span,
}

/// What the engine says. `Sample` and `Next` are answered, by a [`Heard`].
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Said<'a> {
    /// Some of the oldest and of the newest records of a topic, from which its columns are told.
    Sample(&'a str),
    /// A reading begins. Without `contents`, key, value and headers may be null: nothing has to be decoded.
    Open {
        scan: usize,
        topic: &'a str,
        part: &'a Part,
        contents: bool,
    },
    /// More records of a reading; none at its end.
    Next(usize),
    /// The names of the result's columns.
    Columns(Vec<String>),
    /// More of the result.
    Rows(Vec<Vec<Value>>),
    /// What the reader of the result should know.
    Warning(String),
    /// The result is whole.
    Done,
    /// It is not, and why.
    Error(String),
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Heard {
    Records(Vec<Record>),
    Error(String),
}

/// Both directions. The engine has one thread and nothing else to do while it waits, so calls block.
pub(crate) struct Pipe {
    input: Mutex<Box<dyn BufRead + Send>>,
    output: Mutex<Box<dyn Write + Send>>,
}

impl fmt::Debug for Pipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pipe")
    }
}

impl Pipe {
    pub(crate) fn new(input: impl BufRead + Send + 'static, output: impl Write + Send + 'static) -> Pipe {
        Pipe {
            input: Mutex::new(Box::new(input)),
            output: Mutex::new(Box::new(output)),
        }
    }

    pub(crate) fn say(&self, said: &Said<'_>) -> Result<()> {
        let mut line = serde_json::to_vec(said).map_err(external)?;
        line.push(b'\n');
        let mut output = self.output.lock().unwrap_or_else(PoisonError::into_inner);
        output.write_all(&line)?;
        Ok(output.flush()?)
    }

    pub(crate) fn hear<T: DeserializeOwned>(&self) -> Result<T> {
        let mut line = String::new();
        let mut input = self.input.lock().unwrap_or_else(PoisonError::into_inner);
        input.read_line(&mut line)?;
        serde_json::from_str(&line).map_err(external)
    }

    pub(crate) fn ask(&self, question: &Said<'_>) -> Result<Vec<Record>> {
        self.say(question)?;
        match self.hear()? {
            Heard::Records(records) => Ok(records),
            Heard::Error(error) => Err(DataFusionError::Execution(error)),
        }
    }
}

pub(crate) fn external(error: serde_json::Error) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}
