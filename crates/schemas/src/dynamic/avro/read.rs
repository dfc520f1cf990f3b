//! Avro's bytes as JSON text, with fields in the schema's order. No count is trusted: each value is charged what it takes once parsed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;

use super::{Shape, Type, Types, widen};
use crate::dynamic::{Budget, DEPTH_MAX, MEMBER_BYTES, OBJECT_BYTES, Style, VALUE_BYTES, take, too_deep};
use crate::formats::read_long;

struct Reader<'a> {
    types: &'a Types,
    input: &'a [u8],
    style: Style,
    budget: Budget,
    out: Vec<u8>,
}

pub(in crate::dynamic) fn decode(types: &Types, input: &[u8], style: Style) -> Result<Vec<u8>, String> {
    let (budget, out) = (
        Budget::for_input(input.len()),
        Vec::with_capacity(256 + input.len()),
    );
    let mut reader = Reader {
        types,
        input,
        style,
        budget,
        out,
    };
    let root = &types.all[types.root];
    match root.shape {
        // Confluent's serializers leave the length out where the schema is just `bytes`.
        Shape::Bytes => reader.binary(root, input.len())?,
        _ => reader.value(types.root, 0)?,
    }
    match reader.input.len() {
        0 => Ok(reader.out),
        more => Err(format!("{more} trailing bytes after the value")),
    }
}

impl<'a> Reader<'a> {
    fn write(&mut self, value: impl Serialize) -> Result<(), String> {
        serde_json::to_writer(&mut self.out, &value).map_err(|error| error.to_string())
    }

    fn real(&mut self, number: f64) -> Result<(), String> {
        match number {
            f64::INFINITY => self.write("Infinity"),
            f64::NEG_INFINITY => self.write("-Infinity"),
            _ if number.is_nan() => self.write("NaN"),
            _ => self.write(number),
        }
    }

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

    fn string(&mut self) -> Result<&'a str, String> {
        let length = self.count()?;
        let bytes = take(&mut self.input, length)?;
        self.budget.spend(length)?;
        str::from_utf8(bytes).map_err(|_| "a string is not valid UTF-8".to_owned())
    }

    fn binary(&mut self, of: &Type, length: usize) -> Result<(), String> {
        let bytes = take(&mut self.input, length)?;
        self.budget.spend(2 * length)?;
        if self.style == Style::AvroJson {
            return self.write(bytes.iter().copied().map(char::from).collect::<String>());
        }
        let shown = of.logical.and_then(|logical| logical.show_bytes(bytes));
        if let Some(shown) = &shown {
            self.budget.spend(
                shown
                    .as_str()
                    .map_or(OBJECT_BYTES, |text| text.len() * (1 + length / 8)),
            )?;
        }
        self.write(shown.unwrap_or_else(|| STANDARD.encode(bytes).into()))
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

    fn value(&mut self, place: usize, depth: usize) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.budget.spend(VALUE_BYTES)?;
        let of = &self.types.all[place];
        match &of.shape {
            Shape::Null => self.write(()),
            Shape::Boolean => match self.array()? {
                [byte @ (0 | 1)] => self.write(byte == 1),
                _ => Err("invalid boolean: expected 0 or 1".to_owned()),
            },
            Shape::Int | Shape::Long => self.integer(of),
            Shape::Float => self
                .array()
                .and_then(|it| self.real(widen(f32::from_le_bytes(it)))),
            Shape::Double => self.array().and_then(|it| self.real(f64::from_le_bytes(it))),
            Shape::String => self.string().and_then(|text| self.write(text)),
            Shape::Bytes => self.count().and_then(|length| self.binary(of, length)),
            Shape::Fixed(size) => self.binary(of, *size),
            Shape::Enum(symbols) => {
                let symbol = symbols.get(self.count()?).ok_or("enum index out of range")?;
                self.budget.spend(symbol.len())?;
                self.write(symbol.as_str())
            }
            Shape::Array(item) => self.items(*item, depth),
            Shape::Union(branches) => {
                let branch = *branches.get(self.count()?).ok_or("union index out of range")?;
                let Type { name, shape, .. } = &self.types.all[branch];
                if self.style != Style::AvroJson || matches!(shape, Shape::Null) {
                    return self.value(branch, depth + 1);
                }
                self.object(|it| it.member(name, branch, depth))
            }
            Shape::Map(of) => {
                self.object(|it| it.blocks(|it| it.string().and_then(|key| it.member(key, *of, depth))))
            }
            Shape::Record(fields) => self.object(|it| {
                fields
                    .iter()
                    .try_for_each(|field| it.member(&field.name, field.of, depth))
            }),
        }
    }

    fn integer(&mut self, of: &Type) -> Result<(), String> {
        let number = self.long()?;
        if matches!(of.shape, Shape::Int) && i32::try_from(number).is_err() {
            return Err("an int exceeds 32 bits".to_owned());
        }
        let logical = of.logical.filter(|_| self.style != Style::AvroJson);
        self.budget.spend(logical.map_or(0, |_| VALUE_BYTES))?;
        match logical.and_then(|logical| logical.show_number(number)) {
            Some(shown) => self.write(shown),
            None => self.write(number),
        }
    }

    fn items(&mut self, of: usize, depth: usize) -> Result<(), String> {
        let mut count = 0_usize;
        self.out.push(b'[');
        self.blocks(|reader| {
            reader.out.extend((count > 0).then_some(b','));
            count += 1;
            reader.value(of, depth + 1)
        })?;
        self.out.push(b']');
        // The spare capacity of the parsed array.
        let capacity = if count == 0 {
            0
        } else {
            count.next_power_of_two().max(4)
        };
        self.budget.spend((capacity - count) * VALUE_BYTES)
    }

    fn object(&mut self, members: impl FnOnce(&mut Self) -> Result<(), String>) -> Result<(), String> {
        self.out.push(b'{');
        members(self)?;
        self.out.push(b'}');
        Ok(())
    }

    fn member(&mut self, name: &str, of: usize, depth: usize) -> Result<(), String> {
        if self.out.last() == Some(&b'{') {
            self.budget.spend(OBJECT_BYTES + name.len())?;
        } else {
            self.budget.spend(MEMBER_BYTES + name.len())?;
            self.out.push(b',');
        }
        self.write(name)?;
        self.out.push(b':');
        self.value(of, depth + 1)
    }
}
