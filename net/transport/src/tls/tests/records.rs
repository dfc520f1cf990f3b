//! What a peer can send after the handshake, and how much one key may seal.

use super::super::fuzzing::{connect, records};
use super::super::records::{ALERT, HANDSHAKE};
use super::*;

const SERVER_13: u8 = 0;
const CLIENT_13: u8 = 1;
const SERVER_12: u8 = 6;
const CLIENT_12: u8 = 7;

#[test]
fn each_kind_of_record_is_tolerated_or_gets_its_alert() {
    let (warning, hello_request) = (b"S\x15\x02\x01\x70", b"S\x16\x04\0\0\0\0");
    let cases: [(u8, &[u8], Result<&str, &str>); 17] = [
        (SERVER_13, b"S\0\x04-\x17\0\0", Ok("a-z")),
        (SERVER_13, b"K\x16\x05\x18\0\0\x01\0", Ok("az")),
        (CLIENT_13, b"S\x16\x03\x04\0\0S\x16\x02\x01t", Ok("az")),
        (SERVER_13, b"S\x15\x02\x01\0", Ok("a")),
        (SERVER_13, b"S\0\x02\0\0", Err("UnexpectedMessage")),
        (SERVER_13, b"L\x17\x0512345", Err("RecordOverflow")),
        (SERVER_12, b"L\x17\x0512345", Err("RecordOverflow")),
        (SERVER_12, b"F\x17\x01\x0d", Err("BadRecordMac")),
        (SERVER_12, warning, Ok("az")),
        (SERVER_13, warning, Err("alert Unrecognised")),
        (SERVER_12, b"S\x15\x02\x02\x70", Err("alert Unrecognised")),
        (SERVER_12, &warning.repeat(33), Err("UnexpectedMessage")),
        (CLIENT_12, hello_request, Ok("az")),
        (SERVER_12, hello_request, Err("UnexpectedMessage")),
        (CLIENT_13, hello_request, Err("UnexpectedMessage")),
        (
            CLIENT_12,
            &[&hello_request[..], b"S\x17\x01-"].concat().repeat(40),
            Err("UnexpectedMessage"),
        ),
        (SERVER_12, b"S\x16\x05\x18\0\0\x01\0", Err("UnexpectedMessage")),
    ];
    for (receiver, steps, expected) in cases {
        match (
            records(&[&[receiver, 1][..], b"S\x17\x01a", steps, b"S\x17\x01z"].concat()),
            expected,
        ) {
            ((data, Ok(())), Ok(text)) if data == text.as_bytes() => {}
            ((_, Err(error)), Err(alert)) if error.to_string().contains(alert) => {}
            (found, _) => panic!("{receiver} {steps:?}: {found:?}, not {expected:?}"),
        }
    }
}

#[test]
fn the_fuzz_target_holds_on_its_seeds_and_their_mutations() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/seeds/tls_records");
    for file in std::fs::read_dir(directory).unwrap() {
        let seed = std::fs::read(file.unwrap().path()).unwrap();
        assert!(records(&seed).0.ends_with(b"end"), "{seed:?}");
        let suites = (0..12).map(|choice| (0, choice));
        let bytes = (1..seed.len()).flat_map(|at| [0, 255, seed[at] ^ 1].map(|byte| (at, byte)));
        for (at, byte) in suites.chain(bytes) {
            let mut input = seed.clone();
            input[at] = byte;
            drop(records(&input));
        }
    }
}

#[tokio::test]
async fn renegotiation_is_declined_with_a_warning_and_the_connection_goes_on() {
    let [(socket, session), (mut peer, mut client)] = connect(3).await.unwrap();
    let mut server = FramedConnection::new(socket, 100).secured(Some(session));
    let mut record = [0; 64];
    let end = client
        .outgoing
        .seal_small(HANDSHAKE, &[1, 0, 0, 2, 3, 3], &mut record)
        .unwrap();
    peer.write_all(&record[..end]).await.unwrap();
    let asking = async {
        peer.peek(&mut record).await.unwrap();
        assert_eq!(record[0], ALERT);
        let mut client = FramedConnection::new(peer, 100).secured(Some(client));
        client.enqueue(vec![Segment::Bytes(testkit::framed(b"ping").into())]);
        client.next_frame().await.unwrap()
    };
    let echoing = async {
        let frame = server.next_frame().await.unwrap();
        server.enqueue(vec![Segment::Bytes(testkit::framed(&frame).into())]);
        server.flush().await.unwrap();
    };
    assert_eq!(tokio::join!(asking, echoing).0, "ping");
}

#[tokio::test]
async fn at_the_usage_limit_an_aes_key_is_renewed_or_the_connection_ends() {
    for (suite, expected) in ["renewed", "renewed", "kept", "ended", "ended", "kept"]
        .into_iter()
        .enumerate()
    {
        let mut ends = connect(suite).await.unwrap();
        ends[0].1.outgoing.sealed = (256 << 30) - 1;
        let [mut sender, mut receiver] =
            ends.map(|(socket, it)| FramedConnection::new(socket, 100).secured(Some(it)));
        for expected in ["kept", expected] {
            sender.enqueue(vec![Segment::Bytes(testkit::framed(b"data").into())]);
            let found = match sender.flush().await {
                Err(error) if error.to_string().contains("key usage limit") => "ended",
                sent => {
                    sent.unwrap();
                    assert_eq!(receiver.next_frame().await.unwrap(), "data");
                    if sender.sending().tls.as_ref().unwrap().sealed < 100 {
                        "renewed"
                    } else {
                        "kept"
                    }
                }
            };
            assert_eq!(found, expected, "suite {suite}");
        }
    }
}
