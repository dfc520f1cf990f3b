//! The requests that make a node's schema registry grow.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::ports::free_block;
use harness::time::retry;
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A registry's port on loopback.
#[derive(Clone, Copy)]
pub(super) struct Registry(u16);

impl Registry {
    pub(super) fn on_free_port() -> Result<Registry> {
        free_block(28_000..29_000, 1, 0..1).map(Registry)
    }

    /// Its line of server.properties.
    pub(super) fn listener(self) -> String {
        format!("schema.registry.listener=http://127.0.0.1:{}", self.0)
    }

    /// Waits until it has loaded its schemas.
    pub(super) fn await_service(self) -> Result<()> {
        retry(TIMEOUT, Duration::from_millis(10), || {
            self.register_record("probed")
        })
    }

    pub(super) fn register(self, mut numbers: Range<usize>, deadline: Instant) -> Result<()> {
        numbers.try_for_each(|number| {
            ensure!(Instant::now() < deadline, "timed out at schema {number}");
            self.register_record(&format!("s{number}"))
        })
    }

    fn register_record(self, name: &str) -> Result<()> {
        let schema = json!({"type": "record", "name": name, "fields": [{"name": "id", "type": "long"}]});
        let body = json!({"schema": schema.to_string()}).to_string();
        let request = format!(
            "POST /subjects/{name}/versions HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let (mut connection, mut response) = (TcpStream::connect(("127.0.0.1", self.0))?, String::new());
        connection.set_read_timeout(Some(TIMEOUT))?;
        connection.write_all(request.as_bytes())?;
        connection.read_to_string(&mut response)?;
        ensure!(response.split(' ').nth(1) == Some("200"), "{response}");
        Ok(())
    }
}
