//! Both mechanisms from outside: against a provider of the test's own, and against MIT's KDC.

mod kerberos;
mod oauth;
mod provider;

use std::time::SystemTime;

use security::{Authenticated, ClientExchange, Refusal, ServerExchange, ServerStep};
use testkit::Poll;

const POLL: Poll = Poll::new(120, 20);

/// Of two values for a key the later counts.
fn settings<'a>(pairs: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
    move |key| pairs.iter().rfind(|it| it.0 == key).map(|it| it.1.to_owned())
}

fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH
        .elapsed()
        .expect("it is after 1970")
        .as_millis() as i64
}

fn converse(
    mut client: Box<dyn ClientExchange>,
    mut server: Box<dyn ServerExchange>,
) -> Result<Authenticated, Refusal> {
    let mut message = client.begin();
    loop {
        match server.step(&message, now_ms())? {
            ServerStep::Challenge(answer) => message = client.step(&answer)?.expect("the client goes on"),
            ServerStep::Done(answer, who) => {
                assert_eq!(client.step(&answer)?, None);
                return Ok(who);
            }
        }
    }
}
