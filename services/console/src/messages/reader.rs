//! The reading core: spans of a topic as decoded, masked and filtered records, a few at a time. It works only while it is
//! asked, and ends when it is dropped.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Client, ConsumerRecord, IsolationLevel};
use registry::Registry;
use schemas::dynamic::{Style, schema_id};
use web::{Refusal, User};

use super::filter::Filter;
use super::masks::Masks;
use super::record::{Decoder, Record};
use super::scan::Scan;
use super::spans::Bound;
use super::types::{Format, Row, Span};
use crate::bounds::Queues;

/// One turn of decoding ends after this time, or with so many bytes of text.
const TURN: Duration = Duration::from_millis(20);
const TURN_BYTES: usize = 1 << 20;
/// Ids that a reader asks the registry for: any five bytes that begin with a zero look like one.
const SCHEMAS: usize = 256;

/// One user leaves a thread of [`web::aside`] to the others.
static DECODING: Queues = Queues::of(2);

/// Where readers come from: it knows the schemas and the masks. Cheap to clone.
#[derive(Clone)]
pub struct Source {
    pub(super) registry: Registry,
    pub(super) masks: Arc<Masks>,
}

/// How records are read.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The format of keys. Where fields are masked, it is always recognised.
    pub key_format: Format,
    /// The same of values.
    pub value_format: Format,
    /// Whether records of open and aborted transactions are read.
    pub isolation: IsolationLevel,
    /// Which records are given out.
    pub filter: Arc<Filter>,
}

impl Default for Reading {
    fn default() -> Reading {
        Reading {
            key_format: Format::Auto,
            value_format: Format::Auto,
            isolation: IsolationLevel::ReadUncommitted,
            filter: Arc::default(),
        }
    }
}

impl Source {
    /// With `masks` as in `console.masks`.
    pub fn new(registry: Registry, masks: &[String]) -> Source {
        Source {
            registry,
            masks: Arc::new(Masks::new(masks)),
        }
    }

    /// Reads some partitions (all, if none is named) from one bound up to but without the other, as far as they reach now.
    /// The caller holds the permit that it sees fit.
    pub async fn read(
        &self,
        user: &User,
        topic: &str,
        partitions: &[i32],
        bounds: (Bound, Bound),
        reading: Reading,
    ) -> Result<Reader, Refusal> {
        let client = user.new_client();
        let spans = super::spans(&client, topic, partitions, bounds, reading.isolation).await?;
        let mut reader = self.reader(user, client, topic, reading, Duration::from_millis(10))?;
        reader.scan.follow(spans)?;
        Ok(reader)
    }

    /// A reader that is aimed at nothing yet.
    pub(super) fn reader(
        &self,
        user: &User,
        client: Client,
        topic: &str,
        reading: Reading,
        wait: Duration,
    ) -> Result<Reader, Refusal> {
        Ok(Reader {
            scan: Scan::new(user, client, topic, reading.isolation, wait)?,
            decoding: self.decoding(user, reading.key_format, reading.value_format),
            filter: reading.filter,
            columns: Arc::default(),
            fetched: VecDeque::new(),
            scanned: 0,
            failed: 0,
            failure: None,
        })
    }

    pub(super) fn decoding(&self, user: &User, key_format: Format, value_format: Format) -> Decoding {
        let masks = self.masks.clone();
        Decoding {
            user: user.clone(),
            registry: self.registry.clone(),
            decoder: Arc::new(Decoder {
                masks,
                key_format,
                value_format,
                ..Decoder::default()
            }),
        }
    }
}

/// A decoder, and where it gets its schemas.
pub(super) struct Decoding {
    user: User,
    registry: Registry,
    decoder: Arc<Decoder>,
}

impl Decoding {
    /// A decoder that knows the schemas of these records.
    pub(super) async fn ready_for(&mut self, records: &[ConsumerRecord]) -> Arc<Decoder> {
        for record in records {
            for bytes in [&record.key, &record.value] {
                if let Some((id @ 1.., _)) = bytes.as_deref().and_then(schema_id) {
                    self.learn(id).await;
                }
            }
        }
        self.decoder.clone()
    }

    async fn learn(&mut self, id: i32) {
        let known = &self.decoder.codecs;
        // Numbers that look like ids have used up the asking, but real ids are small, and must still be found.
        let most = if id < 1 << 20 { SCHEMAS * 8 } else { SCHEMAS };
        if !known.contains_key(&id) && known.len() < most {
            let codec = self.registry.codec(&self.user, id).await;
            let codec = codec.map_err(|refusal| format!("cannot fetch schema {id}: {}", refusal.message));
            Arc::make_mut(&mut self.decoder).codecs.insert(id, codec);
        }
    }
}

/// Gives out the records of its spans: in order within each partition, in no order between them.
pub struct Reader {
    pub(super) scan: Scan,
    /// The fields that each row has beside its key and value.
    pub(super) columns: Arc<[String]>,
    decoding: Decoding,
    filter: Arc<Filter>,
    fetched: VecDeque<ConsumerRecord>,
    pub(super) scanned: i64,
    /// Records for which the filter had no answer, and why for the first.
    pub(super) failed: i64,
    pub(super) failure: Option<String>,
}

impl Reader {
    /// Some more records, about a megabyte at most; maybe none, so that the caller gets its turn. `None` at the end.
    pub async fn next(&mut self) -> Result<Option<Vec<Record>>, Refusal> {
        self.next_as(|record, _| record).await
    }

