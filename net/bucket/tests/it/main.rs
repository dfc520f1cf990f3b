//! The contract that tiered storage relies on, for the simulator's bucket, a directory and a real server.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use std::collections::BTreeMap;
use std::io::{BufReader, Read as _, Write as _};
use std::sync::Arc;

use bucket::{BucketConfig, ConfigError};
use bytes::Bytes;
use harness::minio::Minio;
use tiering::check::Check;
use tiering::{Bucket, Failure, MemoryBucket};

/// `properties` are lines of server.properties, of which later ones win.
fn open(properties: &str) -> Result<Arc<dyn Bucket>, ConfigError> {
    let given: BTreeMap<_, _> = properties
        .lines()
        .filter_map(|line| line.split_once('='))
        .collect();
    let value = |key: &str| {
        given
            .get(key)
            .or(given.get(key.trim_start_matches("remote.log.storage.")))
    };
    BucketConfig::read(&|key| value(key).map(ToString::to_string))?
        .unwrap()
        .open()
}

async fn keeps_the_contract(bucket: &dyn Bucket) {
    for check in Check::ALL {
        check.run(bucket, 7).await.unwrap();
    }
    assert_eq!(bucket.get("contract/absent").await, Ok(None));
    assert_eq!(
        bucket
            .get_range("contract/absent", 0..1)
            .await
            .unwrap_err()
            .failure,
        Failure::NotFound
    );
    assert_eq!(bucket.list_objects("contract/absent").await, Ok(Vec::new()));
    // Topic ids are Base64 for URLs.
    let (dir, large) = ("contract/-a_Z.1", Bytes::from(vec![7; 9 << 20]));
    let key = format!("{dir}/large");
    bucket.put(&key, large.clone()).await.unwrap();
    assert_eq!(bucket.get_range(&key, 1..9 << 20).await, Ok(large.slice(1..)));
    for range in [1..10 << 20, 10 << 20..11 << 20] {
        let error = bucket.get_range(&key, range).await.unwrap_err();
        assert!(
            error.failure == Failure::WrongSize && error.message.contains(&key),
            "{error}"
        );
    }
    // More than one page of a listing, and more than one request to delete.
    let mut keys: Vec<String> = (0..1_010)
        .map(|number| format!("{dir}/many/{number:04}"))
        .collect();
    for some in keys.chunks(32) {
        futures_util::future::try_join_all(some.iter().map(|key| bucket.put(key, Bytes::from_static(b"x"))))
            .await
            .unwrap();
    }
    assert_eq!(
        bucket.list_objects(&format!("{dir}/many")).await.unwrap().len(),
        keys.len()
    );
    assert_eq!(bucket.list_objects(dir).await.unwrap(), ["large"]);
    assert_eq!(bucket.list_dirs(dir).await.unwrap(), ["many"]);
    keys.push(key);
    bucket.delete(keys).await.unwrap();
    assert_eq!(bucket.list_objects(&format!("{dir}/many")).await, Ok(Vec::new()));
}

#[tokio::test]
async fn the_bucket_in_memory_keeps_the_contract() {
    keeps_the_contract(&MemoryBucket::default()).await;
}

#[tokio::test]
async fn a_directory_keeps_the_contract() {
    let dir = tempfile::tempdir().unwrap();
    keeps_the_contract(&*open(&format!("url=file://{}/new bucket", dir.path().display())).unwrap()).await;
}

#[tokio::test]
async fn a_directory_that_hangs_holds_a_bounded_number_of_requests() {
    let dir = tempfile::tempdir().unwrap();
    let bucket = open(&format!(
        "url=file://{}\nrequest.timeout.ms=300",
        dir.path().display()
    ))
    .unwrap();
    let lock = std::fs::File::create(dir.path().join(".lock")).unwrap();
    lock.lock().unwrap();
    let body = Bytes::from(vec![1; 8]);
    let swaps = (0..32).map(|_| bucket.swap("hangs", Bytes::from_static(b"x"), None));
    assert!(
        futures_util::future::join_all(swaps)
            .await
            .iter()
            .all(Result::is_err)
    );
    let error = bucket.swap("late", body.clone(), None).await.unwrap_err();
    assert!(
        error.message.contains("no response within") && body.is_unique(),
        "{error}"
    );
}

