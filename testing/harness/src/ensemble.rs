//! Three servers of Debian's ZooKeeper on this machine, and ZooKeeper's own command line.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::node::fresh_dir;
use crate::ports::free_block;
use crate::program::{Owned, append_to};
use crate::time::retry;

/// How many servers there are. They are counted from 0.
pub const SERVERS: usize = 3;
const CLASSES: &str = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar";
const COMMAND_LINE: &str = "/usr/share/zookeeper/bin/zkCli.sh";
const SMALL: [&str; 4] = [
    "-Xmx256m",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
];
/// A short tick, so that sessions end on time, and many of them, so that busy processors end no quorum.
const SETTINGS: &str = "tickTime=250\ninitLimit=120\nsyncLimit=40\nminSessionTimeout=1000\nmaxSessionTimeout=60000\n\
    maxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=*\npreAllocSize=1024\n\
    clientPortAddress=127.0.0.1\nauthProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n";
/// The one user that the servers know by DIGEST-MD5, and its password. Nobody has to log in.
pub const USER: (&str, &str) = ("kafka", "kafka-secret");
const START_MAX: Duration = Duration::from_secs(180);

/// Servers that do not outlive this.
pub struct Ensemble {
    home: PathBuf,
    /// The first of three ports for clients; three for the quorum and three for elections follow.
    port: usize,
    servers: [Option<Owned>; SERVERS],
}

impl Ensemble {
    /// Empties a folder, starts the servers under it, and waits until all serve.
    pub fn start(home: &Path) -> Result<Ensemble> {
        ensure!(
            Path::new(COMMAND_LINE).exists(),
            "no {COMMAND_LINE}: install Debian's package zookeeper"
        );
        let mut ensemble = Ensemble {
            home: fresh_dir(home)?,
            port: free_block(24_000..25_000, 10, 0..9)?.into(),
            servers: [const { None }; SERVERS],
        };
        let (user, password) = USER;
        let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
        let logins = format!(
            "Server {{ {module} user_{user}=\"{password}\"; }};\n\
             Client {{ {module} username=\"{user}\" password=\"{password}\"; }};\n"
        );
        fs::write(ensemble.logins(), logins)?;
        ensemble.start_empty()?;
        Ok(ensemble)
    }

    /// Kills the servers, and starts them at the same addresses with nothing in them.
    pub fn start_empty(&mut self) -> Result<()> {
        (0..SERVERS).try_for_each(|server| self.kill(server))?;
        let peer = |server| {
            let port = self.port + SERVERS + server;
            format!("server.{}=127.0.0.1:{port}:{}\n", server + 1, port + SERVERS)
        };
        let peers = (0..SERVERS).map(peer).collect::<Vec<_>>().concat();
        for server in 0..SERVERS {
            let data = fresh_dir(&self.home.join(format!("data-{server}")))?;
            fs::write(data.join("myid"), (server + 1).to_string())?;
            let own = format!("dataDir={}\nclientPort={}\n", data.display(), self.port + server);
            fs::write(self.file(server, "cfg"), [SETTINGS, &peers, &own].concat())?;
            self.launch(server)?;
        }
        self.wait_until_serving()
    }

    /// The same, and what they held is kept for [`Ensemble::start_with_what_was_kept`].
    pub fn start_empty_and_keep(&mut self) -> Result<()> {
        self.rename_data("data", "kept")?;
        self.start_empty()
    }

    /// Kills the servers, and starts them with that.
    pub fn start_with_what_was_kept(&mut self) -> Result<()> {
        self.rename_data("kept", "data")?;
        (0..SERVERS).try_for_each(|server| self.launch(server))?;
        self.wait_until_serving()
    }

    fn rename_data(&mut self, from: &str, to: &str) -> Result<()> {
        (0..SERVERS).try_for_each(|server| self.kill(server))?;
        (0..SERVERS).try_for_each(|server| {
            let to = fresh_dir(&self.home.join(format!("{to}-{server}")))?;
            Ok(fs::rename(self.home.join(format!("{from}-{server}")), to)?)
        })
    }

    /// The address of one server.
    pub fn address(&self, server: usize) -> String {
        format!("127.0.0.1:{}", self.port + server)
    }

    /// All addresses, as `zookeeper.connect` begins.
    pub fn connect(&self) -> String {
        let addresses: Vec<_> = (0..SERVERS).map(|server| self.address(server)).collect();
        addresses.join(",")
    }

    /// A JAAS file whose section `Client` logs in as [`USER`].
    pub fn logins(&self) -> PathBuf {
        self.home.join("jaas.conf")
    }

    fn file(&self, server: usize, extension: &str) -> PathBuf {
        self.home.join(format!("server-{server}.{extension}"))
    }

