//! One query from its text to its last row. It can read topics, and nothing else: no file, no setting, no new table.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};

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

/// What one line has at most, however much an operator hands over at once; a single row may be larger.
const ROWS: usize = 256;
const LINE_BYTES: usize = 1 << 20;

pub(crate) async fn run(query: &Query, pipe: &Arc<Pipe>) -> Result<()> {
    let context = context(query)?;
    let readings = Arc::new(Readings {
        pipe: Arc::clone(pipe),
        begun: AtomicUsize::new(0),
        has_warned: AtomicBool::new(false),
    });
    if query
        .sql
        .trim_start()
        .get(..5)
        .is_some_and(|word| word.eq_ignore_ascii_case("show "))
    {
        return plan_err!(
            "SHOW is unsupported; use `gracchus topic list` for tables and `describe TOPIC` for columns"
        );
    }
    // The generic dialect takes `select a, offset` for a trailing comma.
    let statement = context
        .state()
        .sql_to_statement(&query.sql, &Dialect::PostgreSQL)?;
    for table in context.state().resolve_table_references(&statement)? {
        if table.schema().is_some() {
            return plan_err!("a topic name that contains a dot requires double quotes: \"{table}\"");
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
        schema.fields().iter().map(|it| heading(it.name())).collect(),
    ))?;
    while let Some(batch) = batches.next().await.transpose()? {
        for first in (0..batch.num_rows()).step_by(ROWS) {
            say_rows(pipe, &batch.slice(first, ROWS.min(batch.num_rows() - first)))?;
        }
    }
    pipe.say(&Said::Done)
}

/// `value.items[1].sku` for DataFusion's `orders.value[items][Int64(1)][sku]`.
fn heading(name: &str) -> String {
    let mut steps = name.split('[');
    let column = steps.next().unwrap_or_default();
    if column == name || column.contains([' ', '(']) {
        return name.to_owned();
    }
    let mut heading = column.rsplit('.').next().unwrap_or(column).to_owned();
    for step in steps {
        let Some(step) = step.strip_suffix(']') else {
            return name.to_owned();
        };
        heading += &match step.strip_prefix("Int64(") {
            Some(index) => format!("[{}]", index.trim_end_matches(')')),
            None => format!(".{step}"),
        };
    }
    heading
}

/// `range(..)` is a function, and `range` a topic like any other.
fn is_called(sql: &str, name: &str) -> bool {
    sql.split(name)
        .skip(1)
        .any(|after| after.trim_start().starts_with('('))
}

fn context(query: &Query) -> Result<SessionContext> {
    let mut config = SessionConfig::new().with_target_partitions(1);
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
        return plan_err!("json_get expects two arguments: a JSON string and a path");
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
fn say_rows(pipe: &Pipe, batch: &RecordBatch) -> Result<()> {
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
    let (json, count) = (writer.into_inner(), batch.num_rows());
    if json.len() > LINE_BYTES && count > 1 {
        drop(json);
        say_rows(pipe, &batch.slice(0, count / 2))?;
        return say_rows(pipe, &batch.slice(count / 2, count - count / 2));
    }
    let objects: Vec<Map<String, Value>> = serde_json::from_slice(&json).map_err(external)?;
    let rows = objects.into_iter().map(|row| row.into_values().collect());
    pipe.say(&Said::Rows(rows.collect()))
}
