//! Avro's bytes as JSON. No count is believed: each value is paid for as it is made.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

use super::{Shape, Type, Types, widen};
use crate::dynamic::{Budget, DEPTH_MAX, MEMBER_BYTES, OBJECT_BYTES, Style, VALUE_BYTES, take, too_deep};
use crate::formats::read_long;

struct Reader<'a> {
    types: &'a Types,
    input: &'a [u8],
    style: Style,
    budget: Budget,
}

pub(in crate::dynamic) fn decode(types: &Types, input: &[u8], style: Style) -> Result<Value, String> {
    let budget = Budget::for_input(input.len());
    let mut reader = Reader {
        types,
        input,
        style,
        budget,
    };
    // Confluent's serializers leave the length out where the schema is just `bytes`.
    let root = &types.all[types.root];
    if matches!(root.shape, Shape::Bytes) {
        return reader.binary(root, input.len());
    }
    let value = reader.value(types.root, 0)?;
    match reader.input.len() {
        0 => Ok(value),
        more => Err(format!("{more} trailing bytes after the value")),
    }
}

fn real(number: f64) -> Value {
    match number {
        f64::INFINITY => "Infinity".into(),
        f64::NEG_INFINITY => "-Infinity".into(),
        _ if number.is_nan() => "NaN".into(),
        _ => number.into(),
    }
}

impl Reader<'_> {
    fn long(&mut self) -> Result<i64, String> {
        read_long(&mut self.input).map_err(|_| "unexpected end of data, or unterminated varint".to_owned())
    }

    fn count(&mut self) -> Result<usize, String> {
        usize::try_from(self.long()?).map_err(|_| "negative length or index".to_owned())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let mut bytes = [0; N];
        bytes.copy_from_slice(take(&mut self.input, N)?);
        Ok(bytes)
    }

    fn string(&mut self) -> Result<String, String> {
        let length = self.count()?;
        let bytes = take(&mut self.input, length)?;
        self.budget.spend(length)?;
        String::from_utf8(bytes.to_vec()).map_err(|_| "a string is not valid UTF-8".to_owned())
    }

    fn binary(&mut self, of: &Type, length: usize) -> Result<Value, String> {
        let bytes = take(&mut self.input, length)?;
        self.budget.spend(2 * length)?;
        if self.style == Style::AvroJson {
            return Ok(bytes.iter().copied().map(char::from).collect::<String>().into());
        }
        let shown = of.logical.and_then(|logical| logical.show_bytes(bytes));
        if let Some(shown) = &shown {
            self.budget.spend(
                shown
                    .as_str()
                    .map_or(OBJECT_BYTES, |text| text.len() * (1 + length / 8)),
            )?;
        }
        Ok(shown.unwrap_or_else(|| STANDARD.encode(bytes).into()))
    }

    fn blocks(&mut self, mut each: impl FnMut(&mut Self) -> Result<(), String>) -> Result<(), String> {
        loop {
            let count = self.long()?;
            if count == 0 {
                return Ok(());
            }
            if count < 0 {
                self.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                each(self)?;
            }
        }
    }

    fn value(&mut self, place: usize, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.budget.spend(VALUE_BYTES)?;
        let of = &self.types.all[place];
        Ok(match &of.shape {
            Shape::Null => Value::Null,
            Shape::Boolean => match self.array()? {
                [byte @ (0 | 1)] => Value::Bool(byte == 1),
                _ => return Err("invalid boolean: expected 0 or 1".to_owned()),
            },
            Shape::Int | Shape::Long => {
                let number = self.long()?;
                if matches!(of.shape, Shape::Int) && i32::try_from(number).is_err() {
                    return Err("an int exceeds 32 bits".to_owned());
                }
                let logical = of.logical.filter(|_| self.style != Style::AvroJson);
                self.budget.spend(logical.map_or(0, |_| VALUE_BYTES))?;
                logical
                    .and_then(|logical| logical.show_number(number))
                    .unwrap_or(number.into())
            }
            Shape::Float => real(widen(f32::from_le_bytes(self.array()?))),
            Shape::Double => real(f64::from_le_bytes(self.array()?)),
            Shape::String => self.string()?.into(),
            Shape::Bytes => self.count().and_then(|length| self.binary(of, length))?,
            Shape::Fixed(size) => self.binary(of, *size)?,
            Shape::Enum(symbols) => {
                let symbol = symbols.get(self.count()?).ok_or("enum index out of range")?;
                self.budget.spend(symbol.len())?;
                symbol.as_str().into()
            }
            Shape::Array(item) => {
                let mut items = Vec::new();
                self.blocks(|reader| reader.value(*item, depth + 1).map(|item| items.push(item)))?;
                self.budget
                    .spend((items.capacity() - items.len()) * VALUE_BYTES)?;
                Value::Array(items)
            }
            Shape::Union(branches) => {
                let branch = *branches.get(self.count()?).ok_or("union index out of range")?;
                let (value, name) = (self.value(branch, depth + 1)?, &self.types.all[branch].name);
                if self.style != Style::AvroJson || value.is_null() {
                    return Ok(value);
                }
                self.budget.spend(OBJECT_BYTES + name.len())?;
                Value::from_iter([(name.as_str(), value)])
            }
            Shape::Map(_) | Shape::Record(_) => Value::Object(self.members(&of.shape, depth + 1)?),
        })
    }

    fn members(&mut self, shape: &Shape, depth: usize) -> Result<Map<String, Value>, String> {
        let mut members = Map::new();
        let mut member = |reader: &mut Self, name: String, of: usize| {
            let room = if members.is_empty() {
                OBJECT_BYTES
            } else {
                MEMBER_BYTES
            };
            reader.budget.spend(room + name.len())?;
            members.insert(name, reader.value(of, depth)?);
            Ok(())
        };
        match shape {
            Shape::Map(of) => {
                self.blocks(|reader| reader.string().and_then(|key| member(reader, key, *of)))?
            }
            Shape::Record(fields) => fields
                .iter()
                .try_for_each(|field| member(self, field.name.clone(), field.of))?,
            _ => {}
        }
        Ok(members)
    }
}
