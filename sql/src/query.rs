//! One query from its text to its last row. It can read topics, and nothing else: no file, no setting, no new table.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use datafusion::arrow::array::{ArrayRef, AsArray as _, RecordBatch, StringArray};
use datafusion::arrow::datatypes::{DataType, Field, Schema};
use datafusion::arrow::json::WriterBuilder;
use datafusion::arrow::json::writer::JsonArray;
use datafusion::common::plan_err;
use datafusion::config::Dialect;
use datafusion::error::Result;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::RuntimeEnvBuilder;
use datafusion::logical_expr::{ColumnarValue, Volatility, create_udf};
use datafusion::prelude::{SQLOptions, SessionConfig, SessionContext};
use futures_util::StreamExt as _;
use serde_json::{Map, Value};

use crate::columns::text;
use crate::pipe::{Pipe, Query, Said, external};
use crate::topic::{Readings, Topic};

/// Few enough for a line, however many an operator hands over at once.
const ROWS: usize = 256;

pub(crate) async fn run(query: &Query, pipe: &Arc<Pipe>) -> Result<()> {
    let context = context(query)?;
    let readings = Arc::new(Readings {
        pipe: Arc::clone(pipe),
        begun: AtomicUsize::new(0),
        misfits: AtomicUsize::new(0),
    });
    let statement = context.state().sql_to_statement(&query.sql, &Dialect::Generic)?;
    for table in context.state().resolve_table_references(&statement)? {
        if table.schema().is_some() {
            return plan_err!("a topic with a dot in its name is written in double quotes: \"{table}\"");
        }
        if !context.state().table_functions().contains_key(table.table())
            || !is_called(&query.sql, table.table())
        {
            let topic = Topic::sampled(table.table(), &readings)?;
            context.register_table(table, Arc::new(topic))?;
        }
    }
    let plan = context.state().statement_to_plan(statement).await?;
    let reading_only = SQLOptions::new().with_allow_ddl(false).with_allow_dml(false);
    reading_only.with_allow_statements(false).verify_plan(&plan)?;
    let mut batches = context.execute_logical_plan(plan).await?.execute_stream().await?;
    let schema = batches.schema();
    pipe.say(&Said::Columns(
        schema.fields().iter().map(|it| it.name().as_str()).collect(),
    ))?;
    while let Some(batch) = batches.next().await.transpose()? {
        for first in (0..batch.num_rows()).step_by(ROWS) {
            pipe.say(&Said::Rows(rows(
                &batch.slice(first, ROWS.min(batch.num_rows() - first)),
            )?))?;
        }
    }
    if let misfits @ 1.. = readings.misfits.load(Ordering::Relaxed) {
        pipe.say(&Said::Warning(format!(
            "values that were read as null, for they have another type than those at their topic's ends: {misfits}; \
             json_get(value_text, 'path') reads them as text"
        )))?;
    }
    pipe.say(&Said::Done)
}

/// `range(..)` is a function, and `range` a topic like any other.
fn is_called(sql: &str, name: &str) -> bool {
    sql.split(name)
        .skip(1)
        .any(|after| after.trim_start().starts_with('('))
}

fn context(query: &Query) -> Result<SessionContext> {
    let mut config = SessionConfig::new()
        .with_target_partitions(1)
        .with_information_schema(true);
    // Topics and the fields of JSON have capitals that count.
    config.options_mut().sql_parser.enable_ident_normalization = false;
    let runtime = RuntimeEnvBuilder::new()
        .with_memory_limit(usize::try_from(query.memory_bytes).unwrap_or(usize::MAX), 1.0)
        .with_disk_manager_builder(DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled))
        .build_arc()?;
    let context = SessionContext::new_with_config_rt(config, runtime);
    let texts = vec![DataType::Utf8; 2];
    context.register_udf(create_udf(
        "json_get",
        texts,
        DataType::Utf8,
        Volatility::Immutable,
        Arc::new(json_get),
    ));
    Ok(context)
}

/// `json_get(text, 'items.0.name')`: for what the sample has not shown.
fn json_get(arguments: &[ColumnarValue]) -> Result<ColumnarValue> {
    let arguments = ColumnarValue::values_to_arrays(arguments)?;
    let [texts, paths] = &arguments[..] else {
        return plan_err!("json_get takes a text and a path");
    };
    let found = texts
        .as_string::<i32>()
        .iter()
        .zip(paths.as_string::<i32>())
        .map(|(json, path)| {
            let json: Value = serde_json::from_str(json?).ok()?;
            let step = |value: &'_ Value, name: &str| match value {
                Value::Array(items) => items.get(name.parse::<usize>().ok()?).cloned(),
                _ => value.get(name).cloned(),
            };
            text(
                &path?
                    .split('.')
                    .try_fold(json, |value, name| step(&value, name))?,
            )
        });
    Ok(ColumnarValue::Array(
        Arc::new(found.collect::<StringArray>()) as ArrayRef
    ))
}

/// Arrow writes objects, and columns of a join may have the same name: so they are numbered first.
fn rows(batch: &RecordBatch) -> Result<Vec<Vec<Value>>> {
    let columns = batch.columns().iter().enumerate();
    let fields = columns.map(|(at, column)| Field::new(at.to_string(), column.data_type().clone(), true));
    let numbered = RecordBatch::try_new(
        Arc::new(Schema::new(fields.collect::<Vec<_>>())),
        batch.columns().to_vec(),
    )?;
    let mut writer = WriterBuilder::new()
        .with_explicit_nulls(true)
        .build::<_, JsonArray>(Vec::new());
    writer.write(&numbered)?;
    writer.finish()?;
    let objects: Vec<Map<String, Value>> = serde_json::from_slice(&writer.into_inner()).map_err(external)?;
    Ok(objects
        .into_iter()
        .map(|row| row.into_values().collect())
        .collect())
}
