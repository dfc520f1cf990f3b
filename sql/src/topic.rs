//! A topic as a table.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use async_trait::async_trait;
use datafusion::arrow::array::{
    ArrayRef, Int32Array, Int64Array, MapBuilder, RecordBatch, RecordBatchOptions, StringBuilder,
    TimestampMillisecondArray,
};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use datafusion::catalog::{Session, TableProvider};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use serde_json::Value;

use crate::columns::{Shape, array, text};
use crate::pipe::{Part, Pipe, Record, Said};
use crate::pushdown::part_of;

const UTC: &str = "+00:00";

/// What the tables of one query share.
#[derive(Debug)]
pub(crate) struct Readings {
    pub(crate) pipe: Arc<Pipe>,
    pub(crate) begun: AtomicUsize,
    /// Of values that are read as null, for they have another type than those of the sample.
    pub(crate) has_warned: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct Topic {
    name: String,
    schema: SchemaRef,
    readings: Arc<Readings>,
}

impl Topic {
    pub(crate) fn sampled(name: &str, readings: &Arc<Readings>) -> Result<Topic> {
        let sample = readings.pipe.ask(&Said::Sample(name))?;
        let shaped = |name, part: fn(&Record) -> &Value| Shape::of(sample.iter().map(part)).field(name);
        let plain = |name, data_type| Arc::new(Field::new(name, data_type, false));
        let fields = vec![
            plain("partition", DataType::Int32),
            plain("offset", DataType::Int64),
            plain(
                "timestamp",
                DataType::Timestamp(TimeUnit::Millisecond, Some(UTC.into())),
            ),
            shaped("key", |record| &record.3),
            shaped("value", |record| &record.4),
            Arc::new(Field::new("headers", headers(&[])?.data_type().clone(), true)),
            Shape::Text.field("value_text"),
        ];
        Ok(Topic {
            name: name.to_owned(),
            schema: Arc::new(Schema::new(fields)),
            readings: Arc::clone(readings),
        })
    }
}

#[async_trait]
impl TableProvider for Topic {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        Ok(vec![TableProviderFilterPushDown::Inexact; filters.len()])
    }

    async fn scan(
        &self,
        _: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let schema = match projection {
            Some(columns) => Arc::new(self.schema.project(columns)?),
            None => self.schema(),
        };
        let scan = Arc::new(Scan {
            topic: self.name.clone(),
            part: part_of(filters),
            schema: Arc::clone(&schema),
            readings: Arc::clone(&self.readings),
        });
        let plan = StreamingTableExec::try_new(schema, vec![scan], None, [], false, limit)?;
        Ok(Arc::new(plan))
    }
}

/// The columns and the part of a topic that a query reads.
#[derive(Clone, Debug)]
struct Scan {
    topic: String,
    part: Part,
    schema: SchemaRef,
    readings: Arc<Readings>,
}

impl Scan {
    /// The next batch of the reading `open`, which begins where there is none yet.
    fn next(&self, open: &mut Option<usize>) -> Result<Option<RecordBatch>> {
        let Readings { pipe, begun, .. } = &*self.readings;
        let scan = match *open {
            Some(scan) => scan,
            None => {
                let scan = *open.insert(begun.fetch_add(1, Ordering::Relaxed));
                pipe.say(&Said::Open {
                    scan,
                    topic: &self.topic,
                    part: &self.part,
                    contents: self.schema.fields().iter().any(|field| field.is_nullable()),
                })?;
                scan
            }
        };
        let records = pipe.ask(&Said::Next(scan))?;
        if records.is_empty() {
            return Ok(None);
        }
        let columns = self
            .schema
            .fields()
            .iter()
            .map(|field| self.column(field, &records));
        let columns = columns.collect::<Result<_>>()?;
        // `count(*)` reads no column.
        let rows = RecordBatchOptions::new().with_row_count(Some(records.len()));
        Ok(Some(RecordBatch::try_new_with_options(
            Arc::clone(&self.schema),
            columns,
            &rows,
        )?))
    }

    fn column(&self, field: &Field, records: &[Record]) -> Result<ArrayRef> {
        let each = records.iter();
        let values: Vec<_> = match field.name().as_str() {
            "partition" => return Ok(Arc::new(Int32Array::from_iter_values(each.map(|it| it.0)))),
            "offset" => return Ok(Arc::new(Int64Array::from_iter_values(each.map(|it| it.1)))),
            "timestamp" => {
                let times = TimestampMillisecondArray::from_iter_values(each.map(|it| it.2));
                return Ok(Arc::new(times.with_timezone(UTC)));
            }
            "key" => each.map(|it| &it.3).collect(),
            "headers" => return headers(records),
            _ => each.map(|it| &it.4).collect(),
        };
        let mut misfits = 0;
        let column = array(field.data_type(), &values, &mut misfits)?;
        if misfits > 0 && !self.readings.has_warned.swap(true, Ordering::Relaxed) {
            self.readings.pipe.say(&Said::Warning(format!(
                "some fields of `{}` do not match the type inferred from its first and last records and are \
                 read as null; use json_get(value_text, 'path') to read them as text",
                self.topic
            )))?;
        }
        Ok(column)
    }
}

/// A map, so that any name can be asked for, whatever the sample had.
fn headers(records: &[Record]) -> Result<ArrayRef> {
    let mut maps = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    for record in records {
        for (name, value) in record.5.as_object().into_iter().flatten() {
            maps.keys().append_value(name);
            maps.values().append_option(text(value));
        }
        maps.append(true)?;
    }
    Ok(Arc::new(maps.finish()))
}

impl PartitionStream for Scan {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let (scan, mut open) = (self.clone(), None);
        let batches = std::iter::from_fn(move || scan.next(&mut open).transpose()).fuse();
        let batches = futures_util::stream::iter(batches);
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.schema), batches))
    }
}
