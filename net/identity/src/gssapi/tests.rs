//! The server against tickets that the test seals itself, as no KDC would.

use security::{Refusal, ServerStep};

use super::cipher::{KINDS, Key};
use super::messages::{Authenticator, MUTUAL_REQUIRED, Principal, Ticket, flag, seal, tag, typed, usage};
use super::token::{self, Context, NO_LAYER, Sender};
use super::{Server, der};
use crate::system::now_ms;

struct Service {
    server: Server,
    key: Key,
    _folder: tempfile::TempDir,
}

fn service() -> Service {
    service_with("*", "")
}

fn service_with(principal: &str, krb5_conf: &str) -> Service {
    let (folder, key) = (tempfile::tempdir().unwrap(), Key::random(&KINDS[0]));
    let entry = [
        b"\0\x02\0\x01R\0\x05kafka\0\x01h\0\0\0\x01\0\0\0\0\x01\0\x12\0\x20",
        &key.bytes[..],
    ]
    .concat();
    let (keytab, conf) = (folder.path().join("keytab"), folder.path().join("conf"));
    std::fs::write(
        &keytab,
        [&[5, 2, 0, 0, 0, entry.len() as u8], &entry[..]].concat(),
    )
    .unwrap();
    std::fs::write(&conf, krb5_conf).unwrap();
    let server = Server::read(
        &|key| (key == "java.security.krb5.conf").then(|| conf.display().to_string()),
        &|option| match option {
            "keyTab" => Some(keytab.display().to_string()),
            "principal" => Some(principal.to_owned()),
            _ => None,
        },
    );
    Service {
        server: server.unwrap(),
        key,
        _folder: folder,
    }
}

/// What a first message is made of.
struct Draft {
    service_key: Key,
    session_key: Key,
    server: Principal,
    client: Principal,
    flags: u32,
    path: &'static [u8],
    begins: i64,
    ends: i64,
    options: u32,
    authenticator: Authenticator,
}

impl Draft {
    fn new(service: &Service) -> Draft {
        let client = Principal::parse("alice@R", None).unwrap();
        let authenticator = Authenticator::new(&client, token::wishes(token::WISH_ORDER));
        Draft {
            service_key: service.key.clone(),
            session_key: Key::random(&KINDS[0]),
            server: Principal::service("kafka", "h", "R"),
            client,
            flags: 0,
            path: b"",
            begins: authenticator.seconds,
            ends: authenticator.seconds + 3600,
            options: 0,
            authenticator,
        }
    }

    fn message(&self) -> Vec<u8> {
        let part = [
            (0, der::flags(self.flags)),
            (1, typed(18, &self.session_key.bytes)),
            (2, der::text(&self.client.realm)),
            (3, self.client.name()),
            (4, typed(1, self.path)),
            (5, der::time(self.begins)),
            (7, der::time(self.ends)),
        ];
        let sealed = seal(
            &self.service_key,
            usage::TICKET,
            &der::message(tag::TICKET_PART, &part),
        );
        let members = [
            (0, der::integer(5)),
            (1, der::text(&self.server.realm)),
            (2, self.server.name()),
            (3, sealed),
        ];
        let ticket = Ticket {
            client: self.client.clone(),
            server: self.server.clone(),
            key: self.session_key.clone(),
            ends_ms: 0,
            bytes: der::message(tag::TICKET, &members),
        };
        token::frame(
            token::REQUEST,
            &self
                .authenticator
                .request(&ticket, self.options, usage::AUTHENTICATOR),
        )
    }

    fn context(&self) -> Context {
        Context {
            key: self.session_key.clone(),
            is_acceptors_key: false,
        }
    }

    fn choice(&self, payload: &[u8]) -> Vec<u8> {
        self.context()
            .wrap(Sender::Initiator, self.authenticator.sequence, payload)
    }
}

fn last_step(service: &Service, messages: &[&[u8]]) -> Result<ServerStep, Refusal> {
    let (mut exchange, (last, before)) = (service.server.exchange(), messages.split_last().unwrap());
    for message in before {
        exchange.step(message, now_ms()).unwrap();
    }
    exchange.step(last, now_ms())
}

#[test]
fn each_flaw_of_a_request_is_refused_for_its_own_reason() {
    type Spoil = fn(&mut Draft);
    let service = service();
    let flaws: [(Spoil, &str); 13] = [
        (
            |it| it.service_key = Key::random(&KINDS[0]),
            "this listener has no key",
        ),
        (
            |it| it.server.parts[0] = "http".to_owned(),
            "this listener has no key",
        ),
        (|it| it.server.realm = "S".to_owned(), "this listener has no key"),
        (
            |it| it.authenticator.client.parts[0] = "bob".to_owned(),
            "does not match the ticket's client",
        ),
        (|it| it.flags = flag(7), "invalid"),
        (|it| it.flags = flag(16), "anonymous"),
        (|it| it.path = b"S", "transited realm"),
        (|it| it.begins += 3000, "not valid yet"),
        (|it| it.ends -= 4000, "expired"),
        (|it| it.authenticator.seconds -= 400, "clock"),
        (|it| it.authenticator.seconds += 3000, "clock"),
        (|it| it.authenticator.checksum.0 = 16, "malformed"),
        (
            |it| (it.client.realm, it.authenticator.client.realm) = ("S".to_owned(), "S".to_owned()),
            "short name",
        ),
    ];
    for (spoil, reason) in flaws {
        let mut draft = Draft::new(&service);
        spoil(&mut draft);
        let refusal = last_step(&service, &[&draft.message()]).unwrap_err();
        assert!(refusal.reason.contains(reason), "{refusal}, not {reason}");
        assert!(!refusal.told.contains("alice"));
    }
}

