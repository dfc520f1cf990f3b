//! Says in a push who sent it: labels become attributes of each of its resources, in place of any under the same names.
//!
//! A push is OTLP's `MetricsData` in protobuf. Only the way to the keys of resources' attributes is read, to a fixed depth;
//! the metrics are copied as they are.

use super::TelemetryError::{self, Malformed, TooLarge};

/// The tag of field 1 with a length. That is each step of the way: `MetricsData.resource_metrics`, its `resource`, its
/// `attributes`, their `key`; and the `string_value` of a value.
const FIRST: u8 = 0x0a;
/// The same of field 2: the `value` of an attribute.
const SECOND: u8 = 0x12;
/// A client's names for itself are cut to so many characters.
const LABEL_MAX: usize = 256;

/// The push with the labels, of at most `limit` bytes.
pub(super) fn labelled(
    mut push: &[u8],
    labels: &[(&str, String)],
    limit: usize,
) -> Result<Vec<u8>, TelemetryError> {
    let ours: Vec<u8> = labels
        .iter()
        .flat_map(|(key, value)| attribute(key, value))
        .collect();
    let mut out = Vec::new();
    while let Some(field) = Field::take(&mut push)? {
        let Some(mut metrics) = field.first else { continue };
        let (mut resource, mut rest) = (ours.clone(), Vec::new());
        while let Some(field) = Field::take(&mut metrics)? {
            match field.first {
                Some(theirs) => keep_others(theirs, labels, &mut resource)?,
                None => rest.extend_from_slice(field.whole),
            }
        }
        out.extend(nested(FIRST, &[&nested(FIRST, &[&resource]), &rest]));
        if out.len() > limit {
            return Err(TooLarge);
        }
    }
    Ok(out)
}

/// Copies all of a resource but the attributes that have the name of a label.
fn keep_others(
    mut resource: &[u8],
    labels: &[(&str, String)],
    out: &mut Vec<u8>,
) -> Result<(), TelemetryError> {
    while let Some(field) = Field::take(&mut resource)? {
        let (mut attribute, mut is_label) = (field.first.unwrap_or_default(), false);
        while let Some(part) = Field::take(&mut attribute)? {
            is_label |= labels.iter().any(|(key, _)| part.first == Some(key.as_bytes()));
        }
        if !is_label {
            out.extend_from_slice(field.whole);
        }
    }
    Ok(())
}

fn attribute(key: &str, value: &str) -> Vec<u8> {
    let value = nested(FIRST, &[format!("{value:.LABEL_MAX$}").as_bytes()]);
    nested(
        FIRST,
        &[&nested(FIRST, &[key.as_bytes()]), &nested(SECOND, &[&value])],
    )
}

/// A field with a length.
fn nested(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut length: usize = parts.iter().map(|part| part.len()).sum();
    let mut out = vec![tag];
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
    parts.iter().for_each(|part| out.extend_from_slice(part));
    out
}

struct Field<'a> {
    /// With its tag.
    whole: &'a [u8],
    /// Its content, if its tag is [`FIRST`].
    first: Option<&'a [u8]>,
}

impl<'a> Field<'a> {
    /// Takes the next field off a message.
    fn take(message: &mut &'a [u8]) -> Result<Option<Field<'a>>, TelemetryError> {
        let before = *message;
        if before.is_empty() {
            return Ok(None);
        }
        // A reader that cuts a longer tag to 32 bits would see another field than this one does.
        let tag = u32::try_from(varint(message)?).map_err(|_| Malformed)?;
        let length = match (tag >> 3, tag & 7) {
            (1.., 0) => varint(message).map(|_| 0)?,
            (1.., 1) => 8,
            (1.., 2) => usize::try_from(varint(message)?).map_err(|_| Malformed)?,
            (1.., 5) => 4,
            _ => return Err(Malformed),
        };
        let content = message.split_off(..length).ok_or(Malformed)?;
        Ok(Some(Field {
            whole: &before[..before.len() - message.len()],
            first: (tag == u32::from(FIRST)).then_some(content),
        }))
    }
}

fn varint(bytes: &mut &[u8]) -> Result<u64, TelemetryError> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first().ok_or(Malformed)?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(number);
        }
    }
    Err(Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn label(push: &[u8]) -> Result<Vec<u8>, TelemetryError> {
        labelled(push, &[("id", "me".to_owned())], 1_000)
    }

    fn push(attributes: &[&[u8]]) -> Vec<u8> {
        nested(
            FIRST,
            &[&nested(FIRST, attributes), &nested(SECOND, &[&[7; 200]])],
        )
    }

    #[test]
    fn each_resource_says_who_sent_it_whatever_the_client_claims() {
        let (me, rack) = (attribute("id", "me"), attribute("rack", "r"));
        assert_eq!(me, b"\x0a\x0a\x0a\x02id\x12\x04\x0a\x02me");
        let sent = [push(&[&rack, &attribute("id", "other")]), push(&[])].concat();
        assert_eq!(label(&sent), Ok([push(&[&me, &rack]), push(&[&me])].concat()));
    }

    #[test]
    fn what_is_cut_short_or_grows_without_bound_is_refused() {
        let sent = push(&[&attribute("rack", "r")]);
        for end in 1..sent.len() {
            assert_eq!(label(&sent[..end]), Err(Malformed), "{end}");
        }
        for wrong in [
            &[0xff; 20][..],
            &[0, 0],
            &[0x0b],
            b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
        ] {
            assert_eq!(label(wrong), Err(Malformed), "{wrong:?}");
        }
        assert_eq!(label(&[FIRST, 0].repeat(100)), Err(TooLarge));
    }
}
