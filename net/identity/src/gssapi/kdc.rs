//! Asking a KDC for tickets, over TCP (RFC 4120, sections 3.1, 3.3 and 7.2.2).

use std::io::{self, Read, Write};
use std::time::Duration;

use super::cipher::{KINDS, Key};
use super::der::{self, Fields};
use super::messages::{
    Authenticator, Principal, Ticket, VERSION, open, random_number, read_key, seal, tag, unseal, usage,
};
use super::realms::Realms;
use crate::LoginError;
use crate::system::{BYTES_MAX, Call, now_micros, now_ms};

const TO_CONNECT: Duration = Duration::from_secs(3);
const TO_TALK: Duration = Duration::from_secs(10);
/// How long a ticket is asked to last; the KDC gives less where it wants to.
const LIFE_SECONDS: i64 = 86_400;

/// Types of the data that go before a request.
const TICKET_DATA: i64 = 1;
const TIMESTAMP_DATA: i64 = 2;
const KEY_HINTS_DATA: i64 = 19;

const PROOF_REQUIRED: i64 = 25;
const UNAVAILABLE: i64 = 29;

/// A ticket for the KDC itself, by the client's own keys, the newest first.
pub(super) fn first_ticket(realms: &Realms, client: &Principal, keys: &[Key]) -> Result<Ticket, LoginError> {
    let server = Principal::service("krbtgt", &client.realm, &client.realm);
    let request = Request {
        tag: tag::AS_REQUEST,
        client,
        server: &server,
        nonce: random_number(),
    };
    // The KDC answers in the first type that the client has a key of; the session's key may need another.
    let mut kinds = KINDS.each_ref().map(|it| it.number);
    kinds.sort_by_key(|kind| keys.iter().all(|it| it.kind.number != *kind));
    let body = request.body(kinds.into_iter());
    let mut answer = request.send(realms, None, &body)?;
    if let Some(key) = key_for_proof(&answer, keys) {
        let now = now_micros();
        let time = der::fields(&[
            (0, der::time(now / 1_000_000)),
            (1, der::integer(now % 1_000_000)),
        ]);
        answer = request.send(
            realms,
            Some((TIMESTAMP_DATA, seal(key, usage::TIMESTAMP, &time))),
            &body,
        )?;
    }
    request.ticket_in(&answer, keys, usage::AS_REPLY)
}

/// A ticket for `server`, by one for the KDC of its realm.
pub(super) fn next_ticket(
    realms: &Realms,
    granting: &Ticket,
    server: &Principal,
) -> Result<Ticket, LoginError> {
    let request = Request {
        tag: tag::TGS_REQUEST,
        client: &granting.client,
        server,
        nonce: random_number(),
    };
    let (body, key) = (request.body(KINDS.iter().map(|it| it.number)), &granting.key);
    let checksum = (key.kind.checksum_number, key.checksum(usage::TGS_BODY, &body));
    let proof = Authenticator::new(&granting.client, checksum).request(granting, 0, usage::TGS_AUTHENTICATOR);
    let answer = request.send(realms, Some((TICKET_DATA, proof)), &body)?;
    request.ticket_in(&answer, std::slice::from_ref(key), usage::TGS_REPLY)
}

/// Where the answer asks for pre-authentication: the key that it hints at, else the newest.
fn key_for_proof<'a>(answer: &[u8], keys: &'a [Key]) -> Option<&'a Key> {
    let error = open(tag::ERROR, answer).filter(|it| it.integer(6) == Some(PROOF_REQUIRED))?;
    let hinted = || {
        let mut methods = der::items(error.octets(12)?)?.into_iter().filter_map(Fields::of);
        let hints = methods
            .find(|it| it.integer(1) == Some(KEY_HINTS_DATA))?
            .octets(2)?;
        let mut kinds = der::items(hints)?
            .into_iter()
            .filter_map(|it| Fields::of(it)?.integer(0));
        kinds.find_map(|kind| keys.iter().find(|it| it.kind.number == kind))
    };
    hinted().or(keys.first())
}

struct Request<'a> {
    tag: u8,
    client: &'a Principal,
    server: &'a Principal,
    nonce: u32,
}

