//! PLAIN (RFC 4616): a name and a password as they are, so it belongs inside TLS.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::jaas::Entry;
use crate::secret::are_same;
use crate::{Authenticated, ClientExchange, Refusal, Secret, ServerExchange, ServerStep};

/// Its name in SASL.
pub const PLAIN: &str = "PLAIN";

/// Who may log in, and with which password.
#[derive(Clone, Debug, Default)]
pub struct PlainUsers(BTreeMap<String, Secret>);

impl PlainUsers {
    /// Those that entries name by `user_NAME="password"`; the first to name one counts.
    pub fn of(entries: &[Entry]) -> PlainUsers {
        let options = entries.iter().rev().flat_map(Entry::options);
        let user = |(option, password): (&str, &str)| {
            Some((option.strip_prefix("user_")?.to_owned(), Secret::new(password)))
        };
        PlainUsers(options.filter_map(user).collect())
    }
}

/// The server's side.
#[derive(Debug)]
pub struct PlainServer(Arc<PlainUsers>);

impl PlainServer {
    /// Of one login.
    pub fn new(users: Arc<PlainUsers>) -> PlainServer {
        PlainServer(users)
    }
}

impl ServerExchange for PlainServer {
    fn step(&mut self, message: &[u8], _now_ms: i64) -> Result<ServerStep, Refusal> {
        let parts: Vec<&str> = str::from_utf8(message)
            .unwrap_or_default()
            .splitn(4, '\0')
            .collect();
        let [acts_as, name, password] = parts[..] else {
            return Err(Refusal::openly("Invalid SASL/PLAIN response: expected 3 tokens"));
        };
        if name.is_empty() {
            return Err(Refusal::openly("Authentication failed: username not specified"));
        }
        if password.is_empty() {
            return Err(Refusal::openly("Authentication failed: password not specified"));
        }
        let known = self.0.0.get(name);
        // A stranger's password is compared too, with one that nobody can have.
        if !are_same(password.as_bytes(), known.map_or("", Secret::expose).as_bytes()) {
            return Err(Refusal {
                told: "Authentication failed: Invalid username or password".to_owned(),
                // An unknown name may be a password in the wrong field.
                reason: match known {
                    Some(_) => format!("invalid password for user {name:?}"),
                    None => "unknown user".to_owned(),
                },
                user: known.map(|_| name.to_owned()),
            });
        }
        if !acts_as.is_empty() && acts_as != name {
            return Err(Refusal::of_impersonation());
        }
        let who = Authenticated {
            name: name.to_owned(),
            by_token: false,
            expires_ms: None,
        };
        Ok(ServerStep::Done(Vec::new(), who))
    }

    fn is_costly(&self) -> bool {
        false
    }
}

/// The client's side.
#[derive(Debug)]
pub struct PlainClient(Secret);

impl PlainClient {
    /// Of one login.
    pub fn new(name: &str, password: &Secret) -> PlainClient {
        PlainClient(Secret::new(format!("\0{name}\0{}", password.expose())))
    }
}

impl ClientExchange for PlainClient {
    fn begin(&mut self) -> Vec<u8> {
        self.0.expose().as_bytes().to_vec()
    }

    fn step(&mut self, _answer: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_in(message: &[u8]) -> Result<String, Refusal> {
        let entries = [
            r#"m required username=x password=y user_tim=tanstaaftanstaaf user_Kurt=xipj3plmq user_nobody="";"#,
            "m required user_tim=later;",
        ];
        let users = PlainUsers::of(&entries.map(|text| Entry::parse(text).unwrap()));
        match PlainServer::new(Arc::new(users)).step(message, 0)? {
            ServerStep::Done(answer, who) if answer.is_empty() => Ok(who.name),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_example_of_rfc_4616_logs_in() {
        let message = PlainClient::new("tim", &Secret::new("tanstaaftanstaaf")).begin();
        assert_eq!(message, b"\0tim\0tanstaaftanstaaf");
        assert_eq!(log_in(&message).unwrap(), "tim");
    }

    #[test]
    fn cve_2017_12610_nobody_acts_as_another_by_plain() {
        assert_eq!(
            log_in(b"Ursel\0Kurt\0xipj3plmq"),
            Err(Refusal::of_impersonation())
        );
        assert_eq!(log_in(b"Kurt\0Kurt\0xipj3plmq").unwrap(), "Kurt");
    }

    #[test]
    fn cve_2021_38153_a_password_that_is_nearly_right_and_an_unknown_user_are_told_the_same() {
        let unknown = log_in(b"\0tom\0tanstaaftanstaaf").unwrap_err();
        assert!(!unknown.reason.contains("tom"));
        for password in [
            "tanstaaftanstaa",
            "tanstaaftanstaaf ",
            "Tanstaaftanstaaf",
            "later",
        ] {
            let refusal = log_in(format!("\0tim\0{password}").as_bytes()).unwrap_err();
            assert_eq!(refusal.told, unknown.told);
            assert!(!refusal.reason.contains(password));
        }
    }

    #[test]
    fn what_is_not_three_parts_with_a_name_and_a_password_is_refused() {
        let messages: [&[u8]; 8] = [
            b"",
            b"tim\0tanstaaftanstaaf",
            b"\0tim\0tanstaaftanstaaf\0",
            b"\0\0y",
            b"\0x\0y",
            b"\0nobody\0",
            b"\0stranger\0",
            b"\0tim\0\xff",
        ];
        for message in messages {
            assert!(log_in(message).is_err(), "{message:?}");
        }
    }
}
