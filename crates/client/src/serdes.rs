//! Keys and values as types: a type says how it lies in a record, so nothing is configured and no mismatch compiles.
//!
//! Numbers and texts have the bytes that Java's `Serdes` give them. `Option` is the one type that takes a null, and `()`
//! ignores what there is.

use std::any::Any;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use bytes::Bytes;

/// The part of a record that is serialized or deserialized.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Part::Key => "key",
            Part::Value => "value",
        })
    }
}

/// Shared objects for serializers and deserializers, such as a schema registry client. Holds one of each
/// type. Cheap to clone.
#[derive(Clone, Default)]
pub struct Resources(Vec<Arc<dyn Any + Send + Sync>>);

impl Resources {
    /// Adds a resource, replacing any other of the same type.
    #[must_use]
    pub fn with<T: Any + Send + Sync>(mut self, resource: T) -> Resources {
        self.0.retain(|other| !other.is::<T>());
        self.0.push(Arc::new(resource));
        self
    }

    /// Returns the resource of type `T`, if any.
    pub fn get<T: Any>(&self) -> Option<&T> {
        self.0.iter().find_map(|resource| resource.downcast_ref())
    }
}

impl fmt::Debug for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Resources({})", self.0.len())
    }
}

/// The context in which a key or value is serialized or deserialized.
#[derive(Clone, Copy, Debug)]
pub struct SerdeContext<'a> {
    /// The topic.
    pub topic: &'a str,
    /// The part of the record.
    pub part: Part,
    /// The shared objects that the format may need.
    pub resources: &'a Resources,
}

/// The result of [`Encode::encode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoded {
    /// Bytes were written, possibly zero of them.
    Present,
    /// The key or value is null.
    Null,
}

/// An error in serializing or deserializing a key or value.
#[derive(Debug, thiserror::Error)]
pub enum SerdeError {
    /// The data is null, and the type cannot represent null.
    #[error("unexpected null; use an `Option` to accept it")]
    Null,
    /// The data is invalid for the format. The same input will fail again.
    #[error("{0}")]
    Invalid(String),
    /// A resource that the format needs is temporarily unavailable, such as an unreachable schema registry.
    /// The input is not at fault.
    #[error("{0}")]
    Unavailable(String),
    /// A resource that the format needs is being fetched. Await the [`Wait`], then retry.
    #[error("the schema or another resource is still being fetched")]
    Waiting(Wait),
}

impl SerdeError {
    /// Creates a [`SerdeError::Invalid`] from another error's message.
    pub fn invalid(error: impl fmt::Display) -> SerdeError {
        SerdeError::Invalid(error.to_string())
    }
}

type Fetching = Pin<Box<dyn Future<Output = Result<(), SerdeError>> + Send + Sync>>;

/// A future that completes when a background operation does. It needs no runtime, and can be dropped.
pub struct Wait(Fetching);

impl Wait {
    /// Wraps a future, such as a channel receiver. The future must need no runtime and must complete in
    /// bounded time.
    pub fn on(future: impl Future<Output = Result<(), SerdeError>> + Send + Sync + 'static) -> Wait {
        Wait(Box::pin(future))
    }

    /// Blocks the current thread until the operation completes.
    pub fn block(mut self) -> Result<(), SerdeError> {
        struct Unpark(std::thread::Thread);
        impl Wake for Unpark {
            fn wake(self: Arc<Self>) {
                self.0.unpark();
            }
        }
        let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
        // A thread of a runtime may have used up its task's budget, which would leave a channel pending for ever.
        let mut waiting = std::pin::pin!(tokio::task::coop::unconstrained(&mut self.0));
        loop {
            match waiting.as_mut().poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(done) => return done,
                Poll::Pending => std::thread::park(),
            }
        }
    }
}

impl Future for Wait {
    type Output = Result<(), SerdeError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.as_mut().poll(context)
    }
}

impl fmt::Debug for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Wait")
    }
}

/// A type that can be serialized as a record's key or value.
pub trait Encode {
    /// Appends the serialized bytes to `out`. After an error or [`Encoded::Null`], the caller discards
    /// anything appended.
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError>;
}

/// A type that can be deserialized from a record's key or value.
pub trait Decode: Sized {
    /// Deserializes all of `bytes`. `None` is null.
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Self, SerdeError>;
}

/// A type that can be both serialized and deserialized.
pub trait Serde: Encode + Decode {}

impl<T: Encode + Decode> Serde for T {}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        (**self).encode(context, out)
    }
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        self.as_ref()
            .map_or(Ok(Encoded::Null), |value| value.encode(context, out))
    }
}

impl<T: Decode> Decode for Option<T> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Self, SerdeError> {
        bytes.map(|bytes| T::decode(context, Some(bytes))).transpose()
    }
}

impl Encode for () {
    fn encode(&self, _: &SerdeContext<'_>, _: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        Ok(Encoded::Null)
    }
}

impl Decode for () {
    fn decode(_: &SerdeContext<'_>, _: Option<&[u8]>) -> Result<(), SerdeError> {
        Ok(())
    }
}