#[test]
fn a_request_is_taken_once() {
    let service = service();
    let message = Draft::new(&service).message();
    last_step(&service, &[&message]).unwrap();
    assert!(
        last_step(&service, &[&message])
            .unwrap_err()
            .reason
            .contains("replay")
    );
}

#[test]
fn no_byte_of_a_request_can_be_changed_but_hints_and_options() {
    let service = service();
    let mut taken = 0;
    for at in 0..Draft::new(&service).message().len() {
        let mut draft = Draft::new(&service);
        // Numbers of one length keep every byte in its place.
        (draft.authenticator.micros, draft.authenticator.sequence) = (500_000, 1 << 29);
        let mut message = draft.message();
        let at = at.min(message.len() - 1);
        assert!(last_step(&service, &[&message[..at]]).is_err());
        message[at] ^= 1;
        taken += usize::from(last_step(&service, &[&message]).is_ok());
    }
    // Five bytes of options; tag, length and value of the type of the service's name.
    assert_eq!(taken, 8);
}

#[test]
fn only_the_owner_of_the_ticket_can_finish_and_only_as_itself() {
    let service = service();
    let finish = |last: &dyn Fn(&Draft) -> Vec<u8>| {
        let draft = Draft::new(&service);
        last_step(&service, &[&draft.message(), &last(&draft)])
    };
    let done = finish(&|it| it.choice(b"\x01\0\0\0admin"));
    assert!(matches!(done, Ok(ServerStep::Done(_, who)) if who.name == "alice"));
    // Byte 6 would rotate the 16 bytes by 256, which changes nothing.
    for at in (0..32).filter(|at| *at != 6) {
        let changed = |draft: &Draft| {
            let mut choice = draft.choice(&NO_LAYER);
            choice[at] ^= 1;
            choice
        };
        assert!(finish(&changed).is_err(), "{at}");
        assert!(finish(&|it| it.choice(&NO_LAYER)[..at].to_vec()).is_err(), "{at}");
    }
    assert!(finish(&|it| it.choice(&[4, 0, 0, 0])).is_err());
    assert!(finish(&|it| it.choice(&[])).is_err());
    assert!(
        finish(&|it| it
            .context()
            .wrap(Sender::Acceptor, it.authenticator.sequence, &NO_LAYER))
        .is_err()
    );
    assert!(finish(&|it| it.context().wrap(Sender::Initiator, 0, &NO_LAYER)).is_err());
}

#[test]
fn after_the_servers_proof_only_its_key_counts() {
    let service = service();
    let draft = Draft {
        options: MUTUAL_REQUIRED,
        ..Draft::new(&service)
    };
    assert!(last_step(&service, &[&draft.message(), &[], &draft.choice(&NO_LAYER)]).is_err());
}

#[test]
fn a_token_may_be_sealed_and_rotated() {
    let context = Context {
        key: Key::random(&KINDS[0]),
        is_acceptors_key: false,
    };
    let mut header = [5, 4, 2, 0xff, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9];
    let mut body = context
        .key
        .encrypt(usage::INITIATOR_WRAP, &[&b"text.."[..], &header].concat());
    body.rotate_right(28);
    header[7] = 28;
    let token = [&header[..], &body].concat();
    assert_eq!(
        context.unwrap(Sender::Initiator, &token),
        Some((9, b"text".to_vec()))
    );
}

#[test]
fn the_case_of_the_service_principal_may_differ_from_the_keytab() {
    let service = service_with("kafka/H@R", "");
    let draft = Draft {
        server: Principal::service("KAFKA", "h", "R"),
        ..Draft::new(&service)
    };
    let done = last_step(&service, &[&draft.message(), &draft.choice(&NO_LAYER)]);
    assert!(matches!(done, Ok(ServerStep::Done(_, who)) if who.name == "alice"));
}

#[test]
fn the_server_checks_a_path_that_the_kdc_has_not() {
    let service = service_with("*", "[libdefaults]\ndefault_realm = A.B.R");
    for (path, flags, is_accepted) in [(b"B.R", 0, true), (b"C.R", 0, false), (b"C.R", flag(12), true)] {
        let mut draft = Draft {
            path,
            flags,
            ..Draft::new(&service)
        };
        draft.client.realm = "A.B.R".to_owned();
        draft.authenticator.client = draft.client.clone();
        assert_eq!(
            last_step(&service, &[&draft.message()]).is_ok(),
            is_accepted,
            "{path:?}"
        );
    }
}
