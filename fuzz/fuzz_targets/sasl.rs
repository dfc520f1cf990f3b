//! PLAIN, SCRAM and JAAS: whatever is said, nobody gets in without the secret, and an entry survives being written.
//!
//! The first byte says who listens; messages have a line feed between them. No password is hashed: that takes milliseconds.

#![no_main]

use std::sync::{Arc, LazyLock};

use libfuzzer_sys::fuzz_target;
use security::credential::{Credential, ScramMechanism};
use security::jaas::{Entry, Sections};
use security::plain::{PlainServer, PlainUsers};
use security::scram::{Accounts, Disguise, Nonce, ScramClient, ScramLogin, ScramServer, Token};
use security::{ClientExchange, Secret, ServerExchange, ServerStep};

static USERS: LazyLock<Arc<PlainUsers>> = LazyLock::new(|| {
    let entry = Entry::parse(r#"Plain required user_alice="secret";"#).expect("it is an entry");
    Arc::new(PlainUsers::of(&[entry]))
});

/// Alice and a token, with keys that no password makes.
struct Known;

fn credential(mechanism: ScramMechanism) -> Credential {
    let key = vec![7; if mechanism == ScramMechanism::Sha256 { 32 } else { 64 }];
    Credential { salt: b"salt".to_vec(), stored_key: key.clone(), server_key: key, iterations: 4096 }
}

impl Accounts for Known {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<Credential> {
        (name == "alice").then(|| credential(mechanism))
    }

    fn token(&self, mechanism: ScramMechanism, id: &str, _salt: &[u8]) -> Option<Token> {
        (id == "id").then(|| Token { owner: "alice".to_owned(), expires_ms: 1, credential: credential(mechanism) })
    }

    fn disguise(&self) -> Disguise {
        Disguise { seed: b"seed".to_vec(), model: None }
    }
}

fuzz_target!(|data: &[u8]| {
    match data {
        [b'P', message @ ..] => {
            let is_right = message == b"\0alice\0secret" || message == b"alice\0alice\0secret";
            assert_eq!(PlainServer::new(USERS.clone()).step(message, 0).is_ok(), is_right);
        }
        [b'2', messages @ ..] => scram_server(ScramMechanism::Sha256, messages),
        [b'5', messages @ ..] => scram_server(ScramMechanism::Sha512, messages),
        [b'C', answer @ ..] => scram_client(answer),
        [b'J', text @ ..] => jaas(&String::from_utf8_lossy(text)),
        _ => {}
    }
});

fn scram_server(mechanism: ScramMechanism, messages: &[u8]) {
    let mut server = ScramServer::new(mechanism, Known, Nonce::new([0; 24]));
    for message in messages.splitn(3, |byte| *byte == b'\n') {
        assert!(!matches!(server.step(message, 0), Ok(ServerStep::Done(..))));
    }
}

/// With a number of four digits it could be asked to hash; with fewer it has to refuse.
fn scram_client(answer: &[u8]) {
    if answer.windows(4).any(|four| four.iter().all(u8::is_ascii_digit)) {
        return;
    }
    let login = ScramLogin {
        mechanism: ScramMechanism::Sha256,
        name: "alice".to_owned(),
        password: Secret::new("secret"),
        by_token: false,
    };
    let mut client = ScramClient::new(login, Nonce::new([0; 24]));
    client.begin();
    assert!(client.step(answer).is_err());
}

fn jaas(text: &str) {
    let _ = Sections::parse(text);
    if let Ok(entry) = Entry::parse(text) {
        assert_eq!(Entry::parse(entry.to_text().expose()), Ok(entry));
    }
}
