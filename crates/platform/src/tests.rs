//! What both platforms must do alike.

use std::io::{Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::process::Stdio;

use super::*;

fn both() -> [&'static dyn Platform; 2] {
    [current(), &Portable]
}

#[test]
#[cfg(target_os = "linux")]
fn the_variable_forces_the_portable_calls() {
    let is_forced = std::env::var("GRACCHUS_PORTABLE").is_ok_and(|value| value == "1");
    assert_eq!(current().timer().is_err(), is_forced);
}

#[test]
fn a_file_is_sent_from_a_position_up_to_its_end() {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(b"0123456789").unwrap();
    for platform in both() {
        let (sender, mut receiver) = UnixStream::pair().unwrap();
        let head = [IoSlice::new(b"a"), IoSlice::new(b"b")];
        assert_eq!(platform.send(sender.as_fd(), &head, Follows::More).unwrap(), 2);
        let send = |(position, count)| platform.send_file(sender.as_fd(), file.as_fd(), position, count);
        assert_eq!([(2, 3), (8, 5), (10, 1)].map(|it| send(it).unwrap()), [3, 2, 0]);
        drop(sender);
        let mut received = String::new();
        receiver.read_to_string(&mut received).unwrap();
        assert_eq!(received, "ab23489");
    }
}

#[test]
fn a_process_is_known_by_its_argument_until_it_ends() {
    for platform in both() {
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo; read line", "my node/1.properties"]);
        let mut child = shell
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let process = Pid::from_child(&child);
        let has = |argument: &str| platform.has_argument(process, argument.as_ref());
        assert!(has("my node/1.properties") && !has("1.properties"));
        assert!(platform.holds_resources(process));
        child.wait().unwrap();
        assert!(!has("my node/1.properties") && !platform.holds_resources(process));
    }
}

#[test]
fn descriptors_and_memory_are_counted() {
    assert!(both().iter().all(|it| it.open_descriptors().unwrap() >= 3));
    assert!(memory_bytes().unwrap() > 64 << 20);
}
