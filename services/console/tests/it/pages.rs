//! The embedded pages.

use std::io::Read;

use flate2::read::GzDecoder;
use web::Cluster;
use web::testing::{Answer, Served};

async fn get(path: &str, headers: &[(&str, &str)]) -> Answer {
    // Nothing listens there: the pages need no cluster.
    let served = Served::start(Cluster::open("127.0.0.1:1"), console::pages::router());
    served.send("GET", path, headers, "").await
}

#[tokio::test]
async fn the_script_is_packed_for_who_accepts_that_and_sent_once() {
    let packed = get("/ui/app.js", &[("accept-encoding", "br, gzip;q=0.5")]).await;
    assert_eq!(packed.header("content-encoding"), "gzip");
    let mut script = String::new();
    GzDecoder::new(&packed.body[..])
        .read_to_string(&mut script)
        .unwrap();
    for refusing in ["identity", "gzip;q=0"] {
        let plain = get("/ui/app.js", &[("accept-encoding", refusing)]).await;
        assert!(plain.header("content-encoding").is_empty() && plain.text() == script);
    }
    let known = [("if-none-match", packed.header("etag"))];
    assert_eq!(get("/ui/app.js", &known).await.status, 304);
    assert_eq!(get("/ui/app.css", &known).await.status, 200);
}

#[tokio::test]
async fn any_other_path_is_the_one_page() {
    for path in [
        "/ui/",
        "/ui/topics/app.js",
        "/ui/../../Cargo.toml",
        "/ui/groups/%ff",
    ] {
        let page = get(path, &[]).await;
        assert!(page.text().starts_with("<!doctype html>"), "{path}");
        assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
    }
}

#[tokio::test]
async fn the_root_leads_browsers_on_and_answers_others() {
    let html = ("accept", "text/html, */*");
    assert_eq!(get("/", &[html]).await.header("location"), "/ui/");
    assert_eq!(get("/", &[("accept", "*/*")]).await.text(), "{}");
    assert_eq!(get("/", &[html, ("user-agent", "Java/21")]).await.text(), "{}");
}
