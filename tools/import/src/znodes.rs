//! The walk through ZooKeeper. No other file has a session, and this one sends nothing that changes a znode.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use security::Secret;
use zookeeper_client::{Client, Error, SaslOptions};

use crate::ImportError;
use crate::place::place;
use crate::report::Fault;

/// How many znodes are asked for before the first has come.
const IN_FLIGHT: usize = 128;
/// Also how long it is tried to connect.
const SESSION: Duration = Duration::from_secs(30);
/// How often one znode is asked for, where connections break.
const TRIES: u32 = 8;
/// Far beyond what Apache Kafka works with on ZooKeeper.
const BYTES_MAX: usize = 2 << 30;

/// Who reads.
#[derive(Clone, Debug)]
pub enum Login {
    /// Nobody in particular.
    None,
    /// A user and a password by SASL's DIGEST-MD5, as brokers log in.
    Sasl(String, Secret),
    /// The same by ZooKeeper's scheme `digest`.
    Digest(String, Secret),
}

/// What was read, secrets included.
#[derive(Clone, Default)]
pub struct Znodes {
    /// By their paths below the chroot. What is not looked into is there without its data and children.
    pub data: BTreeMap<String, Vec<u8>>,
    /// Those that ZooKeeper did not give.
    pub unreadable: Vec<Fault>,
}

impl fmt::Debug for Znodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} znodes", self.data.len())
    }
}

impl Znodes {
    /// Whether a znode is there, or may be: below one that could not be read.
    pub(crate) fn has(&self, path: &str) -> bool {
        let is_above = |fault: &Fault| format!("{path}/").starts_with(&format!("{}/", fault.path));
        self.data.contains_key(path) || self.unreadable.iter().any(is_above)
    }

    /// Reads all that Apache Kafka keeps at `connect`, which is what its brokers have as `zookeeper.connect`.
    pub async fn read(connect: &str, login: &Login) -> Result<Znodes, ImportError> {
        let failed = |why: String| ImportError::ZooKeeper {
            connect: connect.to_owned(),
            why,
        };
        let connector = Client::connector().with_session_timeout(SESSION);
        let connector = match login {
            Login::None => connector,
            Login::Sasl(user, password) => connector.with_sasl(SaslOptions::digest_md5(
                user.clone(),
                password.expose().to_owned(),
            )),
            Login::Digest(user, password) => {
                connector.with_auth("digest", format!("{user}:{}", password.expose()).as_bytes())
            }
        };
        let servers: Vec<&str> = connect.split(',').map(str::trim).collect();
        let servers = servers.join(",");
        let session = connector
            .connect(servers.trim_end_matches('/'))
            .await
            .map_err(|it| failed(told(&it)))?;
        // The server that answers may lag behind its leader. If it cannot catch up, the reads will say why.
        let _ = session.sync("/").await;
        let znodes = walk(&session).await.map_err(failed)?;
        if znodes.data.contains_key("/brokers") || !znodes.unreadable.is_empty() {
            return Ok(znodes);
        }
        let paths = znodes.data.keys().skip(1).take(10);
        let found = paths.fold(String::new(), |all, path| {
            format!("{all} {}", path.escape_debug())
        });
        Err(failed(format!(
            "/brokers not found; include the chroot, as in the source brokers' zookeeper.connect (found:{})",
            if found.is_empty() { " nothing" } else { &found }
        )))
    }
}

fn told(error: &Error) -> String {
    match error {
        Error::NoHosts | Error::Timeout => "no server responded; TLS ports are not supported".to_owned(),
        Error::AuthFailed => "authentication failed; check the user and password".to_owned(),
        Error::NoAuth => {
            "not authorized to read the znode; authenticate with the brokers' credentials".to_owned()
        }
        Error::ConnectionLoss | Error::SessionExpired => format!("{error}; retry"),
        _ => error.to_string(),
    }
}

async fn walk(session: &Client) -> Result<Znodes, String> {
    let (mut znodes, mut bytes) = (Znodes::default(), 0);
    let (mut waiting, mut asked) = (vec!["/".to_owned()], FuturesUnordered::new());
    loop {
        while asked.len() < IN_FLIGHT
            && let Some(path) = waiting.pop()
        {
            asked.push(async move { (visit(session, &path).await, path) });
        }
        match asked.next().await {
            None => return Ok(znodes),
            Some((Ok((data, children)), path)) => {
                let parent = path.trim_end_matches('/');
                bytes += data.len();
                for child in children {
                    bytes += 2 * size_of::<String>() + parent.len() + child.len();
                    if bytes > BYTES_MAX {
                        return Err("over 2 GiB of znode data, too much for a Kafka cluster".to_owned());
                    }
                    waiting.push(format!("{parent}/{child}"));
                }
                znodes.data.insert(path, data);
            }
            // It was deleted since its parent was listed.
            Some((Err(Error::NoNode), _)) => {}
            Some((
                Err(error @ (Error::NoAuth | Error::BadArguments(_) | Error::UnmarshalError { .. })),
                path,
            )) => {
                let why = told(&error);
                znodes.unreadable.push(Fault { path, why });
            }
            Some((Err(error), path)) => return Err(format!("at {}: {}", path.escape_debug(), told(&error))),
        }
    }
}

/// The data and the children of a znode.
async fn visit(session: &Client, path: &str) -> Result<(Vec<u8>, Vec<String>), Error> {
    if !place(path).is_read() {
        return Ok(Default::default());
    }
    let once = || async {
        let (data, stat) = session.get_data(path).await?;
        match stat.num_children {
            0 => Ok((data, Vec::new())),
            _ => Ok((data, session.list_children(path).await?)),
        }
    };
    for tried in 1..TRIES {
        match once().await {
            Err(Error::ConnectionLoss | Error::Throttled | Error::SessionMoved) => {
                tokio::time::sleep(Duration::from_millis(100) * tried).await;
            }
            outcome => return outcome,
        }
    }
    once().await
}
