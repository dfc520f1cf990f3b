//! `gracchus consume`: read records, alone or in a group.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use clap::Args;
use client::{
    Acknowledge, AcquireMode, Client, Consumer, ConsumerConfig, ConsumerRecord, OffsetReset, OffsetSpec,
    ShareConsumerConfig, ShareRecord,
};
use gracchus_terminal::failure::{Exit, Usage};

use gracchus_terminal::signals::{GRACE, StopSignals};
use gracchus_terminal::times::{self, Moment};
use model::{TopicPartition, counted};
use tokio::time::Instant;

use crate::connect::Connect;
pub use crate::consume_output::{Ended, Limits, Tally};
use crate::consume_output::{Printed, print};
use crate::consume_printer::{Layout, PrintArgs};
use crate::consume_range::{Begin, ends, keep_stable, leave_out_offline};
use crate::consume_shared::{self, Repeats, Sharing};
use crate::filter_report::Seen;
use crate::record_filter::{Filter, FilterArgs};
use crate::units;

/// Decoded records can be far larger than their fetch.
const BUFFER_BYTES_MAX: usize = 128 << 20;

#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Topics to consume
    #[arg(required = true)]
    topics: Vec<String>,
    /// Join this consumer group and resume from its committed offsets. -X group.protocol=consumer selects the
    /// KIP-848 protocol
    #[arg(short, long)]
    group: Option<String>,
    /// Treat the group as a share group, and accept each record once it is printed. The group's
    /// share.auto.offset.reset and share.isolation.level set the start offset and isolation level. Cannot be
    /// combined with filters
    #[arg(long, requires = "group", conflicts_with_all = ["from_beginning", "committed"])]
    share: bool,
    /// With --share: release records instead of accepting them, and exit at the first redelivery. This uses
    /// up to two delivery attempts per record; the group archives a record after share.delivery.count.limit
    /// attempts (default 5)
    #[arg(long, requires = "share", conflicts_with = "reject")]
    release: bool,
    /// With --share: reject records instead of accepting them
    #[arg(long, requires = "share")]
    reject: bool,
    /// Start at the earliest offset; in a group, only for partitions without a committed offset
    #[arg(short, long, conflicts_with = "offset")]
    from_beginning: bool,
    /// Start position: earliest, latest, an offset, -N for the last N records of each partition, or a time:
    /// -15m, 14:30, 2026-12-17T14:30, @SECONDS
    #[arg(
        long,
        value_name = "POSITION",
        allow_hyphen_values = true,
        conflicts_with = "group"
    )]
    offset: Option<String>,
    /// Consume only this partition; repeatable
    #[arg(short, long, value_name = "N", conflicts_with = "group")]
    partition: Vec<i32>,
    /// Exit after this many records
    #[arg(short = 'n', long, value_name = "N", alias = "max-messages")]
    max: Option<u64>,
    /// Exit if no record arrives for this many seconds, or for a period such as 2m
    #[arg(short, long, value_name = "SECONDS", value_parser = units::seconds)]
    timeout: Option<f64>,
    /// Same as --timeout, in milliseconds
    #[arg(long, hide = true, conflicts_with = "timeout", value_parser = units::amount::<u32>(units::Unit::Milliseconds, 0))]
    timeout_ms: Option<u32>,
    /// Exit at the current end of the partitions; starts at the earliest offset unless --offset is set
    #[arg(short = 'e', long, conflicts_with = "group")]
    until_end: bool,
    /// Exit at this record timestamp: -15m, 14:30, 2026-12-17T14:30, @SECONDS
    #[arg(
        long,
        value_name = "TIME",
        allow_hyphen_values = true,
        conflicts_with_all = ["group", "until_end"]
    )]
    until: Option<String>,
    #[command(flatten)]
    filter: FilterArgs,
    /// Skip records of open and aborted transactions (`read_committed`); -e and --until stop at the last
    /// stable offset
    #[arg(long)]
    committed: bool,
    /// `read_committed` is the same as --committed
    #[arg(long, hide = true, conflicts_with_all = ["committed", "share"], value_parser = ["read_committed", "read_uncommitted"])]
    isolation_level: Option<String>,
    #[command(flatten)]
    print: PrintArgs,
    #[command(flatten)]
    connect: Connect,
}

