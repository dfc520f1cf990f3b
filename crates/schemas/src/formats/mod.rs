//! What the formats share: the five bytes before a payload, and the way from a schema to its id and back.

mod cache;
mod definition;

use std::any::Any;
use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Part, SerdeContext, SerdeError};
use parking_lot::Mutex;

#[cfg(feature = "protobuf")]
pub(crate) use cache::Bounded;
use cache::Cache;
pub use definition::Definition;
use definition::Walk;
#[cfg(feature = "avro")]
pub(crate) use definition::fingerprint;

use crate::config::SubjectNameStrategy;
use crate::error::RegistryError;
use crate::protocol::{Call, Registered, SchemaType, subject_path};
use crate::registry::Registry;

/// Records choose the ids that are asked for: so many at once, then one in each interval.
const BURST: u32 = 100;
const INTERVAL: Duration = Duration::from_millis(50);

/// A schema of one language, parsed.
pub(crate) trait Parsed: Any + Send + Sync + Sized {
    const TYPE: SchemaType;

    fn parse(definition: Definition) -> Result<Self, String>;
}

type AnyParsed = Arc<dyn Any + Send + Sync>;

#[derive(Default)]
pub(crate) struct Caches {
    by_id: Cache<(SchemaType, i32), AnyParsed>,
    /// By schema, topic and part: the id, and with `use.latest.version` its schema.
    for_writing: Cache<Vec<u8>, (i32, Option<AnyParsed>)>,
    /// When the lookups so far would be through, one in each interval.
    paced_until: Arc<Mutex<Option<Instant>>>,
}

pub(crate) fn registry<'a>(context: &SerdeContext<'a>) -> Result<&'a Registry, SerdeError> {
    context.resources.get().ok_or_else(|| {
        SerdeError::Unavailable(
            "this format requires a schema registry; pass `Registry::resources` to the client or streams \
             configuration, and read with `decode`"
                .to_owned(),
        )
    })
}

fn parse<P: Parsed>(definition: Definition) -> Result<AnyParsed, RegistryError> {
    let unusable = |error| RegistryError::Schema(format!("unusable schema in the registry: {error}"));
    Ok(Arc::new(P::parse(definition).map_err(unusable)?))
}

fn downcast<P: Parsed>(parsed: AnyParsed) -> Arc<P> {
    parsed
        .downcast()
        .expect("the key of a cache has the language, and a language has one type")
}

/// The schema that a key or a value was written with, and its payload.
pub(crate) fn read_header<'a, P: Parsed>(
    context: &SerdeContext<'_>,
    bytes: Option<&'a [u8]>,
) -> Result<(Arc<P>, &'a [u8]), SerdeError> {
    let Some(([0, id @ ..], payload)) = bytes.ok_or(SerdeError::Null)?.split_first_chunk::<5>() else {
        return Err(SerdeError::invalid(
            "missing magic byte and schema id: the data was not serialized with a schema registry",
        ));
    };
    let (registry, id) = (registry(context)?, i32::from_be_bytes(*id));
    if id < 0 {
        return Err(SerdeError::Invalid(format!(
            "invalid schema id {id}: must not be negative"
        )));
    }
    let cache = &registry.caches.by_id;
    if let Some(known) = cache.get(&(P::TYPE, id)) {
        return Ok((downcast(known), payload));
    }
    let paced_until = (!registry.is_in_memory()).then(|| registry.caches.paced_until.clone());
    let fetched = cache.fetch(registry, (P::TYPE, id), None, move |call| {
        if let Some(paced_until) = paced_until {
            let pause = pause(&mut paced_until.lock(), Instant::now());
            std::thread::sleep(pause);
        }
        let mut walk = Walk::new(call, P::TYPE);
        let schema = walk.get(&format!("/schemas/ids/{id}"), &[])?;
        Ok((parse::<P>(walk.resolve(schema, 0)?)?, walk.bytes))
    })?;
    Ok((downcast(fetched), payload))
}

/// How long the next lookup by id has to wait.
fn pause(paced_until: &mut Option<Instant>, now: Instant) -> Duration {
    let until = paced_until.map_or(now, |until| until.max(now)) + INTERVAL;
    *paced_until = Some(until);
    (until - now).saturating_sub(INTERVAL * BURST)
}