macro_rules! encode_as_they_are {
    ($($type:ty),*) => {
        $(impl Encode for $type {
            #[inline]
            fn encode(&self, _: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
                out.extend_from_slice(self.as_ref());
                Ok(Encoded::Present)
            }
        })*
    };
}

encode_as_they_are!(str, String, [u8], Vec<u8>, Bytes);

impl Decode for String {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<String, SerdeError> {
        let text = str::from_utf8(bytes.ok_or(SerdeError::Null)?);
        text.map(str::to_owned).map_err(SerdeError::invalid)
    }
}

impl Decode for Vec<u8> {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Vec<u8>, SerdeError> {
        bytes.map(<[u8]>::to_vec).ok_or(SerdeError::Null)
    }
}

impl Decode for Bytes {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Bytes, SerdeError> {
        bytes.map(Bytes::copy_from_slice).ok_or(SerdeError::Null)
    }
}

macro_rules! big_endian {
    ($($type:ty),*) => {
        $(impl Encode for $type {
            #[inline]
            fn encode(&self, _: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
                out.extend_from_slice(&self.to_be_bytes());
                Ok(Encoded::Present)
            }
        }

        impl Decode for $type {
            #[inline]
            fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<$type, SerdeError> {
                exactly(stringify!($type), bytes).map(<$type>::from_be_bytes)
            }
        })*
    };
}

big_endian!(i8, i16, i32, i64, u8, u16, u32, u64, f32, f64);

#[inline]
fn exactly<const N: usize>(name: &str, bytes: Option<&[u8]>) -> Result<[u8; N], SerdeError> {
    let bytes = bytes.ok_or(SerdeError::Null)?;
    let wrong = |_| SerdeError::Invalid(format!("got {} bytes, expected {N} for `{name}`", bytes.len()));
    bytes.try_into().map_err(wrong)
}

impl Encode for bool {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        u8::from(*self).encode(context, out)
    }
}

impl Decode for bool {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<bool, SerdeError> {
        match exactly("bool", bytes)? {
            [byte @ (0 | 1)] => Ok(byte == 1),
            [byte] => Err(SerdeError::Invalid(format!(
                "got {byte}, expected 0 or 1 for `bool`"
            ))),
        }
    }
}

/// A wrapper that encodes any serde type as plain JSON, without a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Json<T>(pub T);

impl<T: serde::Serialize> Encode for Json<T> {
    fn encode(&self, _: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        serde_json::to_writer(out, &self.0).map_err(SerdeError::invalid)?;
        Ok(Encoded::Present)
    }
}

impl<T: serde::de::DeserializeOwned> Decode for Json<T> {
    fn decode(_: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Json<T>, SerdeError> {
        let read = serde_json::from_slice(bytes.ok_or(SerdeError::Null)?);
        read.map(Json).map_err(SerdeError::invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_context<T>(run: impl FnOnce(&SerdeContext<'_>) -> T) -> T {
        run(&SerdeContext {
            topic: "t",
            part: Part::Value,
            resources: &Resources::default(),
        })
    }

    fn lies_as<T: Serde + PartialEq + fmt::Debug>(value: T, bytes: Option<&[u8]>) {
        let mut out = Vec::new();
        let encoded = in_context(|context| value.encode(context, &mut out)).unwrap();
        assert_eq!((encoded == Encoded::Present).then_some(&out[..]), bytes);
        assert_eq!(in_context(|context| T::decode(context, bytes)).unwrap(), value);
    }

    #[test]
    fn values_have_the_bytes_that_java_gives_them() {
        lies_as(258_i64, Some(&[0, 0, 0, 0, 0, 0, 1, 2]));
        lies_as(-2_i32, Some(&[255, 255, 255, 254]));
        lies_as(1.5_f64, Some(&[0x3f, 0xf8, 0, 0, 0, 0, 0, 0]));
        lies_as(true, Some(&[1]));
        lies_as("é".to_owned(), Some(&[0xc3, 0xa9]));
        lies_as(Some(String::new()), Some(&[]));
        lies_as(None::<String>, None);
        lies_as(Json(vec![1, 2]), Some(b"[1,2]"));
    }

    #[test]
    fn bytes_of_another_type_are_refused_with_what_was_expected() {
        let error = in_context(|context| i64::decode(context, Some(&[1; 4]))).unwrap_err();
        assert_eq!(error.to_string(), "got 4 bytes, expected 8 for `i64`");
        assert!(matches!(
            in_context(|context| String::decode(context, None)),
            Err(SerdeError::Null)
        ));
        assert!(in_context(|context| String::decode(context, Some(&[0xff]))).is_err());
    }

    #[test]
    fn a_resource_replaces_the_one_of_its_type() {
        let resources = Resources::default().with(1_u8).with("a").with(2_u8);
        assert_eq!((resources.get(), resources.get()), (Some(&2_u8), Some(&"a")));
        assert_eq!(resources.get::<u16>(), None);
    }
}
