//! The parts of Kerberos's messages that client and server share (RFC 4120, section 5).

use std::fmt;

use super::cipher::Key;
use super::der::{self, Fields};
use crate::system::{now_micros, random};

pub(super) const VERSION: i64 = 5;

/// The numbers of messages, which are also their tags.
pub(super) mod tag {
    pub(crate) const TICKET: u8 = 1;
    pub(crate) const AUTHENTICATOR: u8 = 2;
    pub(crate) const TICKET_PART: u8 = 3;
    pub(crate) const AS_REQUEST: u8 = 10;
    pub(crate) const TGS_REQUEST: u8 = 12;
    pub(crate) const AP_REQUEST: u8 = 14;
    pub(crate) const AP_REPLY: u8 = 15;
    pub(crate) const AS_REPLY_PART: u8 = 25;
    pub(crate) const TGS_REPLY_PART: u8 = 26;
    pub(crate) const AP_REPLY_PART: u8 = 27;
    pub(crate) const ERROR: u8 = 30;
}

/// What a key is used for: nothing that was made for one place counts in another.
pub(super) mod usage {
    pub(crate) const TIMESTAMP: u32 = 1;
    pub(crate) const TICKET: u32 = 2;
    pub(crate) const AS_REPLY: u32 = 3;
    pub(crate) const TGS_BODY: u32 = 6;
    pub(crate) const TGS_AUTHENTICATOR: u32 = 7;
    pub(crate) const TGS_REPLY: u32 = 8;
    pub(crate) const AUTHENTICATOR: u32 = 11;
    pub(crate) const AP_REPLY: u32 = 12;
    pub(crate) const ACCEPTOR_WRAP: u32 = 22;
    pub(crate) const INITIATOR_WRAP: u32 = 24;
}

/// The option of a request by which a client wants the server to prove itself.
pub(super) const MUTUAL_REQUIRED: u32 = flag(2);

pub(super) const fn flag(number: u32) -> u32 {
    1 << (31 - number)
}

/// A nonce or a first sequence number, small enough for those who take it as signed.
pub(super) fn random_number() -> u32 {
    (u32::from_be_bytes(random()) >> 2).max(1)
}

/// `kafka/host@REALM`. The type of a name is a hint, and no part of who it is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Principal {
    pub(super) parts: Vec<String>,
    pub(super) realm: String,
}

impl Principal {
    pub(super) fn parse(text: &str, default_realm: Option<&str>) -> Result<Principal, String> {
        let (name, realm) = text
            .rsplit_once('@')
            .map_or((text, default_realm), |it| (it.0, Some(it.1)));
        let realm =
            realm.ok_or_else(|| format!("`{text}` has no @REALM, and krb5.conf has no default_realm"))?;
        Ok(Principal {
            parts: name.split('/').map(str::to_owned).collect(),
            realm: realm.to_owned(),
        })
    }

    pub(super) fn service(service: &str, instance: &str, realm: &str) -> Principal {
        Principal {
            parts: vec![service.to_owned(), instance.to_owned()],
            realm: realm.to_owned(),
        }
    }

    /// Whether both are the same but for case, which Active Directory ignores, and Java too when it looks for keys.
    pub(super) fn matches(&self, other: &Principal) -> bool {
        let folded = |it: &Principal| {
            it.parts
                .iter()
                .chain([&it.realm])
                .map(|part| part.to_lowercase())
                .collect::<Vec<_>>()
        };
        self.parts.len() == other.parts.len() && folded(self) == folded(other)
    }

    /// In every message the name follows its realm.
    pub(super) fn read(fields: &Fields<'_>, realm_at: usize) -> Option<Principal> {
        let parts = der::items(fields.fields(realm_at + 1)?.raw(1)?)?;
        Some(Principal {
            parts: parts.into_iter().map(der::text_of).collect::<Option<_>>()?,
            realm: fields.text(realm_at)?,
        })
    }

    pub(super) fn name(&self) -> Vec<u8> {
        let is_of_kdc = self.parts.first().is_some_and(|it| it == "krbtgt");
        let parts = der::list(self.parts.iter().map(|it| der::text(it)));
        der::fields(&[(0, der::integer(if is_of_kdc { 2 } else { 1 })), (1, parts)])
    }
}

