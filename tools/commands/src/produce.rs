//! `gracchus produce`: write records, one for each line of the input.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use broker::format::new_id;
use bytes::Bytes;
use clap::Args;
use client::{Client, CreateMode, NewTopic, Producer, ProducerConfig, Topic, WhenMissing};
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
use crate::input_lines::read_ahead_by;
use crate::input_source::{Entry, Input, Place, Source};
use crate::produce_transaction::{self, Fate};
use crate::produce_writing::{Entries, Records, Writing, check_file};
use crate::progress::{Progress, ProgressFile, Way};
use crate::record_input::LineFormat;
use crate::schema::encoding::EncodingArgs;
use crate::topic;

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
    /// Field of the JSON value, or CSV column, to use as the key, such as id or customer.id
    #[arg(long, value_name = "PATH", conflicts_with_all = ["key", "key_separator"])]
    key_field: Option<String>,
    /// Produce one record with this value instead of reading input
    #[arg(short, long, conflicts_with_all = ["input", "skip_lines", "resume"])]
    value: Option<String>,
    /// What one record is in the input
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
    /// Skip this many lines, or array elements, at the start of the input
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
    #[arg(short = 'z', long, value_name = "CODEC", alias = "compression-codec")]
    compression: Option<String>,
    #[command(flatten)]
    encoding: EncodingArgs,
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
    let encoding = args
        .encoding
        .open(&client, &args.cluster.connect, &args.topic, args.input)
        .await?;
    let topic = topic_to_write(&client, &args.topic).await?;
    let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    if let Some(wanted) = args.partition.filter(|wanted| *wanted >= partitions) {
        anyhow::bail!(
            "partition {}-{wanted} does not exist (partition count: {partitions})",
            args.topic
        );
    }
    let mut records = Records {
        format: args.format(partitions),
        encoding,
        skip: args.skip_lines,
        size_limit: config.max_request_size.min(config.buffer_memory),
    };
    let (file, progress) = match &args.resume {
        Some(path) => {
            let (file, progress) = ProgressFile::open(path, args.way(&topic))?;
            (Some(file), progress)
        }
        None => (None, Progress::default()),
    };
    let source = args.source(&records.format, &config, &input, file.as_ref());
    if args.value.is_none() {
        let checked = check_file(&input, &source, &mut records, file.as_ref(), progress.clone());
        tokio::select! {
            checked = checked => checked.map_err(|error| anyhow::anyhow!("{error:#}; nothing was written"))?,
            () = follow_file(input.try_clone(), args.cluster.output, "checking") => {}
        }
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
        let ended = writing.write(lines, &mut records).await;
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
        if self.input == Input::JsonArray && self.key_separator.is_some() {
            return Err(Usage(
                "--key-separator cannot be used with --input json-array; use --key-field".to_owned(),
            ));
        }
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

    fn lines(&self, source: Source, input: File) -> Entries {
        if let Some(value) = &self.value {
            return one_line(value.clone().into_bytes());
        }
        if source.is_terminal {
            eprintln!("each line is a record; press Ctrl-D to finish");
        }
        read_ahead_by(
            move || source.entries(input, |warning| eprintln!("warning: {warning}")),
            |it| it.bytes.len(),
        )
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
            key_field: self.key_field.clone(),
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
        let mut input = match (self.input, &self.key_separator) {
            (Input::Json, _) => "json".to_owned(),
            (Input::JsonArray, _) => "json-array".to_owned(),
            (Input::Csv, _) => "csv".to_owned(),
            (Input::Text | Input::Raw, None) => "text".to_owned(),
            (Input::Text | Input::Raw, Some(separator)) => format!("text with keys before {separator:?}"),
        };
        input.extend(
            self.key_field
                .iter()
                .map(|path| format!(" with keys from {path:?}")),
        );
        input.extend(self.encoding.is_on().then_some(" with a schema"));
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

fn one_line(line: Vec<u8>) -> Entries {
    let (lines, reader) = mpsc::channel(1);
    let _ = lines.try_send(Ok(Entry {
        place: Place::Line(1),
        bytes: line,
    }));
    reader
}
