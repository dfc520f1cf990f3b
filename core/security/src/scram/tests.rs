//! Both sides against the RFC's example, each other, and whoever sits between them.

use std::cell::Cell;
use std::num::NonZeroU32;
use std::sync::LazyLock;

use super::*;
use crate::credential::{Credential, token_hmac};
use crate::{Authenticated, ClientExchange, Refusal, Secret, ServerExchange, ServerStep};
use ScramMechanism::{Sha256, Sha512};

/// RFC 7677, section 3.
const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
const CLIENT_FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
const SERVER_FIRST: &str =
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
const CLIENT_FINAL: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
const SERVER_FINAL: &str = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

fn salted(mechanism: ScramMechanism) -> &'static [u8] {
    static SALTED: LazyLock<[Vec<u8>; 2]> = LazyLock::new(|| {
        let (salt, iterations) = (STANDARD.decode(SALT).unwrap(), NonZeroU32::new(4096).unwrap());
        ScramMechanism::ALL.map(|it| it.salted_password(&Secret::new("pencil"), &salt, iterations))
    });
    &SALTED[usize::from(mechanism == Sha512)]
}

fn credential(mechanism: ScramMechanism) -> Credential {
    Credential::of_salted(
        mechanism,
        salted(mechanism),
        &STANDARD.decode(SALT).unwrap(),
        4096,
    )
}

struct Known;

impl Accounts for Known {
    fn user(&self, mechanism: ScramMechanism, name: &str) -> Option<Credential> {
        if name == "weak" {
            return Some(Credential::of_salted(mechanism, salted(mechanism), b"salt", 4095));
        }
        matches!(name, "user" | "a=b,ü").then(|| credential(mechanism))
    }

    fn token(&self, mechanism: ScramMechanism, id: &str, salt: &[u8]) -> Option<Token> {
        (id == "id").then(|| Token {
            owner: "owner".to_owned(),
            expires_ms: 1_000,
            credential: token_credential(mechanism, &Secret::new("key"), id, salt),
        })
    }

    fn disguise(&self) -> Disguise {
        Disguise {
            seed: b"seed".to_vec(),
            model: Some(credential(Sha256)),
        }
    }
}

fn server(mechanism: ScramMechanism) -> ScramServer<Known> {
    ScramServer::new(mechanism, Known, Nonce(SERVER_NONCE.to_owned()))
}

fn login(mechanism: ScramMechanism, name: &str, password: &str) -> ScramLogin {
    ScramLogin {
        mechanism,
        name: name.to_owned(),
        password: Secret::new(password),
        by_token: false,
    }
}

fn client() -> ScramClient {
    ScramClient::new(login(Sha256, "user", "pencil"), Nonce(CLIENT_NONCE.to_owned()))
}

fn log_in(login: ScramLogin, now_ms: i64) -> Result<Authenticated, Refusal> {
    let mut server = server(login.mechanism);
    let by_token = login.by_token;
    let mut client = ScramClient::new(login, Nonce::new([7; 24]));
    assert!(!server.is_costly());
    let ServerStep::Challenge(first) = server.step(&client.begin(), now_ms).unwrap() else {
        panic!("done too early");
    };
    assert_eq!(server.is_costly(), by_token);
    let ServerStep::Done(last, who) = server.step(&client.step(&first).unwrap().unwrap(), now_ms)? else {
        panic!("not done");
    };
    assert_eq!(client.step(&last), Ok(None));
    Ok(who)
}

fn challenge(first: &str) -> Result<String, Refusal> {
    match server(Sha256).step(first.as_bytes(), 0)? {
        ServerStep::Challenge(answer) => Ok(String::from_utf8(answer).unwrap()),
        done => panic!("{done:?}"),
    }
}

fn is_taken(first: &[u8], last: &[u8]) -> bool {
    let mut server = server(Sha256);
    server.step(first, 0).is_ok() && server.step(last, 0).is_ok()
}

/// Whether the server takes a final message that who knows the password has signed.
fn is_taken_signed(header: &str, signed: &str) -> bool {
    let bare = CLIENT_FIRST.strip_prefix("n,,").unwrap();
    let transcript = format!("{bare},{SERVER_FIRST},{signed}");
    let client_key = Sha256.hmac(salted(Sha256), b"Client Key");
    let proof = masked(Sha256, &credential(Sha256).stored_key, &transcript, &client_key);
    let last = format!("{signed},p={}", STANDARD.encode(proof));
    is_taken(format!("{header}{bare}").as_bytes(), last.as_bytes())
}

