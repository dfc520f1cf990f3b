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

/// The key of a record, or its value.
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

/// What formats need beside the bytes, one of each type: the client of a schema registry, for one. Cheap to clone.
#[derive(Clone, Default)]
pub struct Resources(Vec<Arc<dyn Any + Send + Sync>>);

impl Resources {
    /// These and one more, which replaces another of its type.
    #[must_use]
    pub fn with<T: Any + Send + Sync>(mut self, resource: T) -> Resources {
        self.0.retain(|other| !other.is::<T>());
        self.0.push(Arc::new(resource));
        self
    }

    /// The one of a type.
    pub fn get<T: Any>(&self) -> Option<&T> {
        self.0.iter().find_map(|resource| resource.downcast_ref())
    }
}

impl fmt::Debug for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Resources({})", self.0.len())
    }
}

/// Where bytes go to, or come from.
#[derive(Clone, Copy, Debug)]
pub struct SerdeContext<'a> {
    /// The topic.
    pub topic: &'a str,
    /// The part of the record.
    pub part: Part,
    /// What formats may need.
    pub resources: &'a Resources,
}

/// What an [`Encode`] wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoded {
    /// Bytes, if only none.
    Present,
    /// Nothing: the key or the value is null.
    Null,
}

/// Why a key or a value has no bytes, or bytes are not of a type.
#[derive(Debug, thiserror::Error)]
pub enum SerdeError {
    /// It is null, and the type has no such value.
    #[error("it is null; read it as an `Option` to take that")]
    Null,
    /// It does not fit the format. The same input fails again.
    #[error("{0}")]
    Invalid(String),
    /// What the format needs cannot be had at present, through no fault of the input: a registry does not answer.
    #[error("{0}")]
    Unavailable(String),
    /// What the format needs is being fetched: wait for that, then try again.
    #[error("what its format needs is still being fetched")]
    Waiting(Wait),
}

impl SerdeError {
    /// [`SerdeError::Invalid`] with the words of another error.
    pub fn invalid(error: impl fmt::Display) -> SerdeError {
        SerdeError::Invalid(error.to_string())
    }
}

type Fetching = Pin<Box<dyn Future<Output = Result<(), SerdeError>> + Send + Sync>>;

/// The end of something that goes on elsewhere. It needs no runtime, and may be dropped.
pub struct Wait(Fetching);

impl Wait {
    /// Waits by a future that needs no runtime, such as the receiver of a channel, and that ends in bounded time.
    pub fn on(future: impl Future<Output = Result<(), SerdeError>> + Send + Sync + 'static) -> Wait {
        Wait(Box::pin(future))
    }

    /// Waits with the whole thread.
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

/// What can be the key or the value of a record that is written.
pub trait Encode {
    /// Appends its bytes. After an error or [`Encoded::Null`], the caller takes back what was appended.
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError>;
}

/// What can be the key or the value of a record that is read.
pub trait Decode: Sized {
    /// Reads all of the bytes; `None` is null.
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Self, SerdeError>;
}

/// What can be written and read again.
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
    let wrong = |_| SerdeError::Invalid(format!("it has {} bytes, and a `{name}` has {N}", bytes.len()));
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
                "it is {byte}, and a `bool` is 0 or 1"
            ))),
        }
    }
}

/// Anything of serde's as plain JSON, without a schema.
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
        assert_eq!(error.to_string(), "it has 4 bytes, and a `i64` has 8");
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
