//! `gracchus produce`: write records, one for each line of the input.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use broker::format::new_id;
use bytes::Bytes;
use clap::Args;
use client::{
    Client, ClientError, CreateMode, Delivery, NewTopic, Producer, ProducerConfig, Sent, Topic, WhenMissing,
};
use gracchus_terminal::bar::follow_file;
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output::Format;
use gracchus_terminal::signals::{GRACE, StopSignals};
use model::{ErrorCode, counted};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::timeout;
use wire::records::RecordHeader;

use crate::connect::{ClusterArgs, PATIENCE, key_value};
use crate::input_csv;
use crate::input_lines::read_ahead;
use crate::input_source::{Input, Numbered, Source};
use crate::produce_transaction::{self, Fate};
use crate::progress::{Origin, OtherInput, Progress, ProgressFile, Way, fingerprint};
use crate::record_input::{Line, LineFormat};
use crate::topic;

/// Records on their way of which the answer is awaited.
const WINDOW: usize = 10_000;
/// How often the progress is saved while it goes on.
const SAVE_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub struct ProduceArgs {
    /// Topic to produce to
    topic: String,
    /// Input file, or - for standard input [default: standard input]
    #[arg(conflicts_with = "value")]
    file: Option<PathBuf>,
    /// Key for records that have none
    #[arg(short, long, conflicts_with = "key_separator")]
    key: Option<String>,
    /// Produce one record with this value instead of reading input
    #[arg(short, long, conflicts_with_all = ["input", "skip_lines", "resume"])]
    value: Option<String>,
    /// Format of each input line
    #[arg(short, long, value_enum, default_value_t)]
    input: Input,
    /// Separator between key and value; \t is a tab
    #[arg(short = 'K', long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Column separator for --input csv; \t is a tab [default: detected from the header row]
    #[arg(long, value_name = "CHARACTER", value_parser = input_csv::separator)]
    csv_separator: Option<u8>,
    /// Header to add to every record, in addition to those from --input json; repeatable
    #[arg(short = 'H', long, value_name = "KEY=VALUE", value_parser = key_value)]
    header: Vec<(String, String)>,
    /// Partition for every record [default: from the input, else by key, else spread evenly]
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Ignore the partitions in the input and let the partitioner choose
    #[arg(long, conflicts_with = "partition")]
    repartition: bool,
    /// Text that stands for null in a key, value or CSV field
    #[arg(long, value_name = "TEXT")]
    null: Option<String>,
    /// Skip this many lines at the start of the input
    #[arg(long, value_name = "N", default_value_t = 0)]
    skip_lines: u64,
    /// Record progress in this file, and resume from it when run again with the same input
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Produce all records in one transaction, which is aborted on failure or on a signal. The timeout is one
    /// minute, or -X transaction.timeout.ms. -X transactional.id sets the id and implies this flag
    #[arg(long, conflicts_with = "resume")]
    transaction: bool,
    /// Acknowledgements required: all (in-sync replicas), 1 (leader) or 0
    #[arg(long)]
    acks: Option<String>,
    /// Compression codec: none, gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long, value_name = "CODEC")]
    compression: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(args: ProduceArgs) -> anyhow::Result<()> {
    args.check_separators()?;
    let input = args.open()?;
    let is_typed = input.is_terminal();
    let mut config = producer_config(args.acks.as_deref(), args.compression.as_deref())?;
    let client = args.cluster.connect.client_with(Some(&mut config)).await?;
    let transaction = args.transactional_id(&mut config)?;
    let topic = topic_to_write(&client, &args.topic).await?;
    let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    if let Some(wanted) = args.partition.filter(|wanted| *wanted >= partitions) {
        anyhow::bail!(
            "partition {}-{wanted} does not exist (partition count: {partitions})",
            args.topic
        );
    }
    let format = args.format(partitions);
    let (file, progress) = match &args.resume {
        Some(path) => {
            let (file, progress) = ProgressFile::open(path, args.way(&topic))?;
            (Some(file), progress)
        }
        None => (None, Progress::default()),
    };
    let source = args.source(&format, &config, &input, file.as_ref());
    if args.value.is_none() {
        check_file(
            &input,
            &source,
            &format,
            args.skip_lines,
            file.as_ref(),
            progress.clone(),
        )?;
    }
    let producer = Producer::new(client, config);
    if transaction.is_some() {
        producer.init_transactions().await?;
        producer.begin_transaction()?;
    }
    let mut stop = StopSignals::listen()?;
    let mut writing = Writing::new(&producer, progress, file);
    let shown = follow_file(input.try_clone(), args.cluster.output, "producing");
    let lines = args.lines(source, input);
    let all = async {
        let ended = writing.write(lines, &format, args.skip_lines).await;
        // What was sent before a mistake is still to be confirmed.
        producer.flush().await;
        ended
    };
    let ended = tokio::select! {
        ended = all => ended,
        () = shown => Ok(()),
        code = stop.stopped() => {
            let _ = timeout(GRACE, producer.flush()).await;
            Err(Exit(code).into())
        }
    };
    let outcome = ended.and(writing.settle());
    let Some(id) = transaction else {
        return args.report(&writing, outcome, is_typed);
    };
    let (fate, outcome) = produce_transaction::end(&producer, outcome, &mut stop).await;
    args.report_transaction(&writing, &id, fate)?;
    outcome
}

impl ProduceArgs {
    /// The id of the transaction, if there is to be one.
    fn transactional_id(&self, config: &mut ProducerConfig) -> anyhow::Result<Option<String>> {
        if self.transaction {
            make_transactional(config, "gracchus-produce-")?;
        }
        if config.transactional_id.is_some() && self.resume.is_some() {
            let why = "--resume cannot be used with transactional.id: a transaction is all or nothing";
            return Err(Usage(why.to_owned()).into());
        }
        Ok(config.transactional_id.clone())
    }

    fn check_separators(&self) -> Result<(), Usage> {
        match (self.input == Input::Csv, &self.key_separator, self.csv_separator) {
            (true, Some(_), _) => Err(Usage(
                "--key-separator cannot be used with --input csv".to_owned(),
            )),
            (false, _, Some(_)) => Err(Usage("--csv-separator needs --input csv".to_owned())),
            _ => Ok(()),
        }
    }

    fn source(
        &self,
        format: &LineFormat,
        config: &ProducerConfig,
        input: &File,
        kept: Option<&ProgressFile>,
    ) -> Source {
        let extension = self.file.as_ref().and_then(|path| path.extension());
        Source {
            input: match self.input {
                Input::Text if kept.is_some_and(|it| it.predates_decoding) => Input::Raw,
                other => other,
            },
            max_request_size: config.max_request_size,
            key_separator: format.key_separator.clone(),
            csv_separator: self.csv_separator,
            null: self.null.clone(),
            has_csv_name: extension.is_some_and(|it| it.eq_ignore_ascii_case("csv")),
            is_terminal: input.is_terminal(),
        }
    }

    fn lines(&self, source: Source, input: File) -> mpsc::Receiver<Numbered> {
        if let Some(value) = &self.value {
            return one_line(value.clone().into_bytes());
        }
        if source.is_terminal {
            eprintln!("each line is a record; press Ctrl-D to finish");
        }
        read_ahead(move || source.lines(input, |warning| eprintln!("warning: {warning}")))
    }

    fn open(&self) -> anyhow::Result<File> {
        match self.file.as_ref().filter(|path| path.as_os_str() != "-") {
            Some(path) => File::open(path).with_context(|| {
                format!(
                    "cannot read {} (to produce this text as a value, use --value)",
                    path.display()
                )
            }),
            None => Ok(io::stdin().as_fd().try_clone_to_owned()?.into()),
        }
    }

    fn format(&self, partitions: i32) -> LineFormat {
        let header = |(key, value): &(String, String)| RecordHeader {
            key: Bytes::copy_from_slice(key.as_bytes()),
            value: Some(Bytes::copy_from_slice(value.as_bytes())),
        };
        LineFormat {
            topic: self.topic.clone(),
            is_json: self.input == Input::Json,
            key: self.key.clone(),
            key_separator: self.key_separator.as_ref().map(|text| text.replace("\\t", "\t")),
            null: self.null.clone(),
            partition: self.partition,
            repartitions: self.repartition,
            headers: self.header.iter().map(header).collect(),
            partitions,
        }
    }

    fn way(&self, topic: &Topic) -> Way {
        // The separator makes other records of the same lines.
        let input = match (self.input, &self.key_separator) {
            (Input::Json, _) => "json".to_owned(),
            (Input::Csv, _) => "csv".to_owned(),
            (Input::Text | Input::Raw, None) => "text".to_owned(),
            (Input::Text | Input::Raw, Some(separator)) => format!("text with keys before {separator:?}"),
        };
        Way {
            topic: self.topic.clone(),
            topic_id: topic.id.to_string(),
            input,
        }
    }

    /// Says what was written, and after a failure how to go on.
    fn report(
        &self,
        writing: &Writing<'_>,
        outcome: anyhow::Result<()>,
        is_typed: bool,
    ) -> anyhow::Result<()> {
        let (records, unknown) = (writing.records, writing.unknown);
        let mut sentence = format!("wrote {} to {}", counted(records, "record"), self.topic);
        if writing.before > 0 {
            let were = if writing.before == 1 { "was" } else { "were" };
            sentence += &format!("; {} {were} written by an earlier run", writing.before);
        }
        if unknown > 0 {
            sentence += &format!("; {unknown} more unacknowledged, which may or may not have been written");
        }
        if outcome.is_err() && self.value.is_none() && !is_typed {
            sentence += &self.way_on(writing);
        }
        match self.cluster.output {
            Format::Json => gracchus_terminal::output::line(
                &json!({ "topic": self.topic, "records": records, "before": writing.before, "unknown": unknown, "lines": writing.lines })
                    .to_string(),
            )?,
            Format::Table => eprintln!("{sentence}"),
        }
        outcome
    }

    /// Says what became of the transaction.
    fn report_transaction(&self, writing: &Writing<'_>, id: &str, fate: Fate) -> anyhow::Result<()> {
        if self.cluster.output == Format::Table {
            eprintln!(
                "{}",
                fate.sentence(&counted(writing.records, "record"), &self.topic, id)
            );
            return Ok(());
        }
        let (records, unknown, lines) = match fate {
            Fate::Committed => (writing.records, 0, writing.lines),
            Fate::Unknown => (0, writing.records, self.skip_lines),
            Fate::Aborted | Fate::Abandoned => (0, 0, self.skip_lines),
        };
        let told = json!({
            "topic": self.topic, "records": records, "before": 0, "unknown": unknown, "lines": lines,
            "transactional_id": id, "transaction": fate.name(),
        });
        gracchus_terminal::output::line(&told.to_string())
    }

    fn way_on(&self, writing: &Writing<'_>) -> String {
        match &self.resume {
            _ if writing.lines == 0 && writing.apart == 0 => String::new(),
            Some(_) => "; run the same command with the same input to resume".to_owned(),
            None if writing.apart > 0 => format!(
                "; resume with --skip-lines {}, which duplicates {} of the records (--resume FILE avoids \
                 duplicates)",
                writing.lines, writing.apart
            ),
            None => format!("; resume with --skip-lines {}", writing.lines),
        }
    }
}

/// What `--acks` and `--compression` come to.
pub(crate) fn producer_config(
    acks: Option<&str>,
    compression: Option<&str>,
) -> anyhow::Result<ProducerConfig> {
    let mut config = ProducerConfig::default();
    for (key, value) in [("acks", acks), ("compression.type", compression)] {
        if let Some(value) = value {
            config.set(key, value)?;
        }
    }
    Ok(config)
}

/// Gives a producer that has no transactional id one that fences nobody.
pub fn make_transactional(config: &mut ProducerConfig, prefix: &str) -> anyhow::Result<()> {
    if config.transactional_id.is_none() {
        config.transactional_id = Some(format!("{prefix}{}", new_id()?));
    }
    Ok(())
}

/// The topic, which the broker may have to make first; where it does not, why not.
pub(crate) async fn topic_to_write(client: &Client, name: &str) -> anyhow::Result<Arc<Topic>> {
    if let Ok(found) = timeout(PATIENCE, client.topic(name, WhenMissing::Create)).await {
        return Ok(found?);
    }
    // What keeps it from being made on demand is what would keep it from being made by hand.
    let new = NewTopic {
        name: name.to_owned(),
        ..NewTopic::default()
    };
    match topic::create(client, &new, CreateMode::ValidateOnly).await {
        Ok(()) => anyhow::bail!(
            "topic {name} does not exist and automatic topic creation is disabled \
             (auto.create.topics.enable); create it with `gracchus topic create {name}`"
        ),
        Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {
            anyhow::bail!("topic {name} has no available leader; see `gracchus topic describe {name}`")
        }
        Err(error) => Err(anyhow::Error::from(error).context(format!(
            "topic {name} does not exist and cannot be created with the broker's num.partitions and \
             default.replication.factor; `gracchus topic create {name} -r 1` creates it with replication \
             factor 1"
        ))),
    }
}

/// Where the input is a file, nothing is written unless every line of it can be.
fn check_file(
    mut file: &File,
    source: &Source,
    format: &LineFormat,
    skip: u64,
    kept: Option<&ProgressFile>,
    mut progress: Progress,
) -> anyhow::Result<()> {
    if !file.metadata()?.is_file() {
        return Ok(());
    }
    let start = file.stream_position()?;
    let unwritten = |error| anyhow::anyhow!("{error:#}; nothing was written");
    let mut number = 0;
    // The pass that writes gives the warnings.
    for numbered in source.lines(file, |_| {}).map_err(unwritten)? {
        let line;
        (number, line) = numbered.map_err(unwritten)?;
        if number > skip {
            let checked = format.read(&line, number);
            let checked =
                checked.map_err(|error| anyhow::anyhow!("line {number}: {error}; nothing was written"))?;
            if let Some(kept) = kept {
                let known = progress.has(&checked.origin, fingerprint(&line));
                known.map_err(|OtherInput| {
                    anyhow::anyhow!("line {number}: {}; nothing was written", kept.other_input())
                })?;
            }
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

fn one_line(line: Vec<u8>) -> mpsc::Receiver<Numbered> {
    let (lines, reader) = mpsc::channel(1);
    let _ = lines.try_send(Ok((1, line)));
    reader
}

/// A record on its way.
#[derive(Debug)]
struct Flying {
    line: u64,
    origin: Origin,
    fingerprint: u64,
    sent: Sent,
}

/// Writing lines, and what has become of them: known however it ends.
struct Writing<'a> {
    producer: &'a Producer,
    on_their_way: VecDeque<Flying>,
    progress: Progress,
    file: Option<ProgressFile>,
    saved: Instant,
    /// Records that were written.
    records: u64,
    /// Records that were written by an earlier run.
    before: u64,
    /// All lines up to this one are written, or were before.
    lines: u64,
    /// Written behind a line that was not.
    apart: u64,
    /// Records that were sent, and of which no answer came.
    unknown: u64,
    failure: Option<(u64, ClientError)>,
}

impl<'a> Writing<'a> {
    fn new(producer: &'a Producer, progress: Progress, file: Option<ProgressFile>) -> Writing<'a> {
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
    async fn write(
        &mut self,
        mut lines: mpsc::Receiver<Numbered>,
        format: &LineFormat,
        skip: u64,
    ) -> anyhow::Result<()> {
        self.lines = skip;
        let mut number = 0;
        // Deliveries are taken while the input is awaited: who types hears at once that a line was refused.
        while let Some(numbered) = self.next_line(&mut lines).await? {
            let line;
            (number, line) = numbered?;
            if number <= skip {
                continue;
            }
            self.send(&line, number, format).await?;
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
    async fn next_line(&mut self, lines: &mut mpsc::Receiver<Numbered>) -> anyhow::Result<Option<Numbered>> {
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
                line = lines.recv() => return Ok(line),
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
    async fn send(&mut self, line: &[u8], number: u64, format: &LineFormat) -> anyhow::Result<()> {
        let read = format.read(line, number);
        let Line { record, origin } = read.map_err(|error| anyhow::anyhow!("line {number}: {error}"))?;
        let mut print = 0;
        if let Some(file) = &self.file {
            print = fingerprint(line);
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
                    anyhow::bail!("line {number}: {told}");
                }
            }
        }
        let sent = self.producer.send(record).await;
        self.on_their_way.push_back(Flying {
            line: number,
            origin,
            fingerprint: print,
            sent: sent.with_context(|| format!("line {number}"))?,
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
            line,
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
                    self.lines = line;
                } else {
                    self.apart += 1;
                }
                return;
            }
            Some(Err(error)) => {
                self.failure.get_or_insert((line, error));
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
    fn settle(&mut self) -> anyhow::Result<()> {
        while let Some(first) = self.on_their_way.front() {
            let outcome = first.sent.answer();
            self.take_first(outcome);
        }
        if let Some(file) = &self.file {
            file.save(&self.progress)?;
        }
        match self.failure.take() {
            Some((line, error)) => Err(anyhow::Error::from(error).context(format!("line {line}"))),
            None => Ok(()),
        }
    }
}
