//! How a case is written down: a request as a literal that names only the fields that matter.

use bytes::Bytes;
use wire::api::Listeners;
use wire::header::ResponseHeader;
use wire::{ApiKey, Message, Reader, Records, Request, Str, Value};

use super::Listener;
use super::scene::Scene;

/// One line of the tables.
pub(super) struct Case {
    pub(super) api: ApiKey,
    /// The versions that are sent beside the newest.
    pub(super) older: &'static [i16],
    /// Where it is sent; if nowhere, to the broker and the controller as far as Apache Kafka's serve it.
    pub(super) only: &'static [Listener],
    /// What tells it from the other cases of its API.
    pub(super) what: &'static str,
    /// What it is sent about, one after the other: see [`Scene::turn_to`].
    pub(super) subjects: &'static str,
    /// The rights that may bear on it.
    pub(super) rights: &'static str,
    pub(super) ask: fn(&Scene, i16) -> Ask,
}

impl Case {
    /// Each listener with each version and each subject.
    pub(super) fn variants(&self) -> Vec<(Listener, i16, &'static str)> {
        let listeners = match (self.only, self.api.listeners()) {
            ([], Listeners::Broker) => &[Listener::Clients],
            ([], Listeners::Controller) => &[Listener::Controller],
            ([], Listeners::Both) => &[Listener::Clients, Listener::Controller][..],
            (only, _) => only,
        };
        let mut variants = Vec::new();
        for listener in listeners {
            for version in [self.api.versions().1].iter().chain(self.older) {
                let subjects = self.subjects.split(' ');
                variants.extend(subjects.map(|subject| (*listener, *version, subject)));
            }
        }
        variants
    }
}

/// A request of any API, ready to be sent.
pub(super) struct Ask {
    pub(super) version: i16,
    pub(super) request: Value,
    pub(super) frame: Vec<u8>,
    pub(super) read: fn(Bytes, i16) -> Value,
}

impl Ask {
    pub(super) fn new<R: Request>(request: &R, version: i16) -> Ask {
        Ask {
            version,
            request: request.to_value(version),
            frame: crate::frame(R::API_KEY, version, 0, request),
            read: |frame, version| {
                let mut reader = Reader::new(frame);
                ResponseHeader::decode(&mut reader, ResponseHeader::version(R::API_KEY, version)).unwrap();
                let answer = R::Response::decode(&mut reader, version).expect(R::NAME);
                answer.to_value(version)
            },
        }
    }
}

/// `request, [older versions], what, subjects, rights => {fields} Listener..;` where the fields may use the scene.
macro_rules! cases {
    ($scene:ident; $(
        $file:ident::$request:ident, $older:tt, $what:literal, $subjects:literal, $rights:literal
            => $fields:tt $($only:ident)*;
    )*) => {
        &[$($crate::access::case::Case {
            api: <wire::messages::$file::$request as wire::Request>::API_KEY,
            older: &$older,
            only: &[$($crate::access::Listener::$only),*],
            what: $what,
            subjects: $subjects,
            rights: $rights,
            ask: |$scene, version| {
                let _ = $scene;
                ask!($file::$request, version, $fields)
            },
        }),*]
    };
}

/// A request with these fields, and defaults in the others. Those that its version lacks are left out.
macro_rules! ask {
    ($file:ident::$request:ident, $version:expr, $fields:tt) => {{
        let request = &mut wire::messages::$file::$request::default();
        put!(*request, $fields);
        $crate::access::case::Ask::new(request, $version)
    }};
}

/// A value is `{fields}`, `(some {fields})`, `[values]`, `null`, `(id bytes)`, a literal, or an expression in brackets.
macro_rules! put {
    ($place:expr, {$($field:ident: $value:tt),*}) => {{ $(put!($place.$field, $value);)* }};
    ($place:expr, [$($value:tt),*]) => {{
        let list = $crate::access::case::List::list(&mut $place);
        list.clear();
        $(let element = $crate::access::case::grow(list); put!(*element, $value);)*
    }};
    ($place:expr, (some $fields:tt)) => {{ let inner = $place.get_or_insert_default(); put!(*inner, $fields); }};
    ($place:expr, null) => { $place = None };
    ($place:expr, (id $bytes:expr)) => { $place.0 = $bytes };
    ($place:expr, ($value:expr)) => { $crate::access::case::Put::put(&mut $place, $value) };
    ($place:expr, $value:expr) => { $crate::access::case::Put::put(&mut $place, $value) };
}

/// An array, nullable or not.
pub(super) trait List<T> {
    fn list(&mut self) -> &mut Vec<T>;
}

impl<T> List<T> for Vec<T> {
    fn list(&mut self) -> &mut Vec<T> {
        self
    }
}

impl<T> List<T> for Option<Vec<T>> {
    fn list(&mut self) -> &mut Vec<T> {
        self.get_or_insert_default()
    }
}

pub(super) fn grow<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    list.last_mut().unwrap()
}

/// A field that can be given a `V`.
pub(super) trait Put<V> {
    fn put(&mut self, value: V);
}

macro_rules! puts {
    ($($field:ty, $value:ty => |$name:ident| $converted:expr;)*) => {
        $(impl Put<$value> for $field {
            fn put(&mut self, $name: $value) {
                *self = $converted;
            }
        })*
    };
}

puts! {
    bool, bool => |value| value;
    i8, i64 => |value| value.try_into().unwrap();
    i16, i64 => |value| value.try_into().unwrap();
    u16, i64 => |value| value.try_into().unwrap();
    i32, i64 => |value| value.try_into().unwrap();
    i64, i64 => |value| value;
    f64, f64 => |value| value;
    Str, &str => |value| value.into();
    Option<Str>, &str => |value| Some(value.into());
    Bytes, &[u8] => |value| Bytes::copy_from_slice(value);
    Option<Bytes>, &[u8] => |value| Some(Bytes::copy_from_slice(value));
    Option<Records>, Bytes => |value| Some(value.into());
}