/// Appends the id for a schema whose record has `name`. Gives the subject's latest schema where the payload is to be in
/// that one.
pub(crate) fn write_header<P: Parsed>(
    context: &SerdeContext<'_>,
    definition: &Definition,
    name: Option<&str>,
    out: &mut Vec<u8>,
) -> Result<Option<Arc<P>>, SerdeError> {
    thread_local! {
        static KEY: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    }
    let registry = registry(context)?;
    let (config, cache) = (registry.config(), &registry.caches.for_writing);
    let (strategy, suffix) = match context.part {
        Part::Key => (config.key_subject_name_strategy, "key"),
        Part::Value => (config.value_subject_name_strategy, "value"),
    };
    let nameless = || SerdeError::invalid("the subject name strategy requires a schema with a name or title");
    let subject = match strategy {
        SubjectNameStrategy::Topic => [context.topic, "-", suffix],
        SubjectNameStrategy::Record => [name.ok_or_else(nameless)?, "", ""],
        SubjectNameStrategy::TopicRecord => [context.topic, "-", name.ok_or_else(nameless)?],
    };
    let mut key = KEY.try_with(Cell::take).unwrap_or_default();
    key.clear();
    key.push(P::TYPE as u8);
    key.extend_from_slice(&definition.fingerprint.to_le_bytes());
    key.extend(subject.iter().flat_map(|piece| piece.bytes()));
    let (id, latest) = match cache.get(&key[..]) {
        Some(known) => known,
        None => {
            let (subject, definition) = (subject.concat(), definition.clone());
            let keep = config
                .latest_cache_ttl
                .filter(|_| config.use_latest_version && !config.auto_register_schemas);
            cache.fetch(registry, key.clone(), keep, move |call| {
                let mut walk = Walk::new(call, P::TYPE);
                Ok((identify::<P>(call, &mut walk, &subject, &definition)?, walk.bytes))
            })?
        }
    };
    let _ = KEY.try_with(|kept| kept.set(key));
    out.push(0);
    out.extend_from_slice(&id.to_be_bytes());
    Ok(latest.map(downcast))
}

fn identify<P: Parsed>(
    call: &Call<'_>,
    walk: &mut Walk<'_>,
    subject: &str,
    definition: &Definition,
) -> Result<(i32, Option<AnyParsed>), RegistryError> {
    if call.config.auto_register_schemas {
        Ok((call.register(subject, &walk.publish(definition)?)?, None))
    } else if call.config.use_latest_version {
        let latest: Registered = walk.get(&format!("{}/versions/latest", subject_path(subject)), &[])?;
        Ok((latest.id, Some(parse::<P>(walk.resolve(latest.schema, 0)?)?)))
    } else {
        Ok((call.lookup(subject, &walk.publish(definition)?)?.id, None))
    }
}

/// What is made once of the schema of each type, and stays: a program has only so many.
#[cfg(any(feature = "avro", feature = "json-schema"))]
pub(crate) struct PerType<T: 'static>(
    parking_lot::RwLock<std::collections::BTreeMap<usize, &'static Result<T, String>>>,
);

#[cfg(any(feature = "avro", feature = "json-schema"))]
impl<T> PerType<T> {
    pub(crate) const fn new() -> Self {
        PerType(parking_lot::RwLock::new(std::collections::BTreeMap::new()))
    }

    /// Known by the address of the function, which unlike a `TypeId` is there for borrowing types too. Functions that
    /// share an address give the same; one that has several is parsed once for each.
    pub(crate) fn get(
        &self,
        schema: fn() -> Definition,
        make: impl FnOnce(Definition) -> Result<T, String>,
    ) -> Result<&'static T, SerdeError> {
        let known = self.0.read().get(&(schema as usize)).copied();
        let made = known.unwrap_or_else(|| {
            let definition = schema();
            *self
                .0
                .write()
                .entry(schema as usize)
                .or_insert_with(|| Box::leak(Box::new(make(definition))))
        });
        let unusable = |error| SerdeError::Invalid(format!("unusable schema for this type: {error}"));
        made.as_ref().map_err(unusable)
    }
}

/// Appends a number as Avro writes it, and as the indexes of a Protobuf message are.
#[cfg(any(feature = "avro", feature = "protobuf"))]
pub(crate) fn write_long(number: i64, out: &mut Vec<u8>) {
    let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

#[cfg(any(feature = "avro", feature = "protobuf"))]
pub(crate) fn read_long(input: &mut &[u8]) -> Result<i64, SerdeError> {
    let mut read = 0_u64;
    for (index, byte) in input.iter().take(10).enumerate() {
        read |= u64::from(byte & 0x7f) << (7 * index);
        if *byte < 0x80 {
            *input = &input[index + 1..];
            return Ok((read >> 1).cast_signed() ^ -(read & 1).cast_signed());
        }
    }
    Err(SerdeError::invalid("unterminated varint"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookups_by_id_are_paced_after_a_burst_and_free_again_after_a_rest() {
        let (mut until, start) = (None, Instant::now());
        assert!((0..BURST).all(|_| pause(&mut until, start).is_zero()));
        assert_eq!(pause(&mut until, start), INTERVAL);
        assert_eq!(pause(&mut until, start + INTERVAL), INTERVAL);
        assert!(pause(&mut until, start + Duration::from_secs(60)).is_zero());
    }
}