#[test]
fn both_sides_say_what_rfc_7677_says() {
    let (mut client, mut server) = (client(), server(Sha256));
    assert_eq!(client.begin(), CLIENT_FIRST.as_bytes());
    assert_eq!(
        server.step(CLIENT_FIRST.as_bytes(), 0),
        Ok(ServerStep::Challenge(SERVER_FIRST.into()))
    );
    assert_eq!(
        client.step(SERVER_FIRST.as_bytes()),
        Ok(Some(CLIENT_FINAL.into()))
    );
    let who = Authenticated {
        name: "user".to_owned(),
        by_token: false,
        expires_ms: None,
    };
    assert_eq!(
        server.step(CLIENT_FINAL.as_bytes(), 0),
        Ok(ServerStep::Done(SERVER_FINAL.into(), who))
    );
    assert_eq!(client.step(SERVER_FINAL.as_bytes()), Ok(None));
    assert!(server.step(CLIENT_FINAL.as_bytes(), 0).is_err(), "once");
}

#[test]
fn a_name_may_have_any_letters_with_either_hash() {
    for mechanism in ScramMechanism::ALL {
        assert_eq!(
            log_in(login(mechanism, "a=b,ü", "pencil"), 0).unwrap().name,
            "a=b,ü"
        );
    }
}

#[test]
fn a_user_who_does_not_exist_is_treated_like_one_with_a_wrong_password() {
    let salt_of = |first: &str| {
        let answer = challenge(first).unwrap();
        let first = message::ServerFirst::read(answer.as_bytes()).unwrap();
        assert_eq!(first.iterations, 4096);
        first.salt
    };
    let stranger = salt_of("n,,n=stranger,r=a");
    assert_eq!(stranger.len(), salt_of("n,,n=user,r=a").len());
    assert_eq!(stranger, salt_of("n,,n=stranger,r=b"));
    assert_ne!(stranger, salt_of("n,,n=another,r=a"));
    assert!(!salt_of("n,,n=stranger,r=a,tokenauth=true").starts_with(&stranger));
    let wrong = log_in(login(Sha256, "user", "crayon"), 0).unwrap_err();
    let unknown = log_in(login(Sha256, "stranger", "pencil"), 0).unwrap_err();
    assert_eq!(wrong.told, unknown.told);
    assert!(!unknown.reason.contains("stranger"));
}

#[test]
fn a_token_logs_in_as_its_owner_until_it_expires() {
    let hmac = STANDARD.encode(token_hmac(&Secret::new("key"), "id"));
    let token = |id, password| ScramLogin {
        by_token: true,
        ..login(Sha512, id, password)
    };
    let who = Authenticated {
        name: "owner".to_owned(),
        by_token: true,
        expires_ms: Some(1_000),
    };
    assert_eq!(log_in(token("id", &hmac), 999), Ok(who));
    assert!(log_in(token("id", &hmac), 1_000).is_err());
    assert!(log_in(token("id", "pencil"), 0).is_err());
    assert!(log_in(token("user", "pencil"), 0).is_err(), "a user is no token");
    assert!(
        log_in(login(Sha512, "id", &hmac), 0).is_err(),
        "a token is no user"
    );
}

#[test]
fn cve_2017_12610_nobody_acts_as_another_by_scram() {
    assert_eq!(
        challenge("n,a=admin,n=user,r=a"),
        Err(Refusal::of_impersonation())
    );
    let signed = format!(
        "c={},r={CLIENT_NONCE}{SERVER_NONCE}",
        STANDARD.encode("n,a=user,")
    );
    assert!(is_taken_signed("n,a=user,", &signed));
    assert!(!is_taken_signed("n,,", &signed), "the header is signed too");
}

#[test]
fn the_final_header_may_leave_out_the_own_name_and_nothing_else() {
    let signed = format!("c=biws,r={CLIENT_NONCE}{SERVER_NONCE}");
    assert!(is_taken_signed("n,a=user,", &signed), "as old franz-go sends it");
    for header in ["n,a=admin,", "y,a=user,", "y,,"] {
        assert!(!is_taken_signed(header, &signed), "{header}");
    }
}

#[test]
fn cve_2024_56128_the_final_nonce_is_that_of_this_login() {
    let with = |nonce: &str| is_taken_signed("n,,", &format!("c=biws,r={nonce}"));
    let nonce = format!("{CLIENT_NONCE}{SERVER_NONCE}");
    assert!(with(&nonce));
    assert!(
        with(&format!("{CLIENT_NONCE}{nonce}")),
        "as old librdkafka sends it"
    );
    for wrong in [
        CLIENT_NONCE,
        SERVER_NONCE,
        &format!("x{nonce}"),
        &format!("{nonce}x"),
        "",
    ] {
        assert!(!with(wrong), "{wrong}");
    }
    let mut another = ScramServer::new(Sha256, Known, Nonce::new([1; 24]));
    another.step(CLIENT_FIRST.as_bytes(), 0).unwrap();
    assert!(another.step(CLIENT_FINAL.as_bytes(), 0).is_err(), "a replay");
}

