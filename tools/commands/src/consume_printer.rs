//! What `gracchus consume` does with each record: decode it, filter it, and format it.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};

use clap::{Args, ValueEnum};
use client::{Client, Consumer, ConsumerRecord};
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, Format};
use model::TopicPartition;

use crate::connect::Connect;
use crate::consume_csv::{Csv, DEFAULT_COLUMNS};
use crate::consume_output::Limits;
use crate::record_filter::Filter;
use crate::record_format::{self, Template};
use crate::schema::decoding::Decoding;
use crate::schema::locate::RegistryArgs;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Output {
    /// Text
    #[default]
    Table,
    /// One JSON object per record, which `gracchus produce -i json` writes back unchanged
    Json,
    /// A header row, and one row per record
    Csv,
}

#[derive(Debug, Args)]
pub(crate) struct PrintArgs {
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
    /// Output template: %t topic, %p partition, %o offset, %T timestamp, %h headers, %k key, %v value, %K and %V the same
    /// decoded, \n, \t
    #[arg(long, value_name = "TEMPLATE", conflicts_with_all = ["keys", "headers", "offsets", "timestamps"])]
    format: Option<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Output,
    /// Columns for -o csv, such as key,value.total,headers.trace; value.* is every field of the first value
    /// [default: partition,offset,timestamp,key,value,headers]
    #[arg(long, value_name = "LIST")]
    columns: Option<String>,
    /// Do not decode Avro, Protobuf and JSON Schema records
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    registry: RegistryArgs,
}

pub(crate) enum Layout {
    Template(Template),
    Table,
    Json,
    Csv(Csv),
}

impl PrintArgs {
    pub(crate) fn layout(&self) -> Result<Layout, Usage> {
        let template =
            Template::parse(&self.format.clone().unwrap_or_else(|| self.template())).map_err(Usage)?;
        Ok(match (self.output, self.columns.as_deref()) {
            (Output::Csv, columns) => {
                Layout::Csv(Csv::new(columns.unwrap_or(DEFAULT_COLUMNS)).map_err(Usage)?)
            }
            (_, Some(_)) => return Err(Usage("--columns needs -o csv".to_owned())),
            (Output::Json, _) => Layout::Json,
            (Output::Table, _) if self.table => Layout::Table,
            (Output::Table, _) => Layout::Template(template),
        })
    }

    /// The template that the flags amount to.
    fn template(&self) -> String {
        let shown = [
            (self.timestamps, "%T\\t"),
            (self.offsets, "%t-%p@%o\\t"),
            (self.headers, "%h\\t"),
            (self.keys, "%K\\t"),
        ];
        let columns = shown
            .iter()
            .filter(|(is_shown, _)| *is_shown)
            .map(|(_, column)| *column);
        columns.chain(["%V\\n"]).collect()
    }

    /// Prints the head of a table.
    pub(crate) fn start(
        &self,
        client: &Client,
        connect: &Connect,
        layout: Layout,
        filter: Filter,
    ) -> anyhow::Result<Printer> {
        let needs_schemas = !filter.is_empty() || !matches!(&layout, Layout::Template(it) if !it.decodes());
        let locator = (needs_schemas && !self.raw)
            .then(|| self.registry.locator(connect))
            .transpose()?;
        if matches!(layout, Layout::Table) {
            output::text(record_format::TABLE_HEAD)?;
        }
        Ok(Printer {
            layout,
            filter,
            decoding: Decoding::new(client.clone(), locator),
            progress: None,
        })
    }
}

pub(crate) struct Printer {
    layout: Layout,
    pub(crate) filter: Filter,
    decoding: Decoding,
    progress: Option<Progress>,
}

struct Progress {
    bar: Bar,
    /// The next offset of each partition.
    positions: BTreeMap<TopicPartition, i64>,
    done: u64,
    total: u64,
}

impl Printer {
    /// Shows a bar while records are exported to a file. On a terminal or through a pager they would run into it.
    pub(crate) async fn show_progress(&mut self, consumer: &Consumer, limits: &Limits) -> anyhow::Result<()> {
        let is_file = rustix::fs::fstat(io::stdout())
            .is_ok_and(|it| rustix::fs::FileType::from_raw_mode(it.st_mode).is_file());
        let Some(ends) = limits
            .ends
            .as_ref()
            .filter(|_| is_file && io::stderr().is_terminal())
        else {
            return Ok(());
        };
        let mut positions = consumer
            .beginning_offsets(&Vec::from_iter(ends.keys().cloned()))
            .await?;
        let mut total = 0;
        for (partition, position) in &mut positions {
            *position = consumer.position(partition).unwrap_or(*position);
            total += ends
                .get(partition)
                .map_or(0, |end| (end - *position).max(0).unsigned_abs());
        }
        self.progress = Some(Progress {
            bar: Bar::new(Format::Table, "consuming", Unit::Count("records")),
            positions,
            done: 0,
            total,
        });
        Ok(())
    }

    /// Appends a record if it passes the filter, and returns whether it did.
    pub(crate) async fn write(&mut self, record: &ConsumerRecord, out: &mut Vec<u8>) -> bool {
        if let Some(progress) = &mut self.progress
            && let Some(position) = progress.positions.get_mut(&record.partition)
        {
            progress.done += std::mem::replace(position, record.offset + 1).abs_diff(record.offset + 1);
            progress.bar.set(progress.done, progress.total);
        }
        let message = self.decoding.decode(record).await;
        if !self.filter.fits(&message, &self.decoding.decoder) {
            return false;
        }
        match &mut self.layout {
            Layout::Template(template) => template.write(&message, out),
            Layout::Table => out.extend_from_slice(record_format::row(&message).as_bytes()),
            Layout::Json => record_format::json(&message, out).expect("a vector accepts every write"),
            Layout::Csv(csv) => csv.write(&message, out),
        }
        true
    }

    /// Fails if a filter or a column needs what an unreachable registry has kept from being decoded.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let Decoding {
            outage: Some(cause),
            lacks_key,
            lacks_value,
            ..
        } = &self.decoding
        else {
            return Ok(());
        };
        let needs_both = matches!(self.layout, Layout::Csv(_)) || self.filter.has_expressions();
        let is_incomplete =
            (*lacks_key && needs_both) || (*lacks_value && (needs_both || self.filter.reads_fields()));
        anyhow::ensure!(
            !is_incomplete,
            "the result is incomplete, because a record cannot be decoded: {cause}"
        );
        Ok(())
    }

    pub(crate) fn finish(&mut self) -> anyhow::Result<()> {
        self.progress = None;
        self.decoding.report();
        self.check()?;
        let mut out = Vec::new();
        if let Layout::Csv(csv) = &mut self.layout {
            csv.finish(&mut out);
        }
        // After a signal, a blocked write may still hold the standard output.
        match out.is_empty() {
            true => Ok(()),
            false => output::text(&String::from_utf8_lossy(&out)),
        }
    }
}
