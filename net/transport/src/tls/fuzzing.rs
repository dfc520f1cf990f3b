//! The body of the fuzz target `tls_records`, which tests run too. A peer with real keys seals whatever the input says,
//! because no fuzzer finds an authentication tag. Both ends are on loopback.
//!
//! The input is a byte for the suite and the direction, a byte for the read size, and steps of `ACTION TYPE LENGTH CONTENT`:
//!
//! | Action | The peer sends |
//! | --- | --- |
//! | `R` | The content, raw. |
//! | `L` | A record with 16,380 more bytes before the content. |
//! | `F` | A record with one bit flipped. |
//! | `K` | A record, and then changes its keys. |
//! | Any other | A record. In TLS 1.3, type 0 is padding, so the content ends with the real type. |

use std::future::poll_fn;
use std::io;
use std::sync::LazyLock;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use super::records::{CONTENT_MAX, DATA, RECORD_MAX};
use super::{Acceptor, Connector, Incoming, Outgoing, Session, self_made, suites};

const STEPS_MAX: usize = 128;

/// AES-128, AES-256 and ChaCha20 with TLS 1.3, and then with TLS 1.2.
static SUITES: LazyLock<Vec<(Acceptor, Connector)>> = LazyLock::new(|| {
    let made = self_made(&["localhost".to_owned()]).expect("the name is valid");
    let names = suites::all().each_ref().map(suites::java_name);
    let ends = names.iter().filter(|it| !it.contains("RSA")).map(|name| {
        let settings = |key: &str| match key {
            "ssl.cipher.suites" => Some(name.clone()),
            "ssl.key.pem" => Some(made.key_pem.clone()),
            "ssl.certificate.pem" | "ssl.ca.pem" => Some(made.certificate_pem.clone()),
            _ => None,
        };
        Acceptor::read(&settings)
            .ok()
            .zip(Connector::read(&settings).ok())
    });
    ends.collect::<Option<_>>().expect("the settings are valid")
});

/// Returns the data that the receiver delivered, and how its stream ended.
///
/// # Panics
/// If it delivers anything but the start of the authentic data, loses data of a valid stream, or holds too much memory.
pub fn records(input: &[u8]) -> (Vec<u8>, io::Result<()>) {
    let Some((&[choice, read_size], steps)) = input.split_first_chunk() else {
        return (Vec::new(), Ok(()));
    };
    let suite = usize::from(choice / 2) % SUITES.len();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime starts").block_on(async {
        let mut ends = connect(suite).await.expect("loopback works");
        ends.rotate_left(usize::from(choice % 2));
        let [(mut socket, mut receiver), (mut peer, mut sender)] = ends;
        let stream = Stream::seal(steps, &mut sender.outgoing, suite < 3);
        let (mut data, wanted) = (Vec::new(), usize::from(read_size).pow(3));
        let end = tokio::select! {
            end = receive(&mut receiver.incoming, &mut socket, wanted, &mut data) => end,
            Err(error) = async { peer.write_all(&stream.bytes).await.and(peer.shutdown().await) } => Err(error),
        };
        assert!(stream.authentic.starts_with(&data));
        assert!(!stream.is_only_data || end.is_ok() && data == stream.authentic);
        (data, end)
    })
}

/// The server's end and the client's.
pub(super) async fn connect(suite: usize) -> Result<[(TcpStream, Session); 2], super::HandshakeError> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut client = TcpStream::connect(listener.local_addr()?).await?;
    let (mut server, (acceptor, connector)) = (listener.accept().await?.0, &SUITES[suite]);
    for socket in [&server, &client] {
        socket.set_nodelay(true)?;
        // Sockets in TIME_WAIT would use up the ports.
        socket2::SockRef::from(socket).set_linger(Some(Duration::ZERO))?;
    }
    let sessions = tokio::try_join!(
        acceptor.accept(&mut server),
        connector.connect(&mut client, "localhost")
    )?;
    Ok([(server, sessions.0), (client, sessions.1)])
}

async fn receive(
    incoming: &mut Incoming,
    socket: &mut TcpStream,
    wanted: usize,
    data: &mut Vec<u8>,
) -> io::Result<()> {
    loop {
        let read =
            poll_fn(|context| incoming.poll_read(socket, context, wanted, |it| data.extend_from_slice(it)))
                .await;
        assert!(incoming.held() <= 256 << 10);
        if read? == 0 {
            return Ok(());
        }
    }
}

struct Stream {
    bytes: Vec<u8>,
    /// The application data before the first forgery.
    authentic: Vec<u8>,
    is_only_data: bool,
}

impl Stream {
    fn seal(mut steps: &[u8], sender: &mut Outgoing, is_tls13: bool) -> Stream {
        let (mut bytes, mut authentic, mut is_only_data, mut is_forged) =
            (Vec::new(), Vec::new(), true, false);
        for _ in 0..STEPS_MAX {
            let Some((&[action, mut kind, length], rest)) = steps.split_first_chunk() else {
                break;
            };
            let given;
            (given, steps) = rest.split_at(rest.len().min(length.into()));
            is_only_data &= !b"RFK".contains(&action) && kind == DATA;
            if action == b'R' {
                bytes.extend_from_slice(given);
                is_forged |= !given.is_empty();
                continue;
            }
            let mut content = vec![b'x'; if action == b'L' { CONTENT_MAX - 4 } else { 0 }];
            content.extend_from_slice(given);
            is_only_data &= (1..=CONTENT_MAX).contains(&content.len());
            let mut record = vec![0; 2 * RECORD_MAX];
            let end = sender.seal_small(kind, &content, &mut record).expect("it fits");
            if action == b'F' {
                record[usize::from(*given.first().unwrap_or(&0)) % end] ^= 1;
                is_forged = true;
            } else if action == b'K' && is_tls13 {
                sender.change_keys().expect("TLS 1.3 has next keys");
            }
            bytes.extend_from_slice(&record[..end]);
            while is_tls13
                && kind == 0
                && let Some(last) = content.pop()
            {
                kind = last;
            }
            if kind == DATA && !is_forged {
                authentic.extend(content);
            }
        }
        Stream {
            bytes,
            authentic,
            is_only_data,
        }
    }
}
