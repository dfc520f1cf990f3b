//! One session with the ensemble, under the cluster's path; and the writes of a controller, which are fenced.

use std::time::{Duration, Instant};

use model::LeaderEpoch;
use zookeeper_client::{
    Acl, Acls, Client, CreateMode, CreateOptions, Error, MultiWriteError, MultiWriter, Permission,
    SaslOptions, Stat,
};

use crate::znodes::{
    self, BROKERS, CLUSTER_ID, CONTROLLER_EPOCH, LOG, OWN, PARTS, REQUEST_BYTES, SNAPSHOTS, TOPICS,
};
use crate::{EnsembleError, Settings};

/// For how long a node that stops waits until the ensemble has heard of it.
const LAST_WORDS: Duration = Duration::from_secs(1);

static READ_BY_ALL: [Acl; 2] = [
    Acl::new_const(Permission::ALL, "auth", ""),
    Acl::new_const(Permission::READ, "world", "anyone"),
];

/// See the module.
#[derive(Clone)]
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) began: Instant,
    sets_acls: bool,
}

/// A change of a persistent znode.
pub(crate) enum Write {
    Create(String, Vec<u8>),
    Set(String, Vec<u8>),
    Delete(String),
}

impl Session {
    pub(crate) async fn open(settings: &Settings) -> Result<Session, EnsembleError> {
        let at = settings.connect.find('/').unwrap_or(settings.connect.len());
        let (servers, path) = settings.connect.split_at(at);
        let mut connector = Client::connector().with_session_timeout(settings.session_timeout);
        if let Some((user, password)) = settings.login.clone() {
            connector = connector.with_sasl(SaslOptions::digest_md5(user, password));
        }
        let client = connector.connect(servers).await.map_err(|error| match error {
            Error::AuthFailed => EnsembleError::Refused(error),
            error => EnsembleError::Unreachable(servers.to_owned(), error),
        })?;
        let mut session = Session {
            client,
            began: Instant::now(),
            sets_acls: settings.sets_acls,
        };
        let path = path.trim_end_matches('/');
        if !path.is_empty() {
            session.client.sync("/").await?;
            if session.client.check_stat(path).await?.is_none() {
                let options = session.options(CreateMode::Persistent, path);
                session.client.mkdir(path, &options).await?;
            }
            let within = session.client.chroot(path.to_owned());
            session.client = within.map_err(|_| EnsembleError::Damaged(path.to_owned()))?;
        }
        Ok(session)
    }

    /// Its ephemeral znodes go at once, if the ensemble can be reached and no clone is left.
    pub(crate) async fn close(self) {
        let mut state = self.client.state_watcher();
        drop(self);
        let closed = async {
            while !state.state().is_terminated() {
                state.changed().await;
            }
        };
        let _ = tokio::time::timeout(LAST_WORDS, closed).await;
    }

    pub(crate) fn is_over(&self) -> bool {
        self.client.state().is_terminated()
    }