/// The text with each bit flipped, cut at each place, and with one more byte.
fn tampered(text: &str) -> impl Iterator<Item = Vec<u8>> {
    let bytes = text.as_bytes();
    let flipped = (0..bytes.len() * 8).map(|bit| {
        let mut bytes = bytes.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    });
    let cut = (0..bytes.len()).map(|end| bytes[..end].to_vec());
    flipped.chain(cut).chain([[bytes, b"A"].concat()])
}

#[test]
fn no_bit_of_a_clients_messages_can_be_changed() {
    let (first, last) = (CLIENT_FIRST.as_bytes(), CLIENT_FINAL.as_bytes());
    assert!(is_taken(first, last));
    assert!(!tampered(CLIENT_FIRST).any(|first| is_taken(&first, last)));
    assert!(!tampered(CLIENT_FINAL).any(|last| is_taken(first, &last)));
    let (signed, proof) = CLIENT_FINAL.split_once(",p=").unwrap();
    let longer = STANDARD.encode([STANDARD.decode(proof).unwrap(), vec![0]].concat());
    assert!(!is_taken(first, format!("{signed},p={longer}").as_bytes()));
}

#[test]
fn a_server_that_does_not_know_the_credential_is_not_believed() {
    let forged = format!("v={}", STANDARD.encode([0; 32]));
    for last in [
        "",
        "e=other-error",
        "v=",
        &forged,
        &SERVER_FINAL.replace("6r", "6s"),
    ] {
        let mut client = client();
        client.step(SERVER_FIRST.as_bytes()).unwrap();
        assert!(client.step(last.as_bytes()).is_err(), "{last}");
        assert!(
            client.step(SERVER_FINAL.as_bytes()).is_err(),
            "nor at a second try"
        );
    }
    assert!(client().step(SERVER_FINAL.as_bytes()).is_err());
}

#[test]
fn row_51_iterations_out_of_all_proportion_and_foreign_nonces_are_refused() {
    for (right, wrong) in [
        ("i=4096", "i=4095"),
        ("i=4096", "i=0"),
        ("i=4096", "i=-1"),
        ("i=4096", "i=1000000000"),
        ("i=4096", "i=99999999999999999999"),
        ("r=rO", "r=xO"),
        ("r=rO", "m=x,r=rO"),
        (SERVER_NONCE, ""),
    ] {
        assert!(
            client()
                .step(SERVER_FIRST.replace(right, wrong).as_bytes())
                .is_err(),
            "{wrong}"
        );
    }
    for first in [
        "",
        "p=tls-unique,,n=user,r=a",
        "n,,m=x,n=user,r=a",
        "n,,n=,r=a",
        "n,,n=us=er,r=a",
        "n,,n=user=2ü,r=a",
        "n,,n=user,r=",
        "n,,n=user,r=a b",
        "n,,n=user,r=a,",
        "n,user,n=user,r=a",
    ] {
        assert!(challenge(first).is_err(), "{first}");
    }
    assert!(challenge("y,,n=user,r=a,unknown=ignored").is_ok());
}

#[test]
fn a_stranger_cannot_have_much_kept_for_him() {
    let with_nonce = |length: usize| challenge(&format!("n,,n=user,r={}", "a".repeat(length)));
    assert!(with_nonce(1_000).is_ok());
    assert!(with_nonce(60_000).is_err());
}

/// Knows a user the first time that it is asked.
struct Once(Cell<bool>);

impl Accounts for Once {
    fn user(&self, mechanism: ScramMechanism, _name: &str) -> Option<Credential> {
        self.0.replace(false).then(|| credential(mechanism))
    }

    fn token(&self, _mechanism: ScramMechanism, _id: &str, _salt: &[u8]) -> Option<Token> {
        None
    }

    fn disguise(&self) -> Disguise {
        Known.disguise()
    }
}

#[test]
fn a_user_who_is_removed_between_the_two_messages_is_refused() {
    let mut server = ScramServer::new(Sha256, Once(Cell::new(true)), Nonce(SERVER_NONCE.to_owned()));
    server.step(CLIENT_FIRST.as_bytes(), 0).unwrap();
    let refusal = server.step(CLIENT_FINAL.as_bytes(), 0).unwrap_err();
    assert!(
        refusal.reason.contains("changed during authentication"),
        "{refusal}"
    );
}

#[test]
fn a_stored_credential_with_too_few_iterations_is_treated_as_unknown() {
    assert!(challenge("n,,n=weak,r=nonce").unwrap().ends_with(",i=4096"));
    assert!(log_in(login(Sha256, "weak", "pencil"), 0).is_err());
}
