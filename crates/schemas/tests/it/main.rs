//! The formats against what Confluent's serializers wrote, and the client against a server on the loopback.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod asking;
mod confluent;
#[cfg(feature = "dynamic")]
mod decimals;
#[cfg(feature = "dynamic")]
mod dynamic;
mod formats;
mod server;

use client::{Decode, Encode, Part, SerdeContext, SerdeError};
use gracchus_schemas::Registry;

fn patiently<T>(
    registry: &Registry,
    topic: &str,
    mut attempt: impl FnMut(&SerdeContext<'_>) -> Result<T, SerdeError>,
) -> Result<T, SerdeError> {
    let context = SerdeContext {
        topic,
        part: Part::Value,
        resources: &registry.resources(),
    };
    loop {
        match attempt(&context) {
            Err(SerdeError::Waiting(wait)) => wait.block()?,
            outcome => return outcome,
        }
    }
}

fn encode(registry: &Registry, topic: &str, value: impl Encode) -> Result<Vec<u8>, SerdeError> {
    patiently(registry, topic, |context| {
        let mut out = Vec::new();
        value.encode(context, &mut out).map(|_| out)
    })
}

fn decode<T: Decode>(registry: &Registry, bytes: &[u8]) -> Result<T, SerdeError> {
    patiently(registry, "t", |context| T::decode(context, Some(bytes)))
}

#[track_caller]
fn assert_invalid<T: std::fmt::Debug>(outcome: Result<T, SerdeError>, words: &str) {
    assert!(
        matches!(&outcome, Err(SerdeError::Invalid(text)) if text.contains(words)),
        "{outcome:?}"
    );
}

#[track_caller]
fn assert_unavailable<T: std::fmt::Debug>(outcome: Result<T, SerdeError>, words: &str) {
    assert!(
        matches!(&outcome, Err(SerdeError::Unavailable(text)) if text.contains(words)),
        "{outcome:?}"
    );
}