    /// How a znode is made. The metadata log has credentials and passwords, and is nobody else's to read.
    pub(crate) fn options(&self, mode: CreateMode, path: &str) -> CreateOptions<'static> {
        let is_secret = [LOG, SNAPSHOTS, PARTS].iter().any(|own| path.starts_with(own));
        mode.with_acls(match (self.sets_acls, is_secret) {
            (false, _) => Acls::anyone_all(),
            (true, false) => Acls::new(&READ_BY_ALL),
            (true, true) => Acls::creator_all(),
        })
    }

    /// Closes a path that somebody has made beforehand: who may create and delete under it can replace `/controller`.
    /// The root is other applications' too, and stays as it is.
    pub(crate) async fn guard_path(&self) -> Result<(), EnsembleError> {
        if !self.sets_acls || self.client.path() == "/" {
            return Ok(());
        }
        let (acls, _) = self.client.get_acl("/").await?;
        let is_open = |acl: &Acl| acl.scheme() == "world" && acl.permission() != Permission::READ;
        if acls.iter().any(is_open) {
            let kept = acls.into_iter().filter(|acl| acl.scheme() != "world");
            let closed: Vec<Acl> = kept.chain(READ_BY_ALL.clone()).collect();
            self.client.set_acl("/", &closed, None).await?;
        }
        Ok(())
    }

    /// The content of a znode, if there is one.
    pub(crate) fn read(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<Option<(Vec<u8>, Stat)>, EnsembleError>> {
        let read = self.client.get_data(path);
        async {
            match read.await {
                Err(Error::NoNode) => Ok(None),
                read => Ok(Some(read?)),
            }
        }
    }

    /// The id of the cluster that is here. Where there is none, one is begun with `new`, whole or not at all.
    pub(crate) async fn found(&self, new: &str) -> Result<String, EnsembleError> {
        if let Some(id) = self.cluster_id().await? {
            return Ok(id);
        }
        let mut all = self.client.new_multi_writer();
        let mut add =
            |path, data: &[u8]| all.add_create(path, data, &self.options(CreateMode::Persistent, path));
        for path in [
            OWN, LOG, SNAPSHOTS, PARTS, "/cluster", "/brokers", BROKERS, TOPICS,
        ] {
            add(path, &[])?;
        }
        add(CLUSTER_ID, &znodes::cluster_id(new))?;
        add(CONTROLLER_EPOCH, b"0")?;
        match all.commit().await.map_err(Error::from) {
            Ok(_) | Err(Error::NodeExists) => self.cluster_id().await?.ok_or(EnsembleError::Foreign),
            Err(error) => Err(error.into()),
        }
    }

    /// The id of the cluster, if one of ours is here. What is read afterwards is at least as new as the call.
    pub(crate) async fn cluster_id(&self) -> Result<Option<String>, EnsembleError> {
        self.client.sync("/").await?;
        // In this order: a cluster of ours may be begun in between.
        let has_brokers = self.client.check_stat(BROKERS).await?.is_some();
        // `/gracchus` alone proves nothing: it may be the chroot of a cluster of ours beside Kafka's znodes.
        if has_brokers && self.client.check_stat(LOG).await?.is_none() {
            return Err(EnsembleError::Foreign);
        }
        if self.client.check_stat(OWN).await?.is_none() {
            return Ok(None);
        }
        let id = self.read(CLUSTER_ID).await?;
        let id = id.and_then(|(data, _)| znodes::text_in(&data, "id"));
        id.map(Some).ok_or(EnsembleError::Damaged(CLUSTER_ID.to_owned()))
    }

    /// The epoch of the last controller that was elected.
    pub(crate) async fn fence(&self) -> Result<Fence, EnsembleError> {
        let fence = self.read(CONTROLLER_EPOCH).await?.and_then(|(data, stat)| {
            Some(Fence {
                session: self.clone(),
                epoch: LeaderEpoch(std::str::from_utf8(&data).ok()?.trim().parse().ok()?),
                version: stat.version,
            })
        });
        fence.ok_or(EnsembleError::Damaged(CONTROLLER_EPOCH.to_owned()))
    }
}

/// Writes that count only for as long as no further controller was elected.
pub(crate) struct Fence {
    pub(crate) session: Session,
    pub(crate) epoch: LeaderEpoch,
    /// That of `/controller_epoch` while it says this epoch.
    pub(crate) version: i32,
}

impl Fence {
    /// Carries writes out in their order, as many at a time as a request holds.
    pub(crate) async fn write(&self, writes: Vec<Write>) -> Result<(), EnsembleError> {
        let (mut some, mut bytes) = (self.begin()?, 0);
        for write in &writes {
            // With its ACLs and its frame; the cluster's path stands before its own.
            let size = 128 + self.session.client.path().len() + write.size();
            if bytes > 0 && bytes + size > REQUEST_BYTES {
                commit(std::mem::replace(&mut some, self.begin()?)).await?;
                bytes = 0;
            }
            bytes += size;
            match write {
                Write::Create(path, data) => {
                    some.add_create(path, data, &self.session.options(CreateMode::Persistent, path))?;
                }
                Write::Set(path, data) => some.add_set_data(path, data, None)?,
                Write::Delete(path) => some.add_delete(path, None)?,
            }
        }
        match bytes {
            0 => Ok(()),
            _ => commit(some).await,
        }
    }

    fn begin(&self) -> Result<MultiWriter<'_>, EnsembleError> {
        let mut writer = self.session.client.new_multi_writer();
        writer.add_check_version(CONTROLLER_EPOCH, self.version)?;
        Ok(writer)
    }
}

impl Write {
    fn size(&self) -> usize {
        match self {
            Write::Create(path, data) | Write::Set(path, data) => path.len() + data.len(),
            Write::Delete(path) => path.len(),
        }
    }
}

async fn commit(mut writer: MultiWriter<'_>) -> Result<(), EnsembleError> {
    match writer.commit().await {
        Ok(_) => Ok(()),
        Err(MultiWriteError::OperationFailed {
            index: 0,
            source: Error::BadVersion,
        }) => Err(EnsembleError::Deposed),
        Err(error) => Err(error.into()),
    }
}