    /// What is still to be given out, by partition.
    pub fn rest(&self) -> Vec<Span> {
        let mut rest: BTreeMap<i32, Span> = self
            .scan
            .rest()
            .into_iter()
            .map(|it| (it.partition, it))
            .collect();
        for record in self.fetched.iter().rev() {
            let (partition, from) = (record.partition.partition, record.offset);
            rest.entry(partition)
                .or_insert(Span {
                    partition,
                    from,
                    to: from + 1,
                })
                .from = from;
        }
        rest.into_values().collect()
    }

    /// Forgets what it was reading, and reads these spans.
    pub(super) async fn aim(&mut self, spans: &[Span]) -> Result<(), Refusal> {
        self.fetched.clear();
        self.scan.aim(spans).await
    }

    /// What makes rows of its records.
    pub(super) fn rows(&self) -> impl Fn(Record, ConsumerRecord) -> Row + use<> {
        let columns = self.columns.clone();
        move |record, _| record.row(&columns)
    }

    /// As [`Reader::next`], with each record made into something while it is aside.
    pub(super) async fn next_as<T: Send + 'static>(
        &mut self,
        make: impl Fn(Record, ConsumerRecord) -> T + Send + 'static,
    ) -> Result<Option<Vec<T>>, Refusal> {
        if self.fetched.is_empty() {
            let Some(records) = self.scan.next().await? else {
                return Ok(None);
            };
            self.fetched = records.into();
        }
        self.turn(make).await.map(Some)
    }

    /// The same for spans without an end: waits for records, at most `timeout`.
    pub(super) async fn poll_as<T: Send + 'static>(
        &mut self,
        timeout: Duration,
        make: impl Fn(Record, ConsumerRecord) -> T + Send + 'static,
    ) -> Result<Vec<T>, Refusal> {
        if self.fetched.is_empty() {
            self.fetched = self.scan.poll(timeout).await?.into();
        }
        self.turn(make).await
    }

    /// Whether all that was polled is given out.
    pub(super) fn is_idle(&self) -> bool {
        self.fetched.is_empty()
    }

    /// Forgets what it was reading, and reads these spans, which are known to be there or to come.
    pub(crate) fn follow(&mut self, spans: Vec<Span>) -> Result<(), Refusal> {
        self.fetched.clear();
        self.scan.follow(spans)
    }

    /// Decodes in this style from now on.
    pub(crate) fn in_style(mut self, style: Style) -> Reader {
        Arc::make_mut(&mut self.decoding.decoder).style = style;
        self
    }

    /// Fetches, unless records are waiting, and passes over those of other times. False at the end.
    pub(crate) async fn fetch(&mut self, times: &RangeInclusive<i64>) -> Result<bool, Refusal> {
        if self.fetched.is_empty() {
            let Some(records) = self.scan.next().await? else {
                return Ok(false);
            };
            let all = records.len();
            self.fetched = records
                .into_iter()
                .filter(|it| times.contains(&it.timestamp))
                .collect();
            self.scanned += (all - self.fetched.len()) as i64;
        }
        Ok(true)
    }

    /// Some of what is fetched, each made into something while it is aside.
    pub(crate) async fn decoded<T: From<Record> + Send + 'static>(&mut self) -> Result<Vec<T>, Refusal> {
        self.turn(|record, _| record.into()).await
    }

    /// Partition, offset and timestamp of all that is fetched, whatever the filter.
    pub(crate) fn undecoded(&mut self) -> Vec<(i32, i64, i64)> {
        self.scanned += self.fetched.len() as i64;
        let records = self.fetched.drain(..);
        records
            .map(|it| (it.partition.partition, it.offset, it.timestamp))
            .collect()
    }

    /// How many records it has given out or passed over.
    pub(crate) fn scanned(&self) -> i64 {
        self.scanned
    }

    async fn turn<T: Send + 'static>(
        &mut self,
        make: impl Fn(Record, ConsumerRecord) -> T + Send + 'static,
    ) -> Result<Vec<T>, Refusal> {
        if self.fetched.is_empty() {
            return Ok(Vec::new());
        }
        let decoder = self.decoding.ready_for(self.fetched.make_contiguous()).await;
        // They stay here until the turn is done, so that `rest` is right whatever becomes of it.
        let (filter, fetched) = (self.filter.clone(), self.fetched.clone());
        let work = move || {
            let (began, mut bytes, mut taken) = (Instant::now(), 0, 0);
            let (mut made, mut failures) = (Vec::new(), Vec::new());
            for raw in fetched {
                let record = decoder.decode(&raw);
                taken += 1;
                match filter.passes(&record) {
                    Ok(true) => {
                        bytes += record.text_size();
                        made.push(make(record, raw));
                    }
                    Ok(false) => {}
                    Err(reason) => failures.push(reason),
                }
                if bytes > TURN_BYTES || began.elapsed() > TURN {
                    break;
                }
            }
            (taken, made, failures)
        };
        let user = self.decoding.user.name();
        let (taken, made, failures) = if self.filter.is_empty() {
            let _turn = DECODING.turn(user).await;
            web::aside(work).await?
        } else {
            super::paced(user, work).await?
        };
        self.fetched.drain(..taken);
        self.scanned += taken as i64;
        self.failed += failures.len() as i64;
        self.failure = self.failure.take().or(failures.into_iter().next());
        Ok(made)
    }
}
