//! Running the binary: commands to their end, and `gracchus dev` for as long as a test lasts.

use std::io::{BufRead as _, BufReader, Lines, Seek as _, Write as _};
use std::net::TcpStream;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_gracchus");

/// What a command came to.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Done {
    pub(crate) fn of(output: Output) -> Done {
        Done {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// The output of a command that succeeded.
    #[track_caller]
    pub(crate) fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }
}

/// Starts the binary with these arguments.
pub(crate) fn begin(arguments: &[&str]) -> Child {
    Command::new(BINARY)
        .args(arguments)
        .env_remove("GRACCHUS_BOOTSTRAP_SERVER")
        .env_remove("GRACCHUS_COMMAND_CONFIG")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Runs the binary with these arguments and this input.
pub(crate) fn run(arguments: &[&str], input: &str) -> Done {
    let mut child = begin(arguments);
    // A command that does not read its input may be gone already.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    Done::of(child.wait_with_output().unwrap())
}

/// The same until it has reached a broker: with TLS and a login, a busy machine may take longer to connect than a tool waits.
pub(crate) fn run_connected(arguments: &[&str], input: &str) -> Done {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let done = run(arguments, input);
        if !done.err.contains("error: no broker is reachable") || Instant::now() > deadline {
            return done;
        }
    }
}

/// `gracchus dev` on a port of its own, in a folder of its own.
pub(crate) struct Dev {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// What it logged before it greeted.
    pub(crate) log: Vec<String>,
    pub(crate) server: String,
    pub(crate) greeting: Vec<String>,
    pub(crate) folder: TempDir,
}

impl Dev {
    pub(crate) fn start() -> Dev {
        Dev::start_in(tempfile::tempdir().unwrap())
    }

    /// Starts in a folder that another one may have left.
    pub(crate) fn start_in(folder: TempDir) -> Dev {
        Dev::start_again(folder, &[])
    }

    /// The same with further arguments.
    pub(crate) fn start_again(folder: TempDir, arguments: &[&str]) -> Dev {
        Dev::start_as(Command::new(BINARY), folder, arguments)
    }

