//! Protobuf's fields as they lie in the bytes: to learn what a message would take before it is made, and to show one that
//! has no schema.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{Kind, MessageDescriptor};
use serde_json::{Map, Value};

use crate::dynamic::{Budget, DEPTH_MAX, MEMBER_BYTES, OBJECT_BYTES, VALUE_BYTES, take, too_deep};

/// Deeper than this, bytes are not tried as a message: each try reads them again.
const GUESS_DEPTH_MAX: usize = 16;

enum Raw<'a> {
    Varint(u64),
    Fixed(&'a [u8]),
    Sized(&'a [u8]),
    Start,
    End,
}

fn field<'a>(input: &mut &'a [u8]) -> Result<(u32, Raw<'a>), String> {
    let broken = |error: prost::DecodeError| error.to_string();
    let (number, kind) = decode_key(input).map_err(broken)?;
    let raw = match kind {
        WireType::Varint => Raw::Varint(decode_varint(input).map_err(broken)?),
        WireType::ThirtyTwoBit => Raw::Fixed(take(input, 4)?),
        WireType::SixtyFourBit => Raw::Fixed(take(input, 8)?),
        WireType::LengthDelimited => {
            let length = decode_varint(input).map_err(broken)?;
            Raw::Sized(take(input, length.try_into().unwrap_or(usize::MAX))?)
        }
        WireType::StartGroup => Raw::Start,
        WireType::EndGroup => Raw::End,
    };
    Ok((number, raw))
}

/// Pays for a message and for its JSON.
pub(super) fn weigh(
    of: &MessageDescriptor,
    mut bytes: &[u8],
    budget: &mut Budget,
    depth: usize,
) -> Result<(), String> {
    weigh_fields(Some(of), &mut bytes, budget, depth)?;
    if bytes.is_empty() {
        Ok(())
    } else {
        Err("end-group tag without a matching start-group tag".to_owned())
    }
}

/// The fields that are shown even if they are not there.
fn weigh_defaults(of: &MessageDescriptor, budget: &mut Budget) -> Result<(), String> {
    budget.spend(OBJECT_BYTES)?;
    for field in of.fields() {
        let name = match field.kind() {
            Kind::Enum(of) => of.default_value().name().len(),
            _ => 0,
        };
        budget.spend(if field.supports_presence() {
            8
        } else {
            MEMBER_BYTES + field.json_name().len() + name
        })?;
    }
    of.extensions().try_for_each(|_| budget.spend(8))
}

/// Up to the end of the bytes or of a group.
fn weigh_fields(
    of: Option<&MessageDescriptor>,
    input: &mut &[u8],
    budget: &mut Budget,
    depth: usize,
) -> Result<(), String> {
    if depth > DEPTH_MAX {
        return Err(too_deep());
    }
    if let Some(of) = of {
        weigh_defaults(of, budget)?;
        // An entry without its value has the default of that.
        if let Some(Kind::Message(value)) = of.is_map_entry().then(|| of.map_entry_value_field().kind()) {
            weigh_defaults(&value, budget)?;
        }
    }
    while !input.is_empty() {
        let (number, raw) = field(input)?;
        let own = of
            .and_then(|of| of.get_field(number))
            .map(|field| (field.kind(), field.json_name().len()));
        let known = own.or_else(|| {
            // Extensions are searched one by one.
            budget.spend(of?.extensions().len()).ok()?;
            of?.get_extension(number)
                .map(|field| (field.kind(), field.json_name().len()))
        });
        let (kind, name) = known.unzip();
        budget.spend(MEMBER_BYTES + name.unwrap_or(0))?;
        let symbol = |number: u64| {
            let value = kind.as_ref()?.as_enum()?.get_value(number as i32)?;
            Some(value.name().len())
        };
        match (raw, &kind) {
            (Raw::End, _) => break,
            (Raw::Start, _) => {
                weigh_fields(kind.as_ref().and_then(Kind::as_message), input, budget, depth + 1)?
            }
            (Raw::Sized(bytes), Some(Kind::Message(of))) => weigh(of, bytes, budget, depth + 1)?,
            (Raw::Sized(bytes), None | Some(Kind::String | Kind::Bytes)) => budget.spend(3 * bytes.len())?,
            (Raw::Sized(bytes), Some(Kind::Float | Kind::Fixed32 | Kind::Sfixed32)) => {
                budget.spend(bytes.len() * 24)?
            }
            (Raw::Sized(bytes), Some(Kind::Double | Kind::Fixed64 | Kind::Sfixed64)) => {
                budget.spend(bytes.len() * 12)?
            }
            (Raw::Sized(mut packed), _) => {
                while let Ok(number) = decode_varint(&mut packed) {
                    budget.spend(3 * VALUE_BYTES + symbol(number).unwrap_or(0))?;
                }
            }
            (Raw::Varint(number), _) => budget.spend(symbol(number).unwrap_or(0))?,
            (Raw::Fixed(_), _) => {}
        }
    }
    Ok(())
}

/// Decodes a Protobuf message without a schema, keyed by field number. Text often parses as Protobuf too, so
/// check for text first.
pub fn guess_protobuf(bytes: &[u8]) -> Option<Value> {
    let mut budget = Budget::for_input(bytes.len());
    guess(bytes, &mut budget, 0).filter(|_| !budget.is_spent())
}

fn guess(mut input: &[u8], budget: &mut Budget, depth: usize) -> Option<Value> {
    if input.is_empty() || depth > GUESS_DEPTH_MAX {
        return None;
    }
    budget.spend(OBJECT_BYTES + 2 * input.len()).ok()?;
    let mut members = Map::new();
    while !input.is_empty() {
        budget.spend(MEMBER_BYTES).ok()?;
        let (number, raw) = field(&mut input).ok()?;
        let value = match raw {
            Raw::Varint(number) => number.cast_signed().into(),
            Raw::Fixed(bytes) => guess_fixed(bytes),
            Raw::Sized(bytes) => {
                let text = str::from_utf8(bytes).ok();
                let is_prose = |text: &&str| {
                    !text.starts_with(char::is_control)
                        && !text.contains(|it: char| it.is_control() && !it.is_whitespace())
                };
                let shown = text
                    .filter(is_prose)
                    .map(Value::from)
                    .or_else(|| guess(bytes, budget, depth + 1));
                shown.unwrap_or_else(|| text.map_or_else(|| STANDARD.encode(bytes), str::to_owned).into())
            }
            Raw::Start | Raw::End => return None,
        };
        match members.entry(number.to_string()).or_insert(Value::Null) {
            first @ Value::Null => *first = value,
            Value::Array(all) => all.push(value),
            one => *one = Value::Array(vec![one.take(), value]),
        }
    }
    Some(Value::Object(members))
}

/// A real number if it is one of an everyday size, or else an integer.
fn guess_fixed(bytes: &[u8]) -> Value {
    let bits = bytes
        .iter()
        .rev()
        .fold(0, |bits, byte| (bits << 8) | u64::from(*byte));
    let real = match bytes.len() {
        4 => f32::from_bits(bits as u32).to_string().parse().unwrap_or(0.0),
        _ => f64::from_bits(bits),
    };
    if (1e-9..1e15).contains(&real.abs()) {
        real.into()
    } else {
        bits.into()
    }
}
