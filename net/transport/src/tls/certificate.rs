//! What a certificate says: whose it is, for which names, until when. Whether that is to be believed is not judged here.

use std::net::IpAddr;

use security::der::{BITS, BOOLEAN, Der, Element, INTEGER, OCTETS, SEQUENCE, SET, TAGGED};

/// `digitalSignature` and `keyCertSign` in the first byte of a key's usages (RFC 5280, 4.2.1.3).
const SIGNS: u8 = 0x80;
const CERTIFIES: u8 = 0x04;

/// A certificate of X.509, of any version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certificate {
    /// Whose it is: by RFC 2253, as Java's `X500Principal` writes it.
    pub subject: String,
    /// Its subject alternative names.
    pub other_names: Vec<OtherName>,
    /// From when it is valid, in seconds since 1970.
    pub not_before: i64,
    /// Until when.
    pub not_after: i64,
    /// The most specific common name.
    pub(super) common_name: Option<String>,
    pub(super) serial: Vec<u8>,
    pub(super) subject_der: Vec<u8>,
    pub(super) issuer_der: Vec<u8>,
    pub(super) public_key_der: Vec<u8>,
    pub(super) is_version_1: bool,
    /// Whether it may vouch for others.
    pub(super) is_authority: bool,
    pub(super) constrains_names: bool,
    /// Whether its usages forbid its key to sign, as it must in a handshake.
    pub(super) must_not_sign: bool,
}

/// A subject alternative name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OtherName {
    /// Of a host, in lower case.
    Host(String),
    /// An address.
    Address(IpAddr),
    /// Of another kind, in DER.
    Unknown(Vec<u8>),
}

impl Certificate {
    /// Reads DER; `None` for what is no certificate.
    pub fn parse(der: &[u8]) -> Option<Certificate> {
        let mut fields = Der(der).enter(SEQUENCE)?.enter(SEQUENCE)?;
        let is_version_1 = fields.take(TAGGED).is_none();
        let serial = fields.take(INTEGER)?.to_vec();
        fields.take(SEQUENCE)?;
        let issuer = fields.element(SEQUENCE)?;
        let mut validity = fields.enter(SEQUENCE)?;
        let subject = fields.element(SEQUENCE)?;
        let (name, common_name) = name(Der(subject.content))?;
        let mut certificate = Certificate {
            subject: name,
            common_name,
            serial,
            not_before: validity.time()?,
            not_after: validity.time()?,
            subject_der: subject.whole.to_vec(),
            issuer_der: issuer.whole.to_vec(),
            public_key_der: fields.element(SEQUENCE)?.whole.to_vec(),
            is_version_1,
            // Version 1 has no way to say it.
            is_authority: is_version_1 && issuer.whole == subject.whole,
            ..Certificate::default()
        };
        while !fields.is_empty() {
            let field = fields.any().filter(|_| !is_version_1)?;
            if field.tag == TAGGED + 3 {
                certificate.read_extensions(Der(field.content).enter(SEQUENCE)?)?;
            }
        }
        Some(certificate)
    }

    fn read_extensions(&mut self, mut all: Der<'_>) -> Option<()> {
        let mut usages = u8::MAX;
        while !all.is_empty() {
            let mut extension = all.enter(SEQUENCE)?;
            let id = extension.oid()?;
            extension.take(BOOLEAN);
            let mut value = extension.enter(OCTETS)?;
            match id.as_str() {
                // Behind the number of unused bits.
                "2.5.29.15" => usages = value.take(BITS)?.get(1).copied().unwrap_or(0),
                "2.5.29.17" => {
                    let mut names = value.enter(SEQUENCE)?;
                    while !names.is_empty() {
                        self.other_names.push(other_name(names.any()?));
                    }
                }
                "2.5.29.19" => self.is_authority = value.enter(SEQUENCE)?.take(BOOLEAN) == Some(&[0xff]),
                "2.5.29.30" => self.constrains_names = true,
                _ => {}
            }
        }
        self.is_authority &= usages & CERTIFIES != 0;
        self.must_not_sign = usages & SIGNS == 0;
        Some(())
    }
}

fn other_name(name: Element<'_>) -> OtherName {
    let v4 = <[u8; 4]>::try_from(name.content).map(IpAddr::from);
    let address = v4.or_else(|_| <[u8; 16]>::try_from(name.content).map(IpAddr::from));
    match (name.tag, address) {
        (0x82, _) => OtherName::Host(String::from_utf8_lossy(name.content).to_ascii_lowercase()),
        (0x87, Ok(address)) => OtherName::Address(address),
        _ => OtherName::Unknown(name.whole.to_vec()),
    }
}

/// A distinguished name, and its last common name.
fn name(mut parts: Der<'_>) -> Option<(String, Option<String>)> {
    let (mut written, mut common_name) = (Vec::new(), None);
    while !parts.is_empty() {
        let (mut part, mut values) = (parts.enter(SET)?, Vec::new());
        while !part.is_empty() {
            let mut pair = part.enter(SEQUENCE)?;
            let (id, value) = (pair.oid()?, pair.any()?);
            values.push(match (keyword(&id), text(value)) {
                (Some(keyword), Some(text)) => {
                    let pair = format!("{keyword}={}", escaped(&text));
                    if keyword == "CN" {
                        common_name = Some(text);
                    }
                    pair
                }
                (keyword, _) => {
                    let digits: Vec<String> = value.whole.iter().map(|byte| format!("{byte:02x}")).collect();
                    format!("{}=#{}", keyword.unwrap_or(&id), digits.concat())
                }
            });
        }
        written.push(values.join("+"));
    }
    written.reverse();
    Some((written.join(","), common_name))
}

fn keyword(id: &str) -> Option<&'static str> {
    Some(match id {
        "2.5.4.3" => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        _ => return None,
    })
}

/// What is not sound in its encoding is no text: two names must never come to one principal.
fn text(value: Element<'_>) -> Option<String> {
    match value.tag {
        // UTF8String, PrintableString, IA5String, GeneralString.
        0x0c | 0x13 | 0x16 | 0x1b => String::from_utf8(value.content.to_vec()).ok(),
        // T61String.
        0x14 => Some(value.content.iter().copied().map(char::from).collect()),
        // BMPString.
        0x1e => {
            let (pairs, []) = value.content.as_chunks() else {
                return None;
            };
            String::from_utf16(&pairs.iter().copied().map(u16::from_be_bytes).collect::<Vec<_>>()).ok()
        }
        _ => None,
    }
}

fn escaped(text: &str) -> String {
    const BLANK: [char; 2] = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(BLANK).len()..text.trim_end_matches(BLANK).len();
    let mut escaped = String::new();
    for (at, letter) in text.char_indices() {
        match letter {
            '\0' => escaped += "\\00",
            _ if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) => escaped.extend(['\\', letter]),
            _ => escaped.push(letter),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_both_forms_are_read() {
        let read = |der: &[u8]| Der(der).time();
        assert_eq!(read(b"\x17\x0d700101000000Z"), Some(0));
        assert_eq!(read(b"\x17\x0d240229120000Z"), Some(1_709_208_000));
        assert_eq!(read(b"\x18\x0f21000301000001Z"), Some(4_107_542_401));
        assert_eq!(read(b"\x17\x0d241301000000Z"), None);
    }

    #[test]
    fn no_value_can_pass_for_further_parts_of_a_name() {
        assert_eq!(escaped(" a,CN=admin\0 b "), r"\ a\,CN\=admin\00 b\ ");
    }
}
