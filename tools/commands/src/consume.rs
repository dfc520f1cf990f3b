//! `gracchus consume`: read records, alone or in a group.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use clap::Args;
use client::{
    Acknowledge, AcquireMode, Client, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset,
    OffsetSpec, ShareConsumerConfig, ShareRecord,
};
use gracchus_terminal::failure::{Exit, Usage};
use gracchus_terminal::output::Format;
use gracchus_terminal::signals::{GRACE, StopSignals};
use gracchus_terminal::times::{self, Moment};
use model::{TopicPartition, counted};
use tokio::time::Instant;
use views::partitions::{offset, offsets};

use crate::connect::ClusterArgs;
pub use crate::consume_output::{Ended, Limits, Tally};
use crate::consume_output::{Printed, print};
use crate::consume_shared::{self, Repeats, Sharing};
use crate::filter_report::Seen;
use crate::record_filter::FilterArgs;
use crate::record_format::{self, Template};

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
    #[arg(short = 'n', long, value_name = "N")]
    max: Option<u64>,
    /// Exit if no record arrives for this many seconds
    #[arg(short, long, value_name = "SECONDS")]
    timeout: Option<f64>,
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
    /// Print keys
    #[arg(short, long)]
    keys: bool,
    /// Print headers
    #[arg(short = 'H', long)]
    headers: bool,
    /// Print partitions and offsets
    #[arg(short = 'O', long)]
    offsets: bool,
    /// Print timestamps
    #[arg(short = 'T', long)]
    timestamps: bool,
    /// Print a table with one row per record
    #[arg(long, conflicts_with_all = ["keys", "headers", "offsets", "timestamps", "format"])]
    table: bool,
    /// Output template: %t topic, %p partition, %o offset, %T timestamp, %h headers, %k key, %v value, \n, \t
    #[arg(long, value_name = "TEMPLATE", conflicts_with_all = ["keys", "headers", "offsets", "timestamps"])]
    format: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(mut args: ConsumeArgs) -> anyhow::Result<()> {
    // From the end to the end there is nothing to find.
    args.from_beginning |= args.offset.is_none() && (args.until_end || args.until.is_some());
    let begin = args
        .offset
        .as_deref()
        .map(Begin::parse)
        .transpose()
        .map_err(Usage)?;
    let template = Template::parse(&args.format.clone().unwrap_or_else(|| args.template())).map_err(Usage)?;
    let mut filter = args.filter.filter().map_err(Usage)?;
    args.until_time()?;
    let write = |record: &ConsumerRecord, out: &mut Vec<u8>| {
        let fits = filter.fits(record);
        if fits {
            args.write(&template, record, out);
        } else if filter.seen.records == 1 {
            args.warn_early(&filter.seen);
        }
        fits
    };
    let mut limits = args.limits();
    if args.share {
        return args.share(&limits, &template).await;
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
    let client = args.cluster.connect.client_with(Some(&mut config)).await?;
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
    if args.table {
        gracchus_terminal::output::text(record_format::TABLE_HEAD)?;
    }
    // Before this a signal ends the process by itself: nothing is to be put in order yet.
    let stop = StopSignals::listen()?;
    let outcome = read(&mut consumer, &limits, stop, write).await;
    close(consumer, &outcome).await?;
    let tally = outcome?;
    report_filter(&filter.seen, &tally)?;
    match tally.ended {
        // Who set no end could reach none.
        Ended::Stopped(code) if limits.max.is_some() || limits.ends.is_some() => Err(Exit(code).into()),
        Ended::Done if !offline.is_empty() => {
            anyhow::bail!("some partitions were not read: {}", offline.join("; "))
        }
        Ended::Done if tally.records == 0 && limits.ends.is_some() => {
            args.say_that_nothing_is_there(filter.seen.records);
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

    fn write(&self, template: &Template, record: &ConsumerRecord, out: &mut Vec<u8>) {
        match self.cluster.output {
            Format::Table if self.table => out.extend_from_slice(record_format::row(record).as_bytes()),
            Format::Table => template.write(record, out),
            Format::Json => out.extend_from_slice(format!("{}\n", record_format::json(record)).as_bytes()),
        }
    }

    /// Reads in a share group.
    async fn share(&self, limits: &Limits, template: &Template) -> anyhow::Result<()> {
        if !self.filter.is_empty() {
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
        let client = self.cluster.connect.client_with(Some(&mut config)).await?;
        for topic in &self.topics {
            client.topic(topic, client::WhenMissing::Fail).await?;
        }
        self.say_what_is_awaited();
        if self.table {
            gracchus_terminal::output::text(record_format::TABLE_HEAD)?;
        }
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
        let write = |it: &ShareRecord, out: &mut Vec<u8>| self.write(template, &it.record, out);
        match consume_shared::read(client, sharing, limits, write).await?.ended {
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

    /// The template that the flags amount to.
    fn template(&self) -> String {
        let shown = [
            (self.timestamps, "%T\\t"),
            (self.offsets, "%t-%p@%o\\t"),
            (self.headers, "%h\\t"),
            (self.keys, "%k\\t"),
        ];
        let columns = shown
            .iter()
            .filter(|(is_shown, _)| *is_shown)
            .map(|(_, column)| *column);
        columns.chain(["%v\\n"]).collect()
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

/// Where to begin in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Begin {
    End(OffsetReset),
    Offset(i64),
    /// The last so many records.
    Last(i64),
    /// The first record of at least this time.
    Time(Moment),
}

impl Begin {
    pub(crate) fn parse(text: &str) -> Result<Begin, String> {
        let wrong = || {
            format!(
                "invalid start position `{text}`; expected earliest, latest, an offset, -N, or a time: {}",
                times::EXPECTED
            )
        };
        match (text, text.strip_prefix('-').unwrap_or(text).parse::<i64>()) {
            ("earliest" | "beginning", _) => Ok(Begin::End(OffsetReset::Earliest)),
            ("latest" | "end", _) => Ok(Begin::End(OffsetReset::Latest)),
            (_, Ok(count)) if text.starts_with('-') && count >= 0 => Ok(Begin::Last(count)),
            (_, Ok(offset)) if offset >= 0 => Ok(Begin::Offset(offset)),
            _ => {
                let time = Moment::parse(text.strip_prefix('@').unwrap_or(text));
                time.map(Begin::Time).ok_or_else(wrong)
            }
        }
    }

    async fn seek(
        self,
        client: &Client,
        consumer: &mut Consumer,
        partitions: &[TopicPartition],
    ) -> anyhow::Result<()> {
        let from: BTreeMap<TopicPartition, i64> = match self {
            Begin::End(end) => {
                for partition in partitions {
                    consumer.seek_to(partition, end)?;
                }
                return Ok(());
            }
            Begin::Offset(offset) => {
                let first = consumer.beginning_offsets(partitions).await?;
                // An offset in an open transaction exists, whether or not it may be read yet.
                let end = ends(client, partitions, OffsetSpec::Latest).await?;
                within(offset, &first, &end)?
            }
            Begin::Last(count) => {
                let first = consumer.beginning_offsets(partitions).await?;
                let end = consumer.end_offsets(partitions).await?;
                let from = |(partition, end): (TopicPartition, i64)| {
                    let first = first.get(&partition).copied().unwrap_or(0);
                    (partition, end.saturating_sub(count).max(first))
                };
                end.into_iter().map(from).collect()
            }
            Begin::Time(time) => {
                eprintln!("starting at {}", time.shown());
                for partition in partitions {
                    consumer.seek_to_time(partition, time.0)?;
                }
                return Ok(());
            }
        };
        for (partition, offset) in &from {
            consumer.seek(partition, *offset)?;
        }
        Ok(())
    }
}

/// Takes out the partitions that nobody leads, as long as there are others; each with the reason.
async fn leave_out_offline(
    client: &Client,
    partitions: &mut Vec<TopicPartition>,
) -> anyhow::Result<Vec<String>> {
    let mut found = offsets(client, partitions, OffsetSpec::Latest).await?;
    if found.values().all(Result::is_err) {
        return Ok(Vec::new());
    }
    let mut offline = Vec::new();
    partitions.retain(|partition| match found.remove(partition) {
        Some(Err(error)) => {
            eprintln!("note: skipping {partition}: {error}");
            offline.push(format!("{partition}: {error}"));
            false
        }
        _ => true,
    });
    Ok(offline)
}

/// The same offset in each partition, or what is nearest to it; an error where no partition has come so far.
fn within(
    wanted: i64,
    first: &BTreeMap<TopicPartition, i64>,
    end: &BTreeMap<TopicPartition, i64>,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let mut from = BTreeMap::new();
    let mut notes = Vec::new();
    let held = |partition: &TopicPartition, first: i64, end: i64| match end - first {
        ..=0 => format!("{partition} has no records"),
        _ => format!("{partition} has offsets {first} to {}", end - 1),
    };
    for (partition, end) in end {
        let first = first.get(partition).copied().unwrap_or(0);
        let nearest = wanted.clamp(first, first.max(*end));
        if nearest != wanted {
            notes.push(held(partition, first, *end));
        }
        from.insert(partition.clone(), nearest);
    }
    if end.values().all(|end| wanted > *end) {
        let hint = times::hint_for_offset(wanted)
            .map(|hint| format!("; {hint}"))
            .unwrap_or_default();
        anyhow::bail!("offset {wanted} is out of range: {}{hint}", notes.join(", "));
    }
    for note in notes {
        eprintln!("note: {note}; starting at the nearest offset");
    }
    Ok(from)
}

/// An offset of each partition; where there is none at or after a time, the end.
async fn ends(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let found = offsets(client, partitions, spec).await?;
    let latest = offsets(client, partitions, OffsetSpec::Latest).await?;
    let mut ends = BTreeMap::new();
    for (partition, outcome) in found {
        let end = outcome?.offset.or(offset(&latest, &partition));
        ends.insert(partition, end.unwrap_or(0));
    }
    Ok(ends)
}

/// Moves ends back to the last stable offsets, which readers of what is committed do not pass; yields those it has moved.
async fn keep_stable(
    client: &Client,
    ends: &mut BTreeMap<TopicPartition, i64>,
) -> anyhow::Result<Vec<(TopicPartition, i64)>> {
    let wanted = ends
        .keys()
        .map(|partition| (partition.clone(), OffsetSpec::Latest));
    let wanted = wanted.collect();
    let mut moved = Vec::new();
    for (partition, found) in client
        .list_offsets(&wanted, IsolationLevel::ReadCommitted)
        .await?
    {
        if let (Some(stable), Some(end)) = (found?.offset, ends.get_mut(&partition))
            && stable < *end
        {
            *end = stable;
            moved.push((partition, stable));
        }
    }
    Ok(moved)
}

/// Reads and writes records until a limit or a signal. Records fetched but not written stay unread: the consumer is put
/// back before them, so that what it commits is what was written. `write` says whether a record counts.
pub async fn read(
    consumer: &mut Consumer,
    limits: &Limits,
    mut stop: StopSignals,
    write: impl FnMut(&ConsumerRecord, &mut Vec<u8>) -> bool,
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
    mut write: impl FnMut(&ConsumerRecord, &mut Vec<u8>) -> bool,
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
        for record in unwritten.iter() {
            if limits.is_reached(tally.records + written) {
                break;
            }
            taken += 1;
            // A fetch does not stop at the end that was set.
            let end = limits.ends.as_ref().and_then(|ends| ends.get(&record.partition));
            written += u64::from(end.is_none_or(|end| record.offset < *end) && write(record, &mut out));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_to_begin_are_told_apart() {
        assert_eq!(Begin::parse("earliest"), Ok(Begin::End(OffsetReset::Earliest)));
        assert_eq!(Begin::parse("17"), Ok(Begin::Offset(17)));
        assert_eq!(Begin::parse("-5"), Ok(Begin::Last(5)));
        for time in ["@1700000000000", "@1700000000"] {
            assert_eq!(Begin::parse(time), Ok(Begin::Time(Moment(1_700_000_000_000))));
        }
        for time in ["-15m", "14:30", "2026-12-17"] {
            assert!(matches!(Begin::parse(time), Ok(Begin::Time(_))), "{time}");
        }
        for bad in ["", "soon", "@soon", "-x", "--5", "1.5"] {
            assert!(
                Begin::parse(bad).unwrap_err().contains("invalid start position"),
                "{bad}"
            );
        }
    }

    #[test]
    fn an_offset_that_no_partition_has_reached_is_refused() {
        let of = |offsets: [i64; 2]| -> BTreeMap<TopicPartition, i64> {
            let partitions = (0..).map(|partition| TopicPartition::new("t", partition));
            partitions.zip(offsets).collect()
        };
        let (first, end) = (of([0, 8]), of([5, 20]));
        assert_eq!(within(3, &first, &end).unwrap(), of([3, 8]));
        assert_eq!(within(9, &first, &end).unwrap(), of([5, 9]));
        assert_eq!(within(20, &first, &end).unwrap(), of([5, 20]));
        let error = within(21, &first, &end).unwrap_err().to_string();
        assert_eq!(
            error,
            "offset 21 is out of range: t-0 has offsets 0 to 4, t-1 has offsets 8 to 19"
        );
    }
}
