//! The two passes of `gracchus produce` over its input: checking a file, and sending records while tracking what is acknowledged.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{Seek as _, SeekFrom};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use client::{ClientError, Delivery, Producer, Sent};
use tokio::sync::mpsc;

use crate::input_source::{Entry, Place, Source};
use crate::progress::{Origin, OtherInput, Progress, ProgressFile, fingerprint};
use crate::record_input::{Line, LineFormat};
use crate::schema::encoding::Encoding;

/// Records on their way of which the answer is awaited.
const WINDOW: usize = 10_000;
/// How often the progress is saved while it goes on.
const SAVE_EVERY: Duration = Duration::from_secs(1);

pub(crate) type Entries = mpsc::Receiver<anyhow::Result<Entry>>;

/// Turns entries into records.
pub(crate) struct Records {
    pub(crate) format: LineFormat,
    pub(crate) encoding: Encoding,
    pub(crate) skip: u64,
    pub(crate) size_limit: usize,
}

impl Records {
    async fn read(&mut self, Entry { place, bytes }: &Entry) -> anyhow::Result<Line> {
        let mut line = self
            .format
            .read(bytes, place.number())
            .map_err(|error| anyhow!("{place}: {error}"))?;
        self.encoding.encode(&mut line).await.context(*place)?;
        Ok(line)
    }
}

/// Where the input is a file, nothing is written unless every line of it can be.
pub(crate) async fn check_file(
    mut file: &File,
    source: &Source,
    records: &mut Records,
    kept: Option<&ProgressFile>,
    mut progress: Progress,
) -> anyhow::Result<()> {
    if !file.metadata()?.is_file() {
        return Ok(());
    }
    let start = file.stream_position()?;
    let mut number = 0;
    // The pass that writes gives the warnings.
    for entry in source.entries(file, |_| {})? {
        let entry = entry?;
        number = entry.place.number();
        if number > records.skip {
            let checked = records.read(&entry).await?;
            let (bytes, limit) = (checked.record.size(), records.size_limit);
            anyhow::ensure!(
                bytes <= limit,
                "{}: {}",
                entry.place,
                ClientError::RecordTooLarge { bytes, limit }
            );
            if let Some(kept) = kept {
                let known = progress.has(&checked.origin, fingerprint(&entry.bytes));
                known.map_err(|OtherInput| anyhow!("{}: {}", entry.place, kept.other_input()))?;
            }
        }
        // The progress bar runs on this thread.
        if number.is_multiple_of(1024) {
            tokio::task::yield_now().await;
        }
    }
    check_length(number, kept, &progress)?;
    file.seek(SeekFrom::Start(start))?;
    Ok(())
}

/// An input that ends before what was written of it is another one.
fn check_length(lines: u64, kept: Option<&ProgressFile>, progress: &Progress) -> anyhow::Result<()> {
    match kept {
        Some(kept) if lines < progress.last_line() => anyhow::bail!(
            "the input ends at line {lines}, but an earlier run wrote line {}: {}",
            progress.last_line(),
            kept.other_input()
        ),
        _ => Ok(()),
    }
}

/// A record on its way.
#[derive(Debug)]
struct Flying {
    place: Place,
    origin: Origin,
    fingerprint: u64,
    sent: Sent,
}

/// Writing lines, and what has become of them: known however it ends.
pub(crate) struct Writing<'a> {
    producer: &'a Producer,
    on_their_way: VecDeque<Flying>,
    progress: Progress,
    file: Option<ProgressFile>,
    saved: Instant,
    /// Records that were written.
    pub(crate) records: u64,
    /// Records that were written by an earlier run.
    pub(crate) before: u64,
    /// All lines up to this one are written, or were before.
    pub(crate) lines: u64,
    /// Written behind a line that was not.
    pub(crate) apart: u64,
    /// Records that were sent, and of which no answer came.
    pub(crate) unknown: u64,
    failure: Option<(Place, ClientError)>,
}

