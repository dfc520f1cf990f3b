//! A task's instances of sources, processors and sinks. Their types are erased and recovered here.

use std::any::Any;
use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use client::{ConsumerRecord, Decode, Encode, Encoded, Part, Resources, SerdeContext};

use super::{Destination, Partitioner, Plan, Sink, Timestamps};
use crate::error::{Result, StreamsError};
use crate::processor::{Child, Context, Environment, Inlet, Processor, Punctuation};
use crate::record::{Data, Record, decode, encode};

/// A processor or a sink of a task.
pub(crate) struct Instance {
    /// A [`Child`] of its parents' types.
    inlet: Box<dyn Any>,
    /// A sink has none.
    calls: Option<Rc<RefCell<dyn Calls>>>,
}

/// The calls that a task makes on a processor, other than processing a record.
trait Calls {
    fn punctuate(&mut self, due: Punctuation, environment: &mut Environment) -> Result;
    fn flush(&mut self, environment: &mut Environment) -> Result;
}

impl Instance {
    pub(crate) fn inlet(&self) -> &dyn Any {
        &*self.inlet
    }

    pub(crate) fn punctuate(&self, due: Punctuation, environment: &mut Environment) -> Result {
        let calls = self.calls.as_ref();
        calls.map_or(Ok(()), |calls| calls.borrow_mut().punctuate(due, environment))
    }

    pub(crate) fn flush(&self, environment: &mut Environment) -> Result {
        let calls = self.calls.as_ref();
        calls.map_or(Ok(()), |calls| calls.borrow_mut().flush(environment))
    }
}

fn typed<K: Data, V: Data>(children: &[&dyn Any]) -> Result<Vec<Child<K, V>>> {
    let children = children.iter().map(|child| child.downcast_ref().cloned());
    let foreign = || StreamsError::invalid("a node belongs to a different topology");
    children.collect::<Option<_>>().ok_or_else(foreign)
}

struct Running<K, V, P: Processor<K, V>> {
    processor: P,
    children: Vec<Child<P::Key, P::Value>>,
}

pub(crate) fn processor<K: Data, V: Data, P: Processor<K, V>>(
    processor: P,
    children: &[&dyn Any],
) -> Result<Instance> {
    let children = typed(children)?;
    let running = Rc::new(RefCell::new(Running { processor, children }));
    let inlet: Child<K, V> = running.clone();
    Ok(Instance {
        inlet: Box::new(inlet),
        calls: Some(running),
    })
}

impl<K, V, P: Processor<K, V>> Inlet<K, V> for Running<K, V, P> {
    fn accept(&mut self, record: Record<K, V>, environment: &mut Environment) -> Result {
        let children = &self.children;
        self.processor.process(
            record,
            &mut Context {
                children,
                environment,
            },
        )
    }
}

impl<K, V, P: Processor<K, V>> Calls for Running<K, V, P> {
    fn punctuate(&mut self, due: Punctuation, environment: &mut Environment) -> Result {
        let children = &self.children;
        self.processor.punctuate(
            due,
            &mut Context {
                children,
                environment,
            },
        )
    }

    fn flush(&mut self, environment: &mut Environment) -> Result {
        let children = &self.children;
        self.processor.flush(&mut Context {
            children,
            environment,
        })
    }
}

/// A source for one partition. It holds the next record decoded, because its timestamp decides which input goes next.
pub(crate) trait Head {
    /// Decodes a record, replacing the held one, and returns its timestamp.
    fn decode(&mut self, record: &ConsumerRecord, resources: &Resources) -> Result<i64>;

    /// Forwards the held record to the children.
    fn forward(&mut self, environment: &mut Environment) -> Result;
}

struct Reading<K, V> {
    timestamps: Option<Timestamps<K, V>>,
    children: Vec<Child<K, V>>,
    held: Option<Record<K, V>>,
}

pub(crate) fn head<K: Data + Decode, V: Data + Decode>(
    timestamps: Option<Timestamps<K, V>>,
    children: &[&dyn Any],
) -> Result<Box<dyn Head>> {
    Ok(Box::new(Reading {
        timestamps,
        children: typed(children)?,
        held: None,
    }))
}

