//! Who has a port that a listener wants, as far as the system tells this process.

use std::fmt;
use std::path::Path;

/// The state of a socket that listens, in the tables of the kernel. The local end of a connection keeps a port too.
const LISTENING: &str = "0A";

/// The process that keeps a port from being listened on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PortHolder {
    /// This one.
    Process {
        /// Its name.
        name: String,
        /// Its number.
        pid: u32,
    },
    /// One that is not seen from here: it belongs to another user, or is in another container.
    Unknown,
}

impl fmt::Display for PortHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PortHolder::Process { name, pid } => write!(f, "{name} (process {pid})"),
            PortHolder::Unknown => f.write_str("an unknown process (run `ss -tanp` as root to find it)"),
        }
    }
}

impl PortHolder {
    /// Looks through the tables of the kernel; only when a port is in use already, since that takes a while.
    pub(super) fn of(port: u16) -> PortHolder {
        let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(std::fs::read_to_string);
        let sockets = |of: fn(&str) -> bool| -> Vec<String> {
            let tables = tables.iter().flatten();
            tables.flat_map(|table| sockets(table, port, of)).collect()
        };
        PortHolder::with_one(&sockets(|state| state == LISTENING))
            .or_else(|| PortHolder::with_one(&sockets(|_| true)))
            .unwrap_or(PortHolder::Unknown)
    }

    /// A process that has one of the sockets.
    fn with_one(sockets: &[String]) -> Option<PortHolder> {
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let found = processes.filter_map(|process| {
            let pid = process.file_name().to_str()?.parse().ok()?;
            let path = process.path();
            has_one(&path, sockets).then(|| {
                let name = std::fs::read_to_string(path.join("comm")).unwrap_or_default();
                let name = name.trim().to_owned();
                PortHolder::Process { name, pid }
            })
        });
        { found }.next()
    }
}

/// The names of the sockets in some states that have a port, as the descriptors of their processes link to them.
fn sockets(table: &str, port: u16, is_wanted: fn(&str) -> bool) -> Vec<String> {
    let port = format!(":{port:04X}");
    let lines = table
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>());
    let found = lines.filter_map(|columns| match columns.as_slice() {
        [_, local, _, state, _, _, _, _, _, inode, ..] if local.ends_with(&port) && is_wanted(state) => {
            Some(format!("socket:[{inode}]"))
        }
        _ => None,
    });
    found.collect()
}

fn has_one(process: &Path, sockets: &[String]) -> bool {
    let descriptors = std::fs::read_dir(process.join("fd"))
        .into_iter()
        .flatten()
        .flatten();
    let mut links = descriptors.filter_map(|descriptor| std::fs::read_link(descriptor.path()).ok());
    links.any(|link| sockets.iter().any(|socket| link.as_os_str() == socket.as_str()))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn who_listens_is_found_by_the_port() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        let PortHolder::Process { pid, .. } = PortHolder::of(port) else {
            panic!("this process has the port {port}");
        };
        assert_eq!(pid, std::process::id());
        drop(socket);
        assert_eq!(PortHolder::of(0), PortHolder::Unknown);
    }

    #[test]
    fn the_local_end_of_a_connection_keeps_a_port_and_its_process_is_found() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let connection = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let port = connection.local_addr().unwrap().port();
        let holder = PortHolder::of(port);
        assert!(
            matches!(&holder, PortHolder::Process { pid, .. } if *pid == std::process::id()),
            "{holder}"
        );
        assert!(
            !PortHolder::Unknown.to_string().contains("user"),
            "nobody knows whose it is"
        );
    }
}
