//! The console, the schema registry and the REST proxy as the binary serves them.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use serde_json::{Value, json};

use crate::gracchus::{Dev, begin, run, terminate};

/// The status and the JSON of an answer. `headers` are whole lines.
pub(crate) fn ask(url: &str, request: &str, headers: &str, body: &str) -> (u16, Value) {
    let (status, body) = ask_for_text(url, request, headers, body);
    (status, serde_json::from_str(&body).unwrap_or_default())
}

pub(crate) fn ask_for_text(url: &str, request: &str, headers: &str, body: &str) -> (u16, String) {
    let mut socket = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    let head = format!(
        "Content-Type: application/json\r\nContent-Length: {}\r\n",
        body.len()
    );
    write!(socket, "{request} HTTP/1.0\r\n{head}{headers}\r\n{body}").unwrap();
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).unwrap();
    let answer = String::from_utf8_lossy(&answer);
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head[9..12].parse().unwrap(), body.to_owned())
}

fn url_in(line: &str) -> &str {
    let url = line
        .strip_prefix("console, schema registry, REST proxy: ")
        .unwrap();
    url.split(';').next().unwrap()
}

fn register(url: &str) -> u8 {
    let schema = json!({"schema": "\"string\""}).to_string();
    let (status, made) = ask(url, "POST /subjects/orders-value/versions", "", &schema);
    assert_eq!(status, 200, "{made}");
    made["id"].as_u64().unwrap().try_into().unwrap()
}

#[test]
fn dev_serves_all_three_on_one_port() {
    let dev = Dev::start();
    let url = url_in(&dev.greeting[2]);
    dev.run(&["topic", "create", "orders"]).ok();
    assert_eq!(ask(url, "GET /ui/", "", "").0, 200);
    assert_eq!(ask(url, "GET /api/session", "", "").1["needs_sign_in"], false);
    assert_eq!(ask(url, "GET /topics", "", ""), (200, json!(["orders"])));
    register(url);
    assert_eq!(ask(url, "GET /subjects", "", ""), (200, json!(["orders-value"])));
    assert_eq!(ask(url, "GET /subjects", "Host: evil.example\r\n", "").0, 403);
}

#[test]
fn a_node_without_a_registry_checks_schemas_that_a_console_beside_it_has_taken() {
    let dev = Dev::start_with(&["--no-console"]);
    assert_eq!(dev.greeting[2], "");
    dev.run(&[
        "topic",
        "create",
        "orders",
        "--config",
        "confluent.value.schema.validation=true",
    ])
    .ok();
    let records = |id: u8, count| -> String {
        (0..count)
            .map(|number| format!("\0\0\0\0{}{number}\n", char::from(id)))
            .collect()
    };
    let refused = dev.run_with(&["produce", "orders"], &records(1, 1));
    assert!(
        refused.code != 0
            && refused
                .err
                .contains("is not registered under subject orders-value"),
        "{refused:?}"
    );

    let mut console = begin(&["console", "-b", &dev.server, "--listen", "127.0.0.1:0"]);
    let mut line = String::new();
    BufReader::new(console.stdout.take().unwrap())
        .read_line(&mut line)
        .unwrap();
    let id = register(url_in(&line));
    terminate(&console);
    assert!(console.wait().unwrap().success());

    // Several requests are under way while the first waits, and no sequence number keeps their order.
    let produce = [
        "produce",
        "orders",
        "-X",
        "enable.idempotence=false",
        "-X",
        "batch.size=100",
    ];
    dev.run_with(&produce, &records(id, 200)).ok();
    assert_ne!(dev.run_with(&["produce", "orders"], "plain\n").code, 0);
    let read = dev.run(&["consume", "orders", "-f", "-n", "200"]).ok();
    assert_eq!(read, records(id, 200));
}

#[test]
fn a_port_that_is_taken_or_open_to_others_is_refused_before_anything_is_written() {
    let (folder, taken) = (
        tempfile::tempdir().unwrap(),
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let (data, port) = (
        folder.path().join("data"),
        taken.local_addr().unwrap().port().to_string(),
    );
    for (more, words) in [
        (["--console-port", &port], "cannot listen on"),
        (["--override", "rest.listener=http://0.0.0.0:0"], "web.insecure"),
    ] {
        let done = run(
            &[&["dev", "-p", "0", "-d", data.to_str().unwrap()], &more[..]].concat(),
            "",
        );
        assert!(
            done.code != 0 && done.err.contains(words) && !data.exists(),
            "{done:?}"
        );
    }
}
