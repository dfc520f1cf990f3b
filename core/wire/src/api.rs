//! Maps an [`ApiKey`] to its message types. The table of APIs is in `api_key.rs`, which the messages depend on.

use crate::api_key::with_apis;
pub use crate::api_key::{ApiKey, Listeners};
use crate::message::{Message as _, Request};
use crate::messages;

/// Something to do with the messages of an API that is known only at run time.
pub trait Visitor {
    /// What it yields.
    type Output;

    /// Does it with the messages of one API.
    fn visit<R: Request>(self) -> Self::Output;
}

macro_rules! api_messages {
    ($($api:ident = $key:literal, $min:literal..=$max:literal, $listeners:ident, $file:ident::$request:ident;)*) => {
        impl ApiKey {
            /// The first version with compact lengths and tagged fields.
            pub fn flexible_from(self) -> Option<i16> {
                match self {
                    $(ApiKey::$api => messages::$file::$request::FLEXIBLE_FROM,)*
                }
            }

            /// Lets a visitor see the messages of this API.
            pub fn accept<V: Visitor>(self, visitor: V) -> V::Output {
                match self {
                    $(ApiKey::$api => visitor.visit::<messages::$file::$request>(),)*
                }
            }
        }
    };
}

with_apis!(api_messages);

impl ApiKey {
    /// Whether a version has compact lengths and tagged fields.
    pub fn is_flexible(self, version: i16) -> bool {
        self.flexible_from().is_some_and(|from| version >= from)
    }
}

#[cfg(test)]
mod tests {
    use super::{ApiKey, Visitor};
    use crate::message::{Message, Request};

    struct Messages;

    impl Visitor for Messages {
        /// API, name of the request, versions of request and response.
        type Output = (ApiKey, &'static str, [(i16, i16); 2], [Option<i16>; 2]);

        fn visit<R: Request>(self) -> Self::Output {
            let versions = [
                (R::MIN_VERSION, R::MAX_VERSION),
                (R::Response::MIN_VERSION, R::Response::MAX_VERSION),
            ];
            (
                R::API_KEY,
                R::NAME,
                versions,
                [R::FLEXIBLE_FROM, R::Response::FLEXIBLE_FROM],
            )
        }
    }

    #[test]
    fn the_table_agrees_with_the_messages() {
        assert_eq!(ApiKey::ALL.len(), 91);
        for &api in ApiKey::ALL {
            let (key, name, [request, response], [flexible, flexible_response]) = api.accept(Messages);
            assert_eq!(ApiKey::from_key(api.key()), Some(api));
            assert_eq!(key, api);
            assert_eq!(name, format!("{}Request", api.name()));
            assert_eq!(request, response, "{name}");
            assert_eq!(flexible, flexible_response, "{name}");
            let (min, max) = api.versions();
            let unstable = i16::from(api == ApiKey::InitProducerId);
            assert_eq!((min, max + unstable), request, "{name}");
        }
    }

    #[test]
    fn removed_and_future_keys_are_unknown() {
        for key in [-1, 4, 5, 6, 7, 95, i16::MAX] {
            assert_eq!(ApiKey::from_key(key), None);
        }
    }
}