#[tokio::test]
async fn minio_keeps_the_contract_and_its_failures_are_named() {
    if !Minio::is_installed() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut minio = Minio::start(dir.path(), testkit::free_address().to_string()).unwrap();
    let properties = minio.properties();
    let with = |line: &str| open(&format!("{properties}\nremote.log.storage.{line}")).unwrap();
    keeps_the_contract(&*with("url=s3://tiered/a/prefix/")).await;
    let fails = async |line: &str, cause: &str| {
        let error = with(line).get("key").await.expect_err(line);
        assert!(
            error.failure == Failure::Unavailable && error.message.contains(cause),
            "{error}"
        );
    };
    fails("secret.key=wrong", "SignatureDoesNotMatch").await;
    fails("url=s3://absent", "NoSuchBucket").await;
    minio.pause().unwrap();
    fails("request.timeout.ms=200", "no response within 200 ms").await;
    minio.kill();
    fails("region=us-east-1", "Connection refused").await;
}

/// An S3 store that gives each response on a connection of its own, after a request whose body ends with `end`.
fn scripted(end: &'static [u8], responses: Vec<String>) -> Arc<dyn Bucket> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("endpoint=http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for response in responses {
            let (mut connection, _) = listener.accept().unwrap();
            let (mut bytes, mut request) = (BufReader::new(&connection).bytes(), Vec::new());
            while !request.ends_with(end) {
                request.push(bytes.next().unwrap().unwrap());
            }
            connection.write_all(response.as_bytes()).unwrap();
        }
    });
    open(&format!(
        "url=s3://b\n{endpoint}\ncredentials=static\naccess.key=a\nsecret.key=s"
    ))
    .unwrap()
}

#[tokio::test]
async fn an_absent_key_counts_as_deleted_and_a_denied_one_does_not() {
    let key = "long/".repeat(80) + "key";
    let response = |code: &str| {
        let body = format!(
            "<DeleteResult><Error><Key>{key}</Key><Code>{code}</Code><Message>no</Message></Error></DeleteResult>"
        );
        format!(
            "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let bucket = scripted(
        b"</Delete>",
        vec![response("NoSuchKey"), response("AccessDenied")],
    );
    bucket.delete(vec![key.clone()]).await.unwrap();
    let error = bucket.delete(vec![key]).await.unwrap_err();
    assert_eq!(error.failure, Failure::Unavailable);
}

#[tokio::test]
async fn a_swap_is_sent_again_when_the_store_closes_its_connection() {
    let written = "HTTP/1.1 200 OK\r\nETag: \"1\"\r\nContent-Length: 0\r\n\r\n";
    let bucket = scripted(b"body\n", vec![String::new(), written.to_owned()]);
    let version = bucket
        .swap("key", Bytes::from_static(b"body\n"), None)
        .await
        .unwrap();
    assert_eq!(version.tag.as_deref(), Some("\"1\""));
}

#[tokio::test]
#[ignore = "needs a store: set GRACCHUS_TEST_BUCKET to a file with its remote.log.storage.* keys"]
async fn the_configured_store_keeps_the_contract() {
    let properties = std::fs::read_to_string(std::env::var("GRACCHUS_TEST_BUCKET").unwrap()).unwrap();
    keeps_the_contract(&*open(&properties).unwrap()).await;
}

#[test]
fn a_wrong_configuration_names_its_key_and_no_secret() {
    let s3 = "url=s3://b\nendpoint=http://127.0.0.1:1";
    let cases = [
        ("url=ftp://b", "url"),
        ("url=file://relative", "url"),
        ("url=s3://key:hunter2@host/b\ncredentials=static", "url"),
        ("url=s3://b/../c\ncredentials=static", "url"),
        (s3, "credentials"),
        (
            &format!("{s3}\ncredentials=static\nsecret.key=hunter2"),
            "access.key",
        ),
        (&format!("{s3}\ncredentials=static\naccess.key=a"), "secret.key"),
        (
            "url=s3://b\ncredentials=static\nendpoint=http://a:hunter2@127.0.0.1",
            "endpoint",
        ),
        (
            "url=az://b\nendpoint=http://127.0.0.1:1\ncredentials=static\naccess.key=a\nsecret.key=hunter2!",
            "credentials",
        ),
        ("url=file:///b\nrequest.timeout.ms=0", "request.timeout.ms"),
    ];
    for (properties, key) in cases {
        let error = open(properties).err().unwrap();
        assert_eq!(error.key, format!("remote.log.storage.{key}"), "{error}");
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }
}
