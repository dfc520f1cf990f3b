//! Peers that send too much, too little, or do not read; handlers that panic.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use axum::routing::get;
use bytes::Bytes;
use web::testing::Served;
use web::{BODY_MAX, Settings};

use crate::{router, served};

const GET: &str = "GET /ui/ HTTP/1.1\r\nHost: localhost\r\n";
const POST: &str = "POST /size HTTP/1.1\r\nHost: localhost\r\n";

fn impatient() -> Settings {
    Settings {
        patience: Duration::from_secs(2),
        ..Settings::default()
    }
}

fn begin(served: &Served, request: &str) -> TcpStream {
    let mut socket = TcpStream::connect(served.authority()).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(50))).unwrap();
    // It may be closed before all is written.
    let _ = socket.write_all(request.as_bytes());
    socket
}

/// All that comes until the server ends the connection.
fn to_end(mut socket: TcpStream) -> String {
    let mut answer = Vec::new();
    if let Err(error) = socket.read_to_end(&mut answer) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    String::from_utf8(answer).unwrap()
}

#[test]
fn who_falls_silent_is_let_go_wherever_that_is() {
    let served = served(impatient(), router());
    let requests = [
        "",
        GET,
        &format!("{GET}\r\n"),
        &format!("{POST}Content-Length: 9\r\n\r\nhalf"),
    ];
    let [nothing, head, idle, body] = requests.map(|it| begin(&served, it)).map(to_end);
    assert_eq!((&*nothing, &*head), ("", ""));
    assert!(idle.ends_with("page"), "{idle}");
    assert!(body.starts_with("HTTP/1.1 408"), "{body}");
}

#[tokio::test]
async fn a_body_has_its_bound_whether_it_says_its_size_or_not() {
    let served = served(Settings::default(), router());
    assert_eq!(
        served.send("POST", "/size", &[], vec![0; BODY_MAX]).await.text(),
        BODY_MAX.to_string()
    );
    let more = BODY_MAX + 1;
    let chunk = format!(
        "Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n{more:x}\r\n{}",
        "x".repeat(more)
    );
    for rest in [
        format!("Content-Length: {more}\r\nConnection: close\r\n\r\n"),
        chunk,
    ] {
        let answer = to_end(begin(&served, &format!("{POST}{rest}")));
        assert!(
            answer.starts_with("HTTP/1.1 413") && answer.contains("16 MiB"),
            "{answer}"
        );
    }
}

#[test]
fn an_answer_that_nobody_reads_is_dropped() {
    struct Large(Vec<u8>, mpsc::Sender<()>);
    impl AsRef<[u8]> for Large {
        fn as_ref(&self) -> &[u8] {
            &self.0
        }
    }
    impl Drop for Large {
        fn drop(&mut self) {
            self.1.send(()).unwrap();
        }
    }
    let (tell, dropped) = mpsc::channel();
    let large = get(async move || Bytes::from_owner(Large(vec![0; 256 << 20], tell)));
    let served = served(impatient(), router().route("/large", large));
    let _unread = begin(&served, "GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n");
    dropped.recv_timeout(Duration::from_secs(50)).unwrap();
}

#[test]
fn a_connection_too_many_is_closed_unless_a_silent_one_can_make_room() {
    let served = served(
        Settings {
            connections_max: 1,
            ..Settings::default()
        },
        router(),
    );
    let ask = || to_end(begin(&served, &format!("{GET}Connection: close\r\n\r\n")));
    let silent = begin(&served, "");
    assert!(ask().ends_with("page"));
    assert_eq!(to_end(silent), "");
    let mut first = begin(&served, "GET /api/session HTTP/1.1\r\nHost: localhost\r\n\r\n");
    first.read_exact(&mut [0]).unwrap();
    assert_eq!(ask(), "");
    drop(first);
    assert!((0..5000).any(|_| {
        std::thread::sleep(Duration::from_millis(10));
        ask().ends_with("page")
    }));
}

#[tokio::test]
async fn a_panic_ends_one_request_and_a_stop_ends_all() {
    let held = Arc::new(());
    let inside = held.clone();
    let panics = get(async move || assert_eq!(Arc::strong_count(&inside), 0, "planned"));
    let aside = get(async || web::aside(|| -> () { panic!("planned") }).await);
    let served = served(
        Settings::default(),
        router().route("/panic", panics).route("/aside", aside),
    );
    assert_eq!(
        to_end(begin(&served, "GET /panic HTTP/1.1\r\nHost: localhost\r\n\r\n")),
        ""
    );
    for _ in 0..5 {
        assert_eq!(served.send("GET", "/aside", &[], "").await.status, 500);
    }
    assert_eq!(
        web::aside(|| std::hint::black_box([1_u8; 4 << 20]).len()).await,
        Ok(4 << 20)
    );
    let open = begin(&served, "");
    drop(served);
    assert_eq!((to_end(open).len(), Arc::strong_count(&held)), (0, 1));
}

#[test]
fn answers_that_nobody_reads_are_bounded_together() {
    let large = Bytes::from(vec![b'x'; 100 << 20]);
    let routes = axum::Router::new()
        .route("/large", get(async move || large))
        .route("/small", get(async || "small"));
    let served = Served::start(web::Cluster::open("localhost:1"), routes);
    let ask = |path: &str| {
        let (mut socket, mut status) = (
            begin(
                &served,
                &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n"),
            ),
            [0; 12],
        );
        socket.read_exact(&mut status).unwrap();
        (String::from_utf8_lossy(&status[9..]).into_owned(), socket)
    };
    let asked = ["/large", "/large", "/small"].map(ask);
    assert_eq!(asked.each_ref().map(|it| &*it.0), ["200", "429", "200"]);
    drop(asked);
    assert!((0..1000).any(|_| {
        std::thread::sleep(Duration::from_millis(20));
        ask("/large").0 == "200"
    }));
}