impl Request<'_> {
    fn body(&self, kinds: impl Iterator<Item = i64>) -> Vec<u8> {
        let client = (self.tag == tag::AS_REQUEST).then(|| self.client.name());
        der::fields(&[
            (0, der::flags(0)),
            (1, client.unwrap_or_default()),
            (2, der::text(&self.server.realm)),
            (3, self.server.name()),
            (5, der::time(now_ms() / 1000 + LIFE_SECONDS)),
            (7, der::integer(self.nonce.into())),
            (8, der::list(kinds.map(der::integer))),
        ])
    }

    /// The answer of the first KDC of the realm that is able to give one.
    fn send(
        &self,
        realms: &Realms,
        data: Option<(i64, Vec<u8>)>,
        body: &[u8],
    ) -> Result<Vec<u8>, LoginError> {
        let data =
            data.map(|(kind, bytes)| der::fields(&[(1, der::integer(kind)), (2, der::octets(&bytes))]));
        let members = [
            (1, der::integer(VERSION)),
            (2, der::integer(self.tag.into())),
            (
                3,
                data.map(|it| der::list(std::iter::once(it))).unwrap_or_default(),
            ),
            (4, body.to_vec()),
        ];
        let (message, realm) = (der::message(self.tag, &members), &self.server.realm);
        let mut error = LoginError::Refused(format!(
            "krb5.conf lists no kdc for {realm} under [realms], and DNS SRV lookup is not supported; add \
             `kdc = HOST` to /etc/krb5.conf, or to the file given by KRB5_CONFIG or \
             -Djava.security.krb5.conf"
        ));
        for kdc in realms.kdcs(realm) {
            match call(&kdc, &message) {
                Ok(answer) => return Ok(answer),
                Err(why) => {
                    error =
                        LoginError::Unreachable(format!("no response from KDC {kdc} of realm {realm}: {why}"))
                }
            }
        }
        Err(error)
    }

    fn ticket_in(&self, answer: &[u8], keys: &[Key], usage: u32) -> Result<Ticket, LoginError> {
        let Request { client, server, .. } = self;
        let refused =
            |why: &str| LoginError::Refused(format!("{client} cannot obtain a ticket for {server}: {why}"));
        if let Some(code) = error_code(answer) {
            return Err(refused(&format!("{} (Kerberos error {code})", meaning(code))));
        }
        let reply = open(self.tag + 1, answer).ok_or_else(|| refused("malformed KDC response"))?;
        let plain = reply
            .fields(6)
            .and_then(|sealed| keys.iter().find_map(|key| unseal(key, usage, &sealed)));
        let plain = plain.ok_or_else(|| {
            refused("the client's key does not match the KDC's; the keytab may be out of date")
        })?;
        self.granted(&reply, &plain).ok_or_else(|| {
            refused(
                "the KDC response is a referral or does not match the request; check [domain_realm] in \
                 krb5.conf",
            )
        })
    }

    fn granted(&self, reply: &Fields<'_>, plain: &[u8]) -> Option<Ticket> {
        // MIT gives both the same tag.
        let part = [tag::AS_REPLY_PART, tag::TGS_REPLY_PART]
            .into_iter()
            .find_map(|it| Fields::of_message(it, plain))?;
        let ticket = Ticket {
            client: Principal::read(reply, 3)?,
            server: Principal::read(&part, 9)?,
            key: read_key(&part, 0)?,
            ends_ms: part.time(7)? * 1000,
            bytes: reply.raw(5)?.to_vec(),
        };
        let is_ours = part.integer(2)? == i64::from(self.nonce) && ticket.client == *self.client;
        (is_ours && ticket.server == *self.server).then_some(ticket)
    }
}

fn error_code(answer: &[u8]) -> Option<i64> {
    open(tag::ERROR, answer)?.integer(6)
}

fn meaning(code: i64) -> &'static str {
    match code {
        6 => "client not found in the Kerberos database",
        7 => {
            "server not found in the Kerberos database; connect with the broker's canonical host name, \
             not an alias"
        }
        14 => "the KDC has no AES key for the client or the service",
        18 => "the client is locked out",
        23 => "the client's key has expired",
        24 | 31 => "the client's key does not match the KDC's; the keytab may be out of date",
        32 => "the ticket has expired",
        37 => "clock skew between this host and the KDC is too great",
        68 => {
            "the principal is in another realm, and referrals are not supported; check [domain_realm] \
             in krb5.conf"
        }
        _ => "the KDC rejected the request",
    }
}

fn call(kdc: &str, message: &[u8]) -> io::Result<Vec<u8>> {
    if kdc.contains("://") {
        return Err(io::Error::other(
            "KDC proxies are not supported; specify the KDC as HOST[:PORT]",
        ));
    }
    let mut call = Call::open(kdc, TO_CONNECT, TO_TALK)?;
    call.write_all(&[&(message.len() as u32).to_be_bytes(), message].concat())?;
    let mut length = [0; 4];
    call.read_exact(&mut length)?;
    let (length, mut answer) = (u32::from_be_bytes(length) as usize, Vec::new());
    call.take(length.min(BYTES_MAX) as u64).read_to_end(&mut answer)?;
    if answer.len() != length {
        return Err(io::Error::other("the response is truncated or larger than 1 MiB"));
    }
    if error_code(&answer) == Some(UNAVAILABLE) {
        return Err(io::Error::other(
            "the KDC reports that the service is unavailable",
        ));
    }
    Ok(answer)
}
