//! `gracchus sql`: one query over topics. The work is `console::sql`'s; this prints what comes of it.

use std::collections::BTreeSet;

use clap::Args;
use console::messages::Source;
use console::sql::{Engine, Event, Limits, Query, Row};
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::exit::Usage;
use gracchus_terminal::output::{self, Format, harmless};
use gracchus_terminal::signals::until_signal;
use registry::Registry;
use serde_json::Value;
use web::{Cluster, Credentials, Refusal, SignIn};

use crate::connect::Connect;
use crate::units;

/// A table is printed when all its rows are there.
const TABLE_ROWS: usize = 10_000;

#[derive(Debug, Args)]
pub struct SqlArgs {
    /// SQL query. Each topic is a table with the columns partition, offset, timestamp, key, value, headers
    /// and `value_text`
    query: String,
    /// Memory limit for sorts, joins and aggregations, in MiB
    #[arg(long, value_name = "MIB", default_value_t = 1024, value_parser = units::amount::<u32>(units::Unit::Mebibytes, 1))]
    memory: u32,
    /// Output format: a table of up to 10,000 rows, or all rows streamed as one JSON object per line
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    connect: Connect,
}

pub async fn run(args: SqlArgs) -> anyhow::Result<()> {
    until_signal(Box::pin(ask(&args)), "query cancelled").await
}

async fn ask(args: &SqlArgs) -> anyhow::Result<()> {
    let engine = Engine::default();
    engine.find()?;
    let config = args.connect.client().await?.config().clone();
    let cluster = Cluster::new(config, SignIn::Nobody)?;
    let user = cluster.sign_in(Credentials::None).await?;
    let source = Source::new(Registry::new(cluster), &[]);
    let (rows, result_bytes) = match args.output {
        Format::Table => (TABLE_ROWS, Limits::default().result_bytes),
        Format::Json => (usize::MAX, usize::MAX),
    };
    let limits = Limits {
        memory_bytes: u64::from(args.memory) << 20,
        rows,
        result_bytes,
        line_bytes: 1 << 30,
    };
    let query = Query::start(&engine, source, user, &args.query, limits).await?;
    print(query, args.output).await
}

async fn print(mut query: Query, format: Format) -> anyhow::Result<()> {
    let mut bar = Bar::new(format, "reading", Unit::Count("records"));
    let (mut columns, mut table, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
    let outcome = loop {
        match query.next().await {
            Ok(Event::Columns(names)) => columns = distinct(names),
            Ok(Event::Rows(rows)) if format == Format::Json => {
                output::text(&rows.iter().map(|row| line(&columns, row)).collect::<String>())?;
            }
            Ok(Event::Rows(rows)) => table.extend(rows.iter().map(cells)),
            Ok(Event::Progress(it)) => {
                bar.set(
                    it.read.unsigned_abs(),
                    it.read.saturating_add(it.left).unsigned_abs(),
                );
            }
            Ok(Event::Warning(warning)) => warnings.push(warning),
            Ok(Event::Done(_)) => break Ok(()),
            Ok(Event::Cut(_)) => {
                warnings.push(format!(
                    "showing only the first {} rows; -o json prints all",
                    table.len()
                ));
                break Ok(());
            }
            Err(refusal) => break Err(failure(&refusal)),
        }
    };
    drop((query, bar));
    if format == Format::Table && outcome.is_ok() {
        let columns: Vec<String> = columns.iter().map(|it| harmless(it)).collect();
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        output::text(&output::table(&columns, table))?;
    }
    // Also before an error: a field may be missing because its schema is.
    for warning in warnings {
        eprintln!("warning: {}", harmless(&warning));
    }
    outcome
}

/// An error may quote a record. What is no SQL is wrong whatever the cluster holds.
fn failure(refusal: &Refusal) -> anyhow::Error {
    let message = output::joined(refusal.message.lines().map(harmless), "\n");
    if message.starts_with("SQL error") {
        Usage(message).into()
    } else {
        anyhow::Error::msg(message)
    }
}

/// Both sides of a join may have a column of one name, and an object cannot.
fn distinct(names: Vec<String>) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let names = names.into_iter().map(|mut name| {
        while !taken.insert(name.clone()) {
            name.push('_');
        }
        name
    });
    names.collect()
}

fn line(columns: &[String], row: &Row) -> String {
    let members = columns.iter().zip(row);
    let members = members.map(|(name, cell)| format!("{}:{}", Value::from(name.as_str()), cell.get()));
    format!("{{{}}}\n", output::joined(members, ","))
}

fn cells(row: &Row) -> Vec<String> {
    let cells = row.iter().map(|cell| match cell.get() {
        "null" => "-".to_owned(),
        json => serde_json::from_str(json).unwrap_or_else(|_| json.to_owned()),
    });
    cells.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_keeps_its_digits_its_order_and_all_its_columns() {
        let row: Row = serde_json::from_str(r#"[9007199254740993,"a\"b",null,{"z":1.50,"a":2}]"#).unwrap();
        let columns = distinct(["n", "key", "key", "\""].map(str::to_owned).into());
        let expected = r#"{"n":9007199254740993,"key":"a\"b","key_":null,"\"":{"z":1.50,"a":2}}"#;
        assert_eq!(line(&columns, &row), format!("{expected}\n"));
        assert_eq!(
            cells(&row),
            ["9007199254740993", "a\"b", "-", r#"{"z":1.50,"a":2}"#]
        );
    }
}
