//! GSSAPI: a client's first message, what is sealed in it, and the files of Kerberos; the first byte says which.
//!
//! No fuzzer finds a checksum, so the files that seal are compiled in, and the server is shown what a mad KDC would vouch for.

#![no_main]
#![expect(dead_code, reason = "whole files are compiled in for a part of each")]

#[path = "../../net/identity/src/gssapi/cipher.rs"]
mod cipher;
#[path = "../../net/identity/src/gssapi/der.rs"]
mod der;
#[path = "../../net/identity/src/gssapi/files.rs"]
mod files;
#[path = "../memory_file.rs"]
mod memory_file;
#[path = "../../net/identity/src/gssapi/messages.rs"]
mod messages;
#[path = "../../net/identity/src/system.rs"]
mod system;
#[path = "../../net/identity/src/gssapi/token.rs"]
mod token;

use std::path::Path;
use std::sync::LazyLock;

use cipher::Key;
use identity::gssapi::Server;
use libfuzzer_sys::fuzz_target;
use memory_file::MemoryFile;
use messages::{Principal, VERSION, seal, tag, usage};
use security::ServerStep;

/// When the tickets of the seeds begin.
const NOW_MS: i64 = 1_767_225_600_000;

/// That of the service, and in the seeds that of the session too.
static KEY: LazyLock<Key> = LazyLock::new(|| Key::new(17, &[7; 16]).expect("it is AES-128"));
/// A keytab for kafka/h@R, and an empty krb5.conf.
static FILES: LazyLock<[MemoryFile; 2]> = LazyLock::new(|| {
    let keytab = include_bytes!("../seeds/tickets/keytab");
    [MemoryFile::with(&keytab[1..]), MemoryFile::with(b"")]
});
static SERVER: LazyLock<Server> = LazyLock::new(|| {
    let server = Server::read(
        &|key| (key == "java.security.krb5.conf").then(|| FILES[1].path()),
        &|option| (option == "keyTab").then(|| FILES[0].path()),
    );
    server.expect("the keytab is sound")
});

fuzz_target!(|data: &[u8]| {
    match data {
        [b'M', message @ ..] => assert!(SERVER.exchange().step(message, NOW_MS).is_err()),
        [b'S', length, rest @ ..] => {
            let (ticket, authenticator) = rest.split_at(rest.len().min(usize::from(*length)));
            let mut exchange = SERVER.exchange();
            // The client's last message has a checksum too.
            for message in [&sealed(ticket, authenticator)[..], &[], authenticator] {
                assert!(!matches!(exchange.step(message, NOW_MS), Ok(ServerStep::Done(..))));
            }
        }
        [b'W', message @ ..] => {
            let context = token::Context { key: KEY.clone(), is_acceptors_key: false };
            assert!(context.unwrap(token::Sender::Initiator, message).is_none());
        }
        [b'K', bytes @ ..] => drop(files::keytab(Path::new(&MemoryFile::with(bytes).path()))),
        [b'C', bytes @ ..] => drop(files::cache(Path::new(&MemoryFile::with(bytes).path()))),
        _ => {}
    }
});

/// A sound request around two contents.
fn sealed(ticket: &[u8], authenticator: &[u8]) -> Vec<u8> {
    let ticket = [
        (0, der::integer(VERSION)),
        (1, der::text("R")),
        (2, Principal::service("kafka", "h", "R").name()),
        (3, seal(&KEY, usage::TICKET, ticket)),
    ];
    let request = [
        (0, der::integer(VERSION)),
        (1, der::integer(tag::AP_REQUEST.into())),
        (2, der::flags(0)),
        (3, der::message(tag::TICKET, &ticket)),
        (4, seal(&KEY, usage::AUTHENTICATOR, authenticator)),
    ];
    token::frame(token::REQUEST, &der::message(tag::AP_REQUEST, &request))
}