impl<K: Data + Decode, V: Data + Decode> Head for Reading<K, V> {
    fn decode(&mut self, record: &ConsumerRecord, resources: &Resources) -> Result<i64> {
        let topic = &*record.partition.topic;
        let context = |part| SerdeContext {
            topic,
            part,
            resources,
        };
        let key = decode(&context(Part::Key), record.key.as_deref())?;
        let value = decode(&context(Part::Value), record.value.as_deref())?;
        let of = self.timestamps.as_ref();
        let timestamp = of.map_or(record.timestamp, |of| of(&key, &value, record.timestamp));
        self.held = Some(Record {
            key,
            value,
            timestamp,
            headers: record.headers.clone(),
        });
        Ok(timestamp)
    }

    fn forward(&mut self, environment: &mut Environment) -> Result {
        let children = &self.children;
        let held = self.held.take();
        held.map_or(Ok(()), |record| {
            Context {
                children,
                environment,
            }
            .forward(record)
        })
    }
}

struct Writing<K, V> {
    /// The last record's topic, if topics are chosen per record.
    topic: Arc<str>,
    destination: Destination<K, V>,
    partitioner: Option<Partitioner<K, V>>,
    drops_null_keys: bool,
}

pub(crate) fn sink<K: Data + Encode, V: Data + Encode>(sink: &Sink<K, V>, plan: &Plan) -> Instance {
    let (topic, destination) = match &sink.destination {
        Destination::Fixed(topic) => (plan.name_of(topic), Destination::Fixed(topic.clone())),
        Destination::Chosen(choose) => ("".into(), Destination::Chosen(choose.clone())),
    };
    let inlet: Child<K, V> = Rc::new(RefCell::new(Writing {
        topic,
        destination,
        partitioner: sink.partitioner.clone(),
        drops_null_keys: sink.drops_null_keys,
    }));
    Instance {
        inlet: Box::new(inlet),
        calls: None,
    }
}

impl<K: Encode, V: Encode> Inlet<K, V> for Writing<K, V> {
    fn accept(&mut self, record: Record<K, V>, environment: &mut Environment) -> Result {
        if let Destination::Chosen(choose) = &self.destination {
            let topic = choose(&record.key, &record.value);
            if topic != *self.topic {
                self.topic = topic.into();
            }
        }
        if record.timestamp < 0 {
            let words = format!(
                "a record for `{}` has the negative timestamp {}",
                self.topic, record.timestamp
            );
            return Err(StreamsError::application(words));
        }
        let Environment { settings, output, .. } = environment;
        let (topic, resources) = (&*self.topic, &settings.resources);
        let context = |part| SerdeContext {
            topic,
            part,
            resources,
        };
        let key = append(&record.key, &context(Part::Key), &mut output.bytes)?;
        if key.is_none() && self.drops_null_keys {
            environment.drop_record("null key");
            return Ok(());
        }
        let value = append(&record.value, &context(Part::Value), &mut output.bytes)?;
        let partition = match &self.partitioner {
            Some(choose) => {
                let unknown = || {
                    StreamsError::invalid(format!(
                        "cannot partition a record for `{topic}`: a custom partitioner requires a sink with \
                         one fixed topic"
                    ))
                };
                let partitions = settings.partitions.get(topic).ok_or_else(unknown)?;
                let bytes = key.clone().map(|range| &output.bytes[range]);
                choose(&record.key, &record.value, bytes, *partitions)
            }
            None => None,
        };
        output.push_encoded(
            (&self.topic, partition),
            key,
            value,
            record.timestamp,
            &record.headers,
        );
        Ok(())
    }
}

/// Returns the range of the key or value in `bytes`; `None` if it is null.
#[inline]
fn append(
    part: &impl Encode,
    context: &SerdeContext<'_>,
    bytes: &mut Vec<u8>,
) -> Result<Option<Range<usize>>> {
    let start = bytes.len();
    Ok((encode(part, context, bytes)? == Encoded::Present).then_some(start..bytes.len()))
}
