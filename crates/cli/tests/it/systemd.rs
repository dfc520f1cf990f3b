//! A node under a service manager.

use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use crate::growing::Site;

#[test]
fn a_node_reports_readiness_once_it_serves() {
    let site = Site::new();
    let path = site.path("notify");
    let manager = UnixDatagram::bind(&path).unwrap();
    manager.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let _node = site.start_with(1, "", &[("NOTIFY_SOCKET", &path)]);
    let mut message = [0; 64];
    let length = manager.recv(&mut message).unwrap();
    assert_eq!(&message[..length], b"READY=1\n");
    site.run("topic create t").ok();
}
