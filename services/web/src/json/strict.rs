//! An adapter that gives serde_json the rules of Jackson, which clients of Confluent's services are written against:
//! strict about shapes, lenient about scalars. By itself serde skips unknown fields, and reads a struct from an array.

use std::fmt;

use serde::de::{DeserializeSeed, Error, IntoDeserializer, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

type Names = &'static [&'static str];

/// Wraps a deserializer, and each visitor, seed and access through which a nested value is reached.
pub(super) struct Strict<T> {
    inner: T,
    /// The fields of the struct that is being read, if it is one.
    fields: Option<Names>,
}

impl<T> Strict<T> {
    pub(super) fn new(inner: T) -> Strict<T> {
        Strict { inner, fields: None }
    }
}

/// The content of a string, or the spelling of a number or a boolean.
fn scalar<'de, D: Deserializer<'de>>(from: D, expected: &str) -> Result<String, D::Error> {
    let json = <&RawValue>::deserialize(from)?.get();
    let found = match json.chars().next() {
        Some('"') => return serde_json::from_str(json).map_err(Error::custom),
        Some('{') => "object",
        Some('[') => "array",
        Some('n') => "null",
        _ => return Ok(json.to_owned()),
    };
    Err(Error::invalid_type(Unexpected::Other(found), &expected))
}

/// Takes `1.0` and `1e3` as far as a double is exact. Jackson would also truncate `1.5`.
fn integer<E: Error>(text: &str) -> Result<i64, E> {
    text.parse().or_else(|_| match text.parse::<f64>() {
        Ok(number) if number.fract() == 0.0 && number.abs() < 2_f64.powi(53) => Ok(number as i64),
        _ => Err(E::invalid_value(
            Unexpected::Other(&format!("`{text}`")),
            &"an integer",
        )),
    })
}

macro_rules! methods {
    ($($method:ident)* => |$from:ident, $visitor:ident| $body:expr) => {
        $(fn $method<V: Visitor<'de>>(self, $visitor: V) -> Result<V::Value, D::Error> {
            let $from = self.inner;
            $body
        })*
    };
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Strict<D> {
    type Error = D::Error;

    methods!(deserialize_any => |from, visitor| from.deserialize_any(visitor));
    methods!(deserialize_ignored_any => |from, visitor| from.deserialize_ignored_any(visitor));
    methods!(deserialize_option => |from, visitor| from.deserialize_option(Strict::new(visitor)));
    methods!(deserialize_seq => |from, visitor| from.deserialize_seq(Strict::new(visitor)));
    methods!(deserialize_map => |from, visitor| from.deserialize_map(Strict::new(visitor)));
    methods!(deserialize_string => |from, visitor| visitor.visit_string(scalar(from, "a string")?));
    methods!(deserialize_i16 deserialize_i32 deserialize_i64 => |from, visitor| {
        visitor.visit_i64(integer(scalar(from, "an integer")?.trim())?)
    });
    methods!(deserialize_bool => |from, visitor| match scalar(from, "a boolean")?.trim() {
        "true" | "True" | "TRUE" | "1" => visitor.visit_bool(true),
        "false" | "False" | "FALSE" | "0" => visitor.visit_bool(false),
        other => Err(Error::invalid_value(Unexpected::Str(other), &visitor)),
    });

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: Names,
        inner: V,
    ) -> Result<V::Value, D::Error> {
        let fields = Some(fields);
        self.inner.deserialize_map(Strict { inner, fields })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.inner.deserialize_enum(name, variants, visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.inner.deserialize_newtype_struct(name, visitor)
    }

    serde::forward_to_deserialize_any! {
        i8 u8 u16 u32 u64 f32 f64 char str bytes byte_buf unit unit_struct tuple tuple_struct identifier
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Strict<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.fields {
            Some(fields) => write!(f, "an object with `{}`", fields.join("`, `")),
            None => self.inner.expecting(f),
        }
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.inner.visit_none()
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<V::Value, D::Error> {
        self.inner.visit_some(Strict::new(from))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        self.inner.visit_seq(Strict::new(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, inner: A) -> Result<V::Value, A::Error> {
        let fields = self.fields;
        self.inner.visit_map(Strict { inner, fields })
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Strict<S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<S::Value, D::Error> {
        self.inner.deserialize(Strict::new(from))
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Strict<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.inner.next_element_seed(Strict::new(seed))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Strict<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        let Some(fields) = self.fields else {
            return self.inner.next_key_seed(seed);
        };
        match self.inner.next_key::<String>()? {
            Some(key) if !fields.contains(&key.as_str()) => Err(Error::unknown_field(&key, fields)),
            key => key
                .map(|key| seed.deserialize(key.into_deserializer()))
                .transpose(),
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.inner.next_value_seed(Strict::new(seed))
    }
}