    /// Starts with at most so many open files.
    pub(crate) fn start_with_descriptors(most: usize) -> Dev {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("ulimit -n {most}; exec \"$0\" \"$@\""), BINARY]);
        Dev::start_as(shell, tempfile::tempdir().unwrap(), &[])
    }

    /// Starts with further arguments.
    pub(crate) fn start_with(arguments: &[&str]) -> Dev {
        Dev::start_as(Command::new(BINARY), tempfile::tempdir().unwrap(), arguments)
    }

    /// The same with a variable in its environment.
    pub(crate) fn start_with_variable(name: &str, value: &str, arguments: &[&str]) -> Dev {
        let mut command = Command::new(BINARY);
        command.env(name, value);
        Dev::start_as(command, tempfile::tempdir().unwrap(), arguments)
    }

    fn start_as(mut command: Command, folder: TempDir, arguments: &[&str]) -> Dev {
        let data_dir = folder.path().join("data");
        let mut child = command
            .args(["dev", "--host", "127.0.0.1", "--port", "0", "--data-dir"])
            .arg(&data_dir)
            .args(arguments)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (mut greeting, mut log): (Vec<String>, Vec<String>) = Default::default();
        while !greeting
            .last()
            .is_some_and(|line| line.contains("--from-beginning"))
        {
            let line = lines.next().expect("dev says what it did").unwrap();
            let is_greeting =
                !greeting.is_empty() || line.starts_with("created ") || line.starts_with("opened ");
            if is_greeting { &mut greeting } else { &mut log }.push(line);
        }
        let serving = greeting[1].strip_prefix("serving ").unwrap();
        let server = serving.split(';').next().unwrap().to_owned();
        Dev {
            child,
            lines,
            log,
            server,
            greeting,
            folder,
        }
    }

    /// The next line of the log.
    pub(crate) fn logged(&mut self) -> String {
        self.lines.next().expect("dev is running").unwrap()
    }

    /// Runs a command of `gracchus` on this broker.
    pub(crate) fn run(&self, arguments: &[&str]) -> Done {
        self.run_with(arguments, "")
    }

    pub(crate) fn run_with(&self, arguments: &[&str], input: &str) -> Done {
        let server = ["-b", &self.server];
        run(&[arguments, &server].concat(), input)
    }

    /// Runs a command on a machine whose clock shows the time of this zone.
    pub(crate) fn run_in_zone(&self, zone: &str, arguments: &[&str]) -> Done {
        let mut command = Command::new(BINARY);
        command.env("TZ", zone).args(arguments);
        Done::of(command.args(["-b", &self.server]).output().unwrap())
    }

    /// Begins a command that goes on by itself.
    pub(crate) fn begin(&self, arguments: &[&str]) -> Child {
        begin(&[arguments, &["-b", &self.server]].concat())
    }

    /// Runs a command that reads this file.
    pub(crate) fn run_from(&self, arguments: &[&str], input: &[u8]) -> Done {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(input).unwrap();
        file.rewind().unwrap();
        let output = Command::new(BINARY)
            .args(arguments)
            .args(["-b", &self.server])
            .stdin(file)
            .output();
        Done::of(output.unwrap())
    }

    /// The memory that it has of the system, in megabytes.
    pub(crate) fn resident_megabytes(&self) -> usize {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kilobytes = line.unwrap().trim().trim_end_matches(" kB");
        kilobytes.parse::<usize>().unwrap() / 1024
    }

    pub(crate) fn has_thread(&self, prefix: &str) -> bool {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.child.id())).unwrap();
        let mut names = threads.flat_map(|it| std::fs::read_to_string(it?.path().join("comm")));
        names.any(|name| name.starts_with(prefix))
    }

    /// Lets the broker have so many files open more than it has now.
    pub(crate) fn leave_descriptors(&self, more: usize) {
        let id = self.child.id();
        let open = std::fs::read_dir(format!("/proc/{id}/fd")).unwrap().count();
        let limit = format!("--nofile={0}:{0}", open + more);
        let status = Command::new("prlimit")
            .args(["--pid", &id.to_string(), &limit])
            .status();
        assert!(status.unwrap().success());
    }

    /// How many segment files of a topic the broker has open.
    pub(crate) fn open_segments(&self, topic: &str) -> usize {
        let descriptors = std::fs::read_dir(format!("/proc/{}/fd", self.child.id())).unwrap();
        let files = descriptors.flatten().flat_map(|it| std::fs::read_link(it.path()));
        let is_of_topic = |file: &str| file.contains(&format!("/data/{topic}-")) && file.ends_with(".log");
        files.filter(|file| is_of_topic(&file.to_string_lossy())).count()
    }

    /// Has the broker stand still: it takes connections and answers nothing.
    pub(crate) fn freeze(&self) {
        signal("-STOP", &self.child);
    }

    /// Runs one of Kafka's scripts on this broker.
    pub(crate) fn script(&self, arguments: &[&str], input: &str) -> Done {
        let server = ["--bootstrap-server", &self.server];
        run(&[arguments, &server].concat(), input)
    }

    /// Sends SIGTERM: the log comes to its end.
    pub(crate) fn begin_stop(&self) {
        terminate(&self.child);
    }

    /// Sends SIGTERM and waits; the exit code, and the folder for the next one.
    pub(crate) fn stop(mut self) -> (i32, TempDir) {
        terminate(&self.child);
        let code = self.child.wait().unwrap().code().unwrap_or(-1);
        let folder = std::mem::replace(&mut self.folder, tempfile::tempdir().unwrap());
        (code, folder)
    }

    /// Sends SIGKILL, and returns its directory.
    pub(crate) fn kill(mut self) -> TempDir {
        std::mem::replace(&mut self.folder, tempfile::tempdir().unwrap())
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends SIGTERM.
pub(crate) fn terminate(child: &Child) {
    signal("-TERM", child);
}

fn signal(name: &str, child: &Child) {
    // The shell's own: not every system has the program.
    let status = Command::new("sh")
        .args(["-c", &format!("kill {name} {}", child.id())])
        .status();
    assert!(status.unwrap().success());
}

/// `gracchus server` on the folder of a [`Dev`] that was stopped, until it is dropped.
pub(crate) struct Server {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// What it logged until it served.
    pub(crate) log: Vec<String>,
    pub(crate) server: String,
}

impl Server {
    pub(crate) fn start(folder: &TempDir, settings: &[&str]) -> Server {
        let port = free_port();
        let dir = folder.path().join("data").display().to_string();
        let file = folder.path().join("server.properties");
        let least = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
             listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:0\nlog.dirs={dir}\n"
        );
        std::fs::write(&file, least + &settings.join("\n")).unwrap();
        let mut child = Command::new(BINARY)
            .arg("server")
            .arg(&file)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut log = Vec::new();
        while !log
            .last()
            .is_some_and(|line: &String| line.ends_with("Kafka Server started"))
        {
            log.push(lines.next().expect("the server starts").unwrap());
        }
        Server {
            child,
            lines,
            log,
            server: format!("127.0.0.1:{port}"),
        }
    }

    /// The next line of the log.
    pub(crate) fn logged(&mut self) -> String {
        self.lines.next().expect("the server is running").unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// `gracchus server` with two log directories in a folder.
pub(crate) struct TwoDisks {
    pub(crate) folder: TempDir,
}

impl TwoDisks {
    /// Formats them.
    pub(crate) fn format() -> TwoDisks {
        let disks = TwoDisks {
            folder: tempfile::tempdir().unwrap(),
        };
        let file = disks.folder.path().join("format.properties");
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
             listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n{}\n",
            disks.setting()
        );
        std::fs::write(&file, text).unwrap();
        let file = file.to_str().unwrap();
        run(
            &["storage", "format", "--standalone", "-t", "two", "-c", file],
            "",
        )
        .ok();
        disks
    }

    pub(crate) fn second(&self) -> std::path::PathBuf {
        self.folder.path().join("second")
    }

    pub(crate) fn setting(&self) -> String {
        let first = self.folder.path().join("data");
        format!("log.dirs={},{}", first.display(), self.second().display())
    }

    pub(crate) fn start(&self) -> Server {
        Server::start(
            &self.folder,
            &[&self.setting(), "offsets.topic.replication.factor=1"],
        )
    }
}

/// A port that is free, as are those of a cluster of four from there. It lies below those that the system gives to connections,
/// which would take it while a node is restarted.
pub(crate) fn free_port() -> u16 {
    let firsts = (10_000..25_000_u16).filter(|first| first % 400 < 100 && first.is_multiple_of(4));
    let is_free = |&first: &u16| {
        // Asked by connecting: a socket that is bound here may live on in a child that another test is just starting.
        let mut ports = (0..4).flat_map(|id| [0, 100, 200, 300].map(|offset| first + offset + id));
        claim(first) && ports.all(|port| TcpStream::connect(("127.0.0.1", port)).is_err())
    };
    // Not those of the process that has just ended.
    let skipped = usize::try_from(std::process::id() % 1_250).unwrap();
    firsts.cycle().skip(skipped).find(is_free).unwrap()
}

/// Makes the ports from `first` on those of this process until it ends, unless they were claimed before. That nobody listens
/// is not enough: the nodes of a test in another process may be down, or not started yet.
fn claim(first: u16) -> bool {
    let name = SocketAddr::from_abstract_name(format!("gracchus-test-ports-{first}")).unwrap();
    UnixDatagram::bind_addr(&name).map(std::mem::forget).is_ok()
}

#[test]
fn ports_that_were_given_out_are_claimed_though_nobody_listens() {
    assert!(!claim(free_port()));
}