    /// Starts a server anew, without waiting for it: alone it never serves.
    pub fn launch(&mut self, server: usize) -> Result<()> {
        self.kill(server)?;
        let log = append_to(&self.file(server, "log"))?;
        let mut java = Command::new("java");
        java.args(SMALL)
            .arg(self.login_flag())
            .args(["-Dzookeeper.jmx.log4j.disable=true", "-cp", CLASSES])
            .arg("-Dorg.slf4j.simpleLogger.showDateTime=true")
            .arg("-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS")
            .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
            .arg(self.file(server, "cfg"));
        self.servers[server] = Some(Owned::spawn(&mut java, log)?);
        Ok(())
    }

    fn login_flag(&self) -> String {
        format!("-Djava.security.auth.login.config={}", self.logins().display())
    }

    /// Ends a server at once (SIGKILL), if it runs.
    pub fn kill(&mut self, server: usize) -> Result<()> {
        self.servers[server].take().map_or(Ok(()), |mut it| it.kill())
    }

    /// Kills a server, starts it again, and waits until all that run serve.
    pub fn restart(&mut self, server: usize) -> Result<()> {
        self.launch(server)?;
        self.wait_until_serving()
    }

    /// Sends a server a signal: `STOP` and `CONT` have it stand still and go on.
    pub fn signal(&self, server: usize, signal: Signal) -> Result<()> {
        let running = self.servers[server].as_ref().context("the server does not run")?;
        Ok(kill_process(Pid::from_child(&running.0), signal)?)
    }

    /// Waits until every server that runs leads or follows.
    pub fn wait_until_serving(&self) -> Result<()> {
        let mut running = (0..SERVERS).filter(|server| self.servers[*server].is_some());
        running.try_for_each(|server| {
            retry(START_MAX, Duration::from_millis(100), || self.mode(server))
                .map(drop)
                .with_context(|| format!("see {}", self.file(server, "log").display()))
        })
    }

    /// The server that leads, as soon as one does.
    pub fn leader(&self) -> Result<usize> {
        retry(START_MAX, Duration::from_millis(100), || {
            (0..SERVERS)
                .find(|server| self.mode(*server).is_ok_and(|mode| mode == "leader"))
                .context("no server of ZooKeeper leads")
        })
    }

    fn mode(&self, server: usize) -> Result<String> {
        let mut connection = TcpStream::connect(self.address(server)).context("ZooKeeper does not listen")?;
        connection.set_read_timeout(Some(Duration::from_secs(2)))?;
        connection.write_all(b"srvr")?;
        let mut said = String::new();
        connection.read_to_string(&mut said)?;
        let mode = said.lines().find_map(|line| line.strip_prefix("Mode: "));
        Ok(mode.context("ZooKeeper does not serve")?.to_owned())
    }

    /// Gives commands such as `get /controller` to one `zkCli.sh`, as nobody, and yields what it said to each. A complaint
    /// (`Node does not exist: /controller`) is an answer like another.
    pub fn command_line(&self, commands: &[&str]) -> Result<Vec<String>> {
        self.run_command_line("", commands)
    }

    /// The same as [`USER`].
    pub fn command_line_as_user(&self, commands: &[&str]) -> Result<Vec<String>> {
        self.run_command_line(&self.login_flag(), commands)
    }

    fn run_command_line(&self, flag: &str, commands: &[&str]) -> Result<Vec<String>> {
        // What `version` prints parts the answers. The first command waits for the session, and takes what is said of that.
        const PARTING: &str = "ZooKeeper CLI version";
        let lines = [&["sync /", "whoami"], commands, &["quit\n"]]
            .concat()
            .join("\nversion\n");
        let mut child = Command::new("sh")
            .args(["-c", "exec timeout 180 \"$0\" -server \"$1\" 2>&1", COMMAND_LINE])
            .arg(self.connect())
            .env("CLIENT_JVMFLAGS", format!("{} {flag}", SMALL.join(" ")))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut input = child.stdin.take().context("the input is a pipe")?;
        std::thread::spawn(move || input.write_all(lines.as_bytes()));
        let output = child.wait_with_output()?;
        let said = String::from_utf8_lossy(&output.stdout);
        let answer = |part: &str| {
            // Each part begins with the rest of the parting line; prompts repeat the commands.
            let lines = part.lines().skip(1).filter(|line| !line.starts_with("[zk: "));
            lines.collect::<Vec<_>>().join("\n")
        };
        let parts: Vec<String> = said.split(PARTING).skip(2).map(answer).collect();
        ensure!(parts.len() > commands.len(), "zkCli.sh ended early: {said}");
        Ok(parts.into_iter().take(commands.len()).collect())
    }
}
