//! The grammar of SCRAM's messages (RFC 5802, section 7). `None` is whatever does not follow it.

use std::str::Split;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The client's first message.
pub(super) struct ClientFirst<'a> {
    /// Up to the second comma, which the final message repeats.
    pub(super) header: &'a str,
    /// The rest, which is signed.
    pub(super) bare: &'a str,
    pub(super) acts_as: Option<String>,
    pub(super) name: String,
    pub(super) nonce: &'a str,
    pub(super) by_token: bool,
}

impl ClientFirst<'_> {
    pub(super) fn read(message: &[u8]) -> Option<ClientFirst<'_>> {
        let text = text_of(message)?;
        let (binding, rest) = text.split_once(',')?;
        let (acts_as, bare) = rest.split_once(',')?;
        // `y` could bind the channel and sees that this side does not; `p=` insists on it.
        if !matches!(binding, "n" | "y") {
            return None;
        }
        let mut fields = bare.split(',');
        Some(ClientFirst {
            header: text.strip_suffix(bare)?,
            bare,
            acts_as: match acts_as {
                "" => None,
                field => Some(unescaped(field.strip_prefix("a=")?)?),
            },
            name: unescaped(field(&mut fields, "n=")?)?,
            nonce: nonce(&mut fields)?,
            by_token: extensions(fields)?
                .iter()
                .any(|(name, value)| *name == "tokenauth" && value.eq_ignore_ascii_case("true")),
        })
    }
}

/// The server's first message.
pub(super) struct ServerFirst<'a> {
    pub(super) text: &'a str,
    pub(super) nonce: &'a str,
    pub(super) salt: Vec<u8>,
    pub(super) iterations: u32,
}

impl ServerFirst<'_> {
    pub(super) fn read(message: &[u8]) -> Option<ServerFirst<'_>> {
        let text = text_of(message)?;
        let mut fields = text.split(',');
        let first = ServerFirst {
            text,
            nonce: nonce(&mut fields)?,
            salt: bytes(&mut fields, "s=")?,
            iterations: field(&mut fields, "i=")?.parse().ok()?,
        };
        extensions(fields).map(|_| first)
    }
}

/// The client's final message.
pub(super) struct ClientFinal<'a> {
    /// All but the proof.
    pub(super) signed: &'a str,
    pub(super) header: Vec<u8>,
    pub(super) nonce: &'a str,
    pub(super) proof: Vec<u8>,
}

impl ClientFinal<'_> {
    pub(super) fn read(message: &[u8]) -> Option<ClientFinal<'_>> {
        let (signed, proof) = text_of(message)?.rsplit_once(",p=")?;
        let mut fields = signed.split(',');
        let last = ClientFinal {
            signed,
            header: bytes(&mut fields, "c=")?,
            nonce: nonce(&mut fields)?,
            proof: STANDARD.decode(proof).ok()?,
        };
        extensions(fields).map(|_| last)
    }
}

/// The signature in the server's final message.
pub(super) fn server_signature(message: &[u8]) -> Option<Vec<u8>> {
    let mut fields = text_of(message)?.split(',');
    let signature = bytes(&mut fields, "v=")?;
    extensions(fields).map(|_| signature)
}

/// A name as it stands in a message.
pub(super) fn escaped(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

fn unescaped(text: &str) -> Option<String> {
    let mut pieces = text.split('=');
    let mut name = pieces.next()?.to_owned();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    (!name.is_empty()).then_some(name)
}

fn text_of(message: &[u8]) -> Option<&str> {
    str::from_utf8(message).ok().filter(|text| !text.contains('\0'))
}

fn field<'a>(fields: &mut Split<'a, char>, name: &str) -> Option<&'a str> {
    fields.next()?.strip_prefix(name)
}

fn bytes(fields: &mut Split<'_, char>, name: &str) -> Option<Vec<u8>> {
    STANDARD.decode(field(fields, name)?).ok()
}

fn nonce<'a>(fields: &mut Split<'a, char>) -> Option<&'a str> {
    field(fields, "r=").filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
}

/// What follows the fields that a message must have. `m` would be one that has to be understood, and there is none.
fn extensions(fields: Split<'_, char>) -> Option<Vec<(&str, &str)>> {
    let is_name =
        |name: &str| !matches!(name, "" | "m") && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    fields
        .map(|field| {
            field
                .split_once('=')
                .filter(|(name, value)| is_name(name) && !value.is_empty())
        })
        .collect()
}