impl<'a> Writing<'a> {
    pub(crate) fn new(producer: &'a Producer, progress: Progress, file: Option<ProgressFile>) -> Writing<'a> {
        Writing {
            producer,
            on_their_way: VecDeque::new(),
            progress,
            file,
            saved: Instant::now(),
            records: 0,
            before: 0,
            lines: 0,
            apart: 0,
            unknown: 0,
            failure: None,
        }
    }

    /// Sends a record for each line until the input ends, a line is wrong, or a delivery fails. May be dropped at any time:
    /// what is on its way is known then.
    pub(crate) async fn write(&mut self, mut lines: Entries, records: &mut Records) -> anyhow::Result<()> {
        self.lines = records.skip;
        let mut number = 0;
        // Deliveries are taken while the input is awaited: who types hears at once that a line was refused.
        while let Some(entry) = self.next_line(&mut lines).await? {
            number = entry.place.number();
            if number <= records.skip {
                continue;
            }
            self.send(&entry, records).await?;
            self.confirm().await;
            if self.failure.is_some() {
                return Ok(());
            }
            self.save_now_and_then()?;
        }
        match self.failure {
            Some(_) => Ok(()),
            None => check_length(number, self.file.as_ref(), &self.progress),
        }
    }

    /// The next line of the input; `None` at its end, and when a delivery fails before there is one.
    async fn next_line(&mut self, lines: &mut Entries) -> anyhow::Result<Option<Entry>> {
        loop {
            let first = self.on_their_way.front_mut();
            let answer = async {
                match first {
                    Some(first) => (&mut first.sent).await,
                    None => std::future::pending().await,
                }
            };
            let outcome = tokio::select! {
                biased;
                line = lines.recv() => return line.transpose(),
                outcome = answer => outcome,
            };
            self.take_first(Some(outcome));
            if self.failure.is_some() {
                return Ok(None);
            }
            self.save_now_and_then()?;
        }
    }

    /// Sends the record of a line, unless it is written.
    async fn send(&mut self, entry: &Entry, records: &mut Records) -> anyhow::Result<()> {
        let (Line { record, origin, .. }, place) = (records.read(entry).await?, entry.place);
        let mut print = 0;
        if let Some(file) = &self.file {
            print = fingerprint(&entry.bytes);
            match self.progress.has(&origin, print) {
                Ok(false) => {}
                Ok(true) => {
                    self.before += 1;
                    self.progress.left_out(origin);
                    return Ok(());
                }
                Err(OtherInput) => {
                    let told = file.other_input();
                    // It stays the progress of the other one.
                    self.file = None;
                    anyhow::bail!("{place}: {told}");
                }
            }
        }
        let sent = self.producer.send(record).await;
        self.on_their_way.push_back(Flying {
            place,
            origin,
            fingerprint: print,
            sent: sent.context(place)?,
        });
        Ok(())
    }

    /// Notes what has been answered; waits for that when too much is on its way.
    async fn confirm(&mut self) {
        loop {
            let is_full = self.on_their_way.len() >= WINDOW;
            let Some(first) = self.on_their_way.front_mut() else {
                return;
            };
            let outcome = match first.sent.answer() {
                Some(outcome) => outcome,
                None if is_full => (&mut first.sent).await,
                None => return,
            };
            self.take_first(Some(outcome));
        }
    }

    /// Notes what became of the first record; `None` when nobody knows.
    fn take_first(&mut self, outcome: Option<Result<Delivery, ClientError>>) {
        let Some(Flying {
            place,
            origin,
            fingerprint,
            ..
        }) = self.on_their_way.pop_front()
        else {
            return;
        };
        match outcome {
            Some(Ok(_)) => {
                self.progress.written(origin, fingerprint);
                self.records += 1;
                if self.failure.is_none() && self.unknown == 0 {
                    self.lines = place.number();
                } else {
                    self.apart += 1;
                }
                return;
            }
            Some(Err(error)) => {
                self.failure.get_or_insert((place, error));
            }
            None => self.unknown += 1,
        }
        self.progress.left_out(origin);
    }

    fn save_now_and_then(&mut self) -> anyhow::Result<()> {
        match &self.file {
            Some(file) if self.saved.elapsed() >= SAVE_EVERY => {
                self.saved = Instant::now();
                file.save(&self.progress)
            }
            _ => Ok(()),
        }
    }

    /// Notes what has become of all records by now.
    pub(crate) fn settle(&mut self) -> anyhow::Result<()> {
        while let Some(first) = self.on_their_way.front() {
            let outcome = first.sent.answer();
            self.take_first(outcome);
        }
        if let Some(file) = &self.file {
            file.save(&self.progress)?;
        }
        match self.failure.take() {
            Some((place, error)) => Err(anyhow::Error::from(error).context(place)),
            None => Ok(()),
        }
    }
}