/// Fit for a log, whoever wrote it.
impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = format!("{}@{}", self.parts.join("/"), self.realm);
        whole
            .chars()
            .take(256)
            .try_for_each(|it| write!(f, "{}", it.escape_debug()))
    }
}

pub(super) fn read_key(fields: &Fields<'_>, number: usize) -> Option<Key> {
    let key = fields.fields(number)?;
    Key::new(key.integer(0)?, key.octets(1)?)
}

/// A key, a checksum: bytes and their type.
pub(super) fn typed(number: i64, bytes: &[u8]) -> Vec<u8> {
    der::fields(&[(0, der::integer(number)), (1, der::octets(bytes))])
}

/// `EncryptedData`.
pub(super) fn seal(key: &Key, usage: u32, plain: &[u8]) -> Vec<u8> {
    der::fields(&[
        (0, der::integer(key.kind.number)),
        (2, der::octets(&key.encrypt(usage, plain))),
    ])
}

pub(super) fn unseal(key: &Key, usage: u32, sealed: &Fields<'_>) -> Option<Vec<u8>> {
    key.decrypt(
        usage,
        sealed
            .octets(2)
            .filter(|_| sealed.integer(0) == Some(key.kind.number))?,
    )
}

/// A ticket, and what its owner knows beside it.
#[derive(Clone)]
pub(super) struct Ticket {
    pub(super) client: Principal,
    pub(super) server: Principal,
    pub(super) key: Key,
    pub(super) ends_ms: i64,
    pub(super) bytes: Vec<u8>,
}

/// What shows that the sender of a ticket has its key, now.
pub(super) struct Authenticator {
    pub(super) client: Principal,
    pub(super) checksum: (i64, Vec<u8>),
    pub(super) seconds: i64,
    pub(super) micros: i64,
    pub(super) subkey: Option<Key>,
    pub(super) sequence: u32,
}

impl Authenticator {
    pub(super) fn new(client: &Principal, checksum: (i64, Vec<u8>)) -> Authenticator {
        let now = now_micros();
        Authenticator {
            client: client.clone(),
            checksum,
            seconds: now / 1_000_000,
            micros: now % 1_000_000,
            subkey: None,
            sequence: random_number(),
        }
    }

    pub(super) fn read(bytes: &[u8]) -> Option<Authenticator> {
        let fields =
            Fields::of_message(tag::AUTHENTICATOR, bytes).filter(|it| it.integer(0) == Some(VERSION))?;
        let checksum = fields.fields(3)?;
        Some(Authenticator {
            client: Principal::read(&fields, 1)?,
            checksum: (checksum.integer(0)?, checksum.octets(1)?.to_vec()),
            micros: fields.integer(4).filter(|it| (0..1_000_000).contains(it))?,
            seconds: fields.time(5)?,
            subkey: fields.optional(6, read_key)?,
            // Some write it as a signed number.
            sequence: fields.optional(7, Fields::integer)?.unwrap_or(0) as u32,
        })
    }

    /// `AP-REQ`: this together with the ticket.
    pub(super) fn request(&self, ticket: &Ticket, options: u32, usage: u32) -> Vec<u8> {
        let subkey = self.subkey.as_ref().map(|it| typed(it.kind.number, &it.bytes));
        let members = [
            (0, der::integer(VERSION)),
            (1, der::text(&self.client.realm)),
            (2, self.client.name()),
            (3, typed(self.checksum.0, &self.checksum.1)),
            (4, der::integer(self.micros)),
            (5, der::time(self.seconds)),
            (6, subkey.unwrap_or_default()),
            (7, der::integer(self.sequence.into())),
        ];
        let members = [
            (0, der::integer(VERSION)),
            (1, der::integer(tag::AP_REQUEST.into())),
            (2, der::flags(options)),
            (3, ticket.bytes.clone()),
            (
                4,
                seal(&ticket.key, usage, &der::message(tag::AUTHENTICATOR, &members)),
            ),
        ];
        der::message(tag::AP_REQUEST, &members)
    }
}

/// A message in the clear, if it is of this version and says inside what its tag says.
pub(super) fn open(tag: u8, bytes: &[u8]) -> Option<Fields<'_>> {
    Fields::of_message(tag, bytes)
        .filter(|it| it.integer(0) == Some(VERSION) && it.integer(1) == Some(tag.into()))
}