pub async fn run(mut args: ConsumeArgs) -> anyhow::Result<()> {
    args.apply_implied_flags();
    let begin = args
        .offset
        .as_deref()
        .map(Begin::parse)
        .transpose()
        .map_err(Usage)?;
    let layout = args.print.layout()?;
    let filter = args.filter.filter().await.map_err(Usage)?;
    args.until_time()?;
    let mut limits = args.limits();
    if args.share {
        return args.share(&limits, layout, filter).await;
    }
    let mut config = ConsumerConfig {
        group_id: args.group.clone(),
        ..ConsumerConfig::default()
    };
    if args.from_beginning {
        config.auto_offset_reset = OffsetReset::Earliest;
    }
    if args.committed {
        config.set("isolation.level", "read_committed")?;
    }
    let client = args.connect.client_with(Some(&mut config)).await?;
    let mut consumer = Consumer::new(client.clone(), config)?;
    let mut offline = Vec::new();
    if args.group.is_some() {
        for topic in &args.topics {
            client.topic(topic, client::WhenMissing::Fail).await?;
        }
        consumer.subscribe(&args.topics)?;
    } else {
        offline = args.assign(&client, &mut consumer, begin, &mut limits).await?;
    }
    args.say_what_is_awaited();
    let mut printer = args.print.start(&client, &args.connect, layout, filter)?;
    printer.show_progress(&consumer, &limits).await?;
    let write = async |record: &ConsumerRecord, out: &mut Vec<u8>| {
        let fits = printer.write(record, out).await;
        if !fits && printer.filter.seen.records == 1 {
            args.warn_early(&printer.filter.seen);
        }
        printer.check().map(|()| fits)
    };
    // Before this a signal ends the process by itself: nothing is to be put in order yet.
    let stop = StopSignals::listen()?;
    let outcome = try_read(&mut consumer, &limits, stop, write).await;
    close(consumer, &outcome).await?;
    let tally = outcome?;
    printer.finish()?;
    report_filter(&printer.filter.seen, &tally)?;
    match tally.ended {
        // Who set no end could reach none.
        Ended::Stopped(code) if limits.max.is_some() || limits.ends.is_some() => Err(Exit(code).into()),
        Ended::Done if !offline.is_empty() => {
            anyhow::bail!("some partitions were not read: {}", offline.join("; "))
        }
        Ended::Done if tally.records == 0 && limits.ends.is_some() => {
            args.say_that_nothing_is_there(printer.filter.seen.records);
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Fails if the result is empty because the filter does not apply to the data, unless a signal cut the search short.
fn report_filter(seen: &Seen, tally: &Tally) -> anyhow::Result<()> {
    for finding in seen.findings() {
        if finding.is_error && !matches!(tally.ended, Ended::Stopped(_)) {
            anyhow::bail!(finding.message);
        }
        eprintln!("warning: {}", finding.message);
    }
    Ok(())
}

/// Commits and leaves the group; a tool that was told to stop does not wait long for that.
pub async fn close(consumer: Consumer, outcome: &anyhow::Result<Tally>) -> anyhow::Result<()> {
    let is_stopped = matches!(outcome, Ok(tally) if matches!(tally.ended, Ended::Stopped(_)));
    let patience = if is_stopped { GRACE } else { Duration::MAX };
    match tokio::time::timeout(patience, consumer.close()).await {
        Ok(closed) => Ok(closed?),
        Err(_) if matches!(outcome, Ok(tally) if tally.records == 0) => Ok(()),
        Err(_) => {
            anyhow::bail!("timed out committing the group's offsets; some records will be consumed again")
        }
    }
}

impl ConsumeArgs {
    fn limits(&self) -> Limits {
        let idle = |seconds| Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        Limits {
            max: self.max,
            idle: self.timeout.map(idle),
            ends: None,
        }
    }

    fn apply_implied_flags(&mut self) {
        // From the end to the end there is nothing to find.
        self.from_beginning |= self.offset.is_none() && (self.until_end || self.until.is_some());
        self.timeout = self.timeout.or(self.timeout_ms.map(|ms| f64::from(ms) / 1000.0));
        self.committed |= self.isolation_level.as_deref() == Some("read_committed");
    }

    /// Reads in a share group.
    async fn share(&self, limits: &Limits, layout: Layout, filter: Filter) -> anyhow::Result<()> {
        if !filter.is_empty() {
            let why = "--share cannot be used with --grep, --key, --header or --where: a share consumer \
                 must acknowledge every record, so records that do not match would be consumed without \
                 being shown; omit --share and --group to search the topic";
            return Err(Usage(why.to_owned()).into());
        }
        let mut config = ShareConsumerConfig {
            group_id: self.group.clone(),
            ..ShareConsumerConfig::default()
        };
        // What is fetched and given back has one delivery less to go.
        if let Some(max) = self.max.and_then(|max| usize::try_from(max).ok()) {
            config.acquire_mode = AcquireMode::RecordLimit;
            config.max_poll_records = config.max_poll_records.min(max);
        }
        let client = self.connect.client_with(Some(&mut config)).await?;
        for topic in &self.topics {
            client.topic(topic, client::WhenMissing::Fail).await?;
        }
        self.say_what_is_awaited();
        let mut printer = self.print.start(&client, &self.connect, layout, filter)?;
        let sharing = Sharing {
            config,
            topics: &self.topics,
            verdict: match (self.release, self.reject) {
                (true, _) => Acknowledge::Release,
                (_, true) => Acknowledge::Reject,
                _ => Acknowledge::Accept,
            },
            repeats: match self.release {
                true => Repeats::End(BTreeMap::new()),
                false => Repeats::Written,
            },
        };
        let write = async |it: &ShareRecord, out: &mut Vec<u8>| {
            printer.write(&it.record, out).await;
        };
        let tally = consume_shared::read(client, sharing, limits, write).await?;
        printer.finish()?;
        match tally.ended {
            Ended::Stopped(code) if limits.max.is_some() => Err(Exit(code).into()),
            _ => Ok(()),
        }
    }

    fn until_time(&self) -> Result<Option<Moment>, Usage> {
        let read = |text: &str| {
            let moment = Moment::parse(text.strip_prefix('@').unwrap_or(text));
            moment.ok_or_else(|| Usage(format!("invalid time `{text}`; expected {}", times::EXPECTED)))
        };
        self.until.as_deref().map(read).transpose()
    }

    /// Takes the partitions by itself, each from where it was told to begin. Yields those that are left out, and why: nobody
    /// knows where they begin or end at present.
    async fn assign(
        &self,
        client: &Client,
        consumer: &mut Consumer,
        begin: Option<Begin>,
        limits: &mut Limits,
    ) -> anyhow::Result<Vec<String>> {
        let mut partitions = Vec::new();
        for topic in &self.topics {
            let all = consumer.partitions_of(topic).await?;
            let chosen: Vec<TopicPartition> = all
                .iter()
                .filter(|partition| {
                    self.partition.is_empty() || self.partition.contains(&partition.partition)
                })
                .cloned()
                .collect();
            let found = |wanted: &&i32| chosen.iter().any(|partition| partition.partition == **wanted);
            if let Some(missing) = self.partition.iter().find(|wanted| !found(wanted)) {
                anyhow::bail!(
                    "partition {topic}-{missing} does not exist (partition count: {})",
                    all.len()
                );
            }
            partitions.extend(chosen);
        }
        let until = self.until_time()?;
        let needs_offsets = self.until_end || until.is_some() || !matches!(begin, None | Some(Begin::End(_)));
        let offline = match needs_offsets {
            true => leave_out_offline(client, &mut partitions).await?,
            false => Vec::new(),
        };
        consumer.assign(&partitions);
        if let Some(begin) = begin {
            begin.seek(client, consumer, &partitions).await?;
        }
        if self.until_end {
            limits.ends = Some(ends(client, &partitions, OffsetSpec::Latest).await?);
        }
        if let Some(until) = until {
            eprintln!("until {}", until.shown());
            limits.ends = Some(ends(client, &partitions, OffsetSpec::Timestamp(until.0)).await?);
        }
        if let Some(ends) = limits.ends.as_mut().filter(|_| self.committed) {
            for (partition, offset) in keep_stable(client, ends).await? {
                eprintln!(
                    "note: reading {partition} only up to offset {offset}, where a transaction is open; see \
                     `gracchus txn list --open` or `--hanging`"
                );
            }
        }
        Ok(offline)
    }

    /// A search without an end would wait in silence.
    fn warn_early(&self, seen: &Seen) {
        if !self.until_end && self.until.is_none() && self.timeout.is_none() {
            for finding in seen.findings().iter().filter(|it| it.is_error) {
                eprintln!("warning: so far, {}", finding.message);
            }
        }
    }

    fn say_that_nothing_is_there(&self, records_read: u64) {
        let topics = self.topics.join(", ");
        let end = self
            .until
            .as_deref()
            .map_or("the end of".to_owned(), |until| format!("{until} in"));
        match records_read {
            0 => eprintln!("no records from the start position to {end} {topics}"),
            _ => eprintln!("0 of {} matched", counted(records_read, "record")),
        }
    }

    fn say_what_is_awaited(&self) {
        let from_the_end = !self.from_beginning && self.offset.is_none();
        if from_the_end && io::stderr().is_terminal() {
            let topics = self.topics.join(", ");
            if let Some(group) = &self.group {
                let remedy = match self.share {
                    true => "the group's share.auto.offset.reset=earliest",
                    false => "-f",
                };
                eprintln!(
                    "waiting for records in {topics} from the offsets of group {group}; partitions without \
                     an offset start at the end (use {remedy} to read existing records); press Ctrl-C to \
                     stop"
                );
                return;
            }
            eprintln!(
                "waiting for new records in {topics} (use -f to read existing records); press Ctrl-C to stop"
            );
        }
    }
}

/// Reads and writes records until a limit or a signal. Records fetched but not written stay unread: the consumer is put
/// back before them, so that what it commits is what was written. `write` says whether a record counts.
pub async fn read(
    consumer: &mut Consumer,
    limits: &Limits,
    stop: StopSignals,
    mut write: impl AsyncFnMut(&ConsumerRecord, &mut Vec<u8>) -> bool,
) -> anyhow::Result<Tally> {
    try_read(consumer, limits, stop, async |record, out| {
        Ok(write(record, out).await)
    })
    .await
}

async fn try_read(
    consumer: &mut Consumer,
    limits: &Limits,
    mut stop: StopSignals,
    write: impl AsyncFnMut(&ConsumerRecord, &mut Vec<u8>) -> anyhow::Result<bool>,
) -> anyhow::Result<Tally> {
    let mut tally = Tally {
        records: 0,
        ended: Ended::Done,
    };
    let mut unwritten = Vec::new();
    let ended = read_to_limit(consumer, limits, &mut stop, &mut tally, &mut unwritten, write).await;
    // Nobody has them, or not whole: the group must not go on behind them.
    put_back(consumer, &unwritten)?;
    tally.ended = ended?;
    Ok(tally)
}

async fn read_to_limit(
    consumer: &mut Consumer,
    limits: &Limits,
    stop: &mut StopSignals,
    tally: &mut Tally,
    unwritten: &mut Vec<ConsumerRecord>,
    mut write: impl AsyncFnMut(&ConsumerRecord, &mut Vec<u8>) -> anyhow::Result<bool>,
) -> anyhow::Result<Ended> {
    let mut out = Vec::new();
    let mut last = Instant::now();
    loop {
        if limits.is_reached(tally.records) || is_at(consumer, limits.ends.as_ref()) {
            return Ok(Ended::Done);
        }
        *unwritten = tokio::select! {
            records = consumer.poll(limits.patience(last)) => records?,
            code = stop.stopped() => return Ok(Ended::Stopped(code)),
        };
        if unwritten.is_empty() {
            if limits.is_idle(last) {
                return Ok(Ended::Idle);
            }
            continue;
        }
        let (mut taken, mut written) = (0, 0);
        let formatting = async {
            for record in unwritten.iter() {
                if limits.is_reached(tally.records + written) || out.len() > BUFFER_BYTES_MAX {
                    break;
                }
                taken += 1;
                // A fetch does not stop at the end that was set.
                let end = limits.ends.as_ref().and_then(|ends| ends.get(&record.partition));
                written +=
                    u64::from(end.is_none_or(|end| record.offset < *end) && write(record, &mut out).await?);
            }
            anyhow::Ok(())
        };
        // Decoding may wait for a registry.
        tokio::select! {
            biased;
            formatted = formatting => formatted?,
            code = stop.stopped() => return Ok(Ended::Stopped(code)),
        }
        let stopped = match print(&mut out, stop).await? {
            Printed::Whole(stopped) => stopped,
            Printed::Untaken(stopped) => return Ok(stopped),
        };
        tally.records += written;
        put_back(consumer, unwritten.get(taken..).unwrap_or_default())?;
        unwritten.clear();
        if let Some(stopped) = stopped {
            return Ok(stopped);
        }
        last = Instant::now();
    }
}

fn put_back(consumer: &mut Consumer, unread: &[ConsumerRecord]) -> anyhow::Result<()> {
    let mut first: BTreeMap<&TopicPartition, i64> = BTreeMap::new();
    for record in unread {
        first.entry(&record.partition).or_insert(record.offset);
    }
    for (partition, offset) in first {
        consumer.seek(partition, offset)?;
    }
    Ok(())
}

fn is_at(consumer: &Consumer, ends: Option<&BTreeMap<TopicPartition, i64>>) -> bool {
    let Some(ends) = ends else {
        return false;
    };
    let is_read =
        |(partition, end): (&TopicPartition, &i64)| consumer.position(partition).is_some_and(|at| at >= *end);
    ends.iter().all(is_read)
}
