//! Our end of the pipe. The queries are Python, which `engine.py` runs.

use std::process::{Command, Stdio};

use console::messages::STARS;
use console::sql::{Event, Limits, Query};
use web::Credentials;

use super::*;

fn script() -> Engine {
    Engine::at(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/sql/engine.py"))
}

/// The gate names Python as missing, and CI may not go without it.
fn has_python() -> bool {
    let is_installed = Command::new("python3").arg("--version").output().is_ok();
    assert!(
        is_installed || std::env::var_os("CI").is_none(),
        "CI needs python3"
    );
    is_installed
}

impl Scene {
    async fn query(&self, script: &str) -> Result<Query, web::Refusal> {
        let (user, password) = ("root".to_owned(), "p".to_owned());
        let user = self
            .cluster
            .sign_in(Credentials::Password { user, password })
            .await?;
        Query::start(
            &self::script(),
            self.source.clone(),
            user,
            script,
            Limits::default(),
        )
        .await
    }
}

async fn next_rows(query: &mut Query) -> String {
    loop {
        if let Event::Rows(rows) = query.next().await.unwrap() {
            return serde_json::to_string(&rows).unwrap();
        }
    }
}

#[tokio::test]
async fn records_come_decoded_masked_and_only_to_who_may_read_them() {
    if !has_python() {
        return;
    }
    let scene = Scene::start(script(), &[("users", 1), ("pay", 1), ("odd", 1), ("sums", 1)]).await;
    scene.write_users().await;
    scene.write_sums().await;
    scene.write_payment().await;
    let deep = "[".repeat(127) + &"]".repeat(127);
    let odd: [&[u8]; 4] = [b"\x08\x01", b"plain\n", deep.as_bytes(), b"\0\0\0\0\x63\x01"];
    scene.write(odd.map(|it| record("odd", 0, it))).await;

    let users = scene.rows("rows([[it[4] for it in read('users')]])").await;
    assert_eq!(
        users,
        json!([[{"id": 0, "name": "Ada"}, {"id": 1, "name": "Bo"}]])
    );
    let sums = scene
        .rows("rows([[it[4]['cents'] for it in read('sums')]])")
        .await;
    assert_eq!(sums, json!([[9_007_199_254_740_993_i64, 2]]));
    let masked = json!([STARS, {"card": STARS, "sum": 9_007_199_254_740_993_i64}, {"token": STARS}]);
    let both = scene
        .rows("rows([it[3:] for it in read('pay') + ask({'sample': 'pay'})])")
        .await;
    assert_eq!(both, json!([masked, masked]));
    let odd = scene
        .run("rows([[it[4] for it in read('odd')]]); read('odd')")
        .await;
    assert_eq!(odd.rows, [json!(["0801", "plain\n", deep, "000000006301"])]);
    assert!(
        matches!(&odd.warnings[..], [it] if it.to_string().contains("schema 99")),
        "{odd:?}"
    );

    let ann = scene.root.as_user("ann", "p");
    for script in [
        "ask({'sample': 'pay'})",
        "read('pay', contents=False)",
        "read('none')",
    ] {
        run(&ann, script).await.assert_refused(403, "cannot read topic");
    }
    run(&scene.root.as_user("ann", "wrong"), "")
        .await
        .assert_refused(401, "");
    scene.run("read('none')").await.assert_refused(404, "`none`");
    scene
        .run("read('/etc/passwd')")
        .await
        .assert_refused(400, "invalid topic name");
}

#[tokio::test]
async fn no_more_is_read_than_is_asked_for() {
    if !has_python() {
        return;
    }
    let scene = Scene::start(script(), &[("orders", 3), ("empty", 2)]).await;
    scene.write_orders().await;
    let time = |at: i64| SOME_TIME + at;
    for (part, sent, read) in [
        (String::new(), 3000, 3000),
        ("partitions=[2, 7, 2**40]".to_owned(), 1000, 1000),
        ("partitions=[]".to_owned(), 0, 0),
        ("offsets={'from': 10, 'to': 19}".to_owned(), 30, 30),
        (
            "offsets={'from': -2**63, 'to': 2**63 - 1}, partitions=[0]".to_owned(),
            1000,
            1000,
        ),
        ("offsets={'from': 2**63 - 1, 'to': -2**63}".to_owned(), 0, 0),
        (
            format!("times={{'from': {}}}, offsets={{'from': 5}}", time(990)),
            30,
            30,
        ),
        (
            format!("times={{'from': {}}}, offsets={{'from': 995}}", time(990)),
            15,
            15,
        ),
        (
            format!("times={{'from': {}, 'to': {}}}", time(900), time(900)),
            3,
            300,
        ),
        (format!("times={{'from': {}}}", time(5000)), 0, 0),
    ] {
        let outcome = scene.run(&format!("rows([[len(read('orders', {part}))]])")).await;
        assert_eq!(
            json!([outcome.rows, outcome.done["read"]]),
            json!([[[sent]], read]),
            "{part}: {outcome:?}"
        );
    }
    let bare = scene.rows("rows(read('orders', contents=False)[-1:])").await;
    assert_eq!(bare, json!([[2, 999, time(999), null, null, null]]));

    let sample = scene
        .rows("rows([it[:2] for it in ask({'sample': 'orders'})])")
        .await;
    let sample = sample.as_array().unwrap();
    assert!((300..=400).contains(&sample.len()));
    assert!((0..3).all(|it| sample.contains(&json!([it, 0])) && sample.contains(&json!([it, 999]))));
    assert_eq!(
        scene.rows("rows(ask({'sample': 'empty'}) + read('empty'))").await,
        json!([])
    );
}

#[tokio::test]
async fn a_reading_has_what_was_committed_when_it_began_in_batches_of_bounded_size() {
    if !has_python() {
        return;
    }
    let scene = Scene::start(script(), &[("log", 1), ("large", 1)]).await;
    let producer = Producer::new(
        scene.client.clone(),
        ProducerConfig::default().transactional_id("t"),
    );
    producer.init_transactions().await.unwrap();
    producer.begin_transaction().unwrap();
    for _ in 0..500 {
        drop(producer.send(record("log", 0, "aborted")).await.unwrap());
    }
    producer.try_flush().await.unwrap();
    scene.write([record("log", 0, "kept")]).await;
    for _ in 0..500 {
        drop(producer.send(record("log", 0, "aborted")).await.unwrap());
    }
    producer.try_flush().await.unwrap();
    assert_eq!(scene.rows("rows(read('log'))").await, json!([]));
    producer.abort_transaction().await.unwrap();
    let sampled =
        "while not (got := ask({'sample': 'log'})): time.sleep(0.05)\nrows([list({it[4] for it in got})])";
    assert_eq!(scene.rows(sampled).await, json!([["kept"]]));

    let script = "begin('log'); rows([[0]]); rows([[it[4] for batch in batches() for it in batch]])";
    let mut query = scene.query(script).await.unwrap();
    next_rows(&mut query).await;
    scene.write([record("log", 0, "later")]).await;
    assert_eq!(next_rows(&mut query).await, r#"[["kept"]]"#);

    scene
        .write((0..20).map(|_| record("large", 0, "x".repeat(300_000))))
        .await;
    let script = "begin('large'); n = [len(it) for it in batches()]\n\
                  rows([[sum(n), max(n) <= 4, len(ask({'sample': 'large'})) < 12]])";
    assert_eq!(scene.rows(script).await, json!([[20, true, true]]));
}

#[tokio::test]
async fn results_and_whatever_the_engine_does_are_bounded() {
    if !has_python() {
        return;
    }
    let scene = Scene::start(script(), &[("empty", 1)]).await;
    let whole = scene
        .run("say({'columns': ['n']}); rows([[1]] * 10000); say({'warning': 'mind'})")
        .await;
    assert_eq!(
        json!([whole.columns, whole.rows.len(), whole.warnings, whole.done["cut"]]),
        json!([["n"], 10_000, ["mind"], false])
    );
    let endless = scene.run("while True: rows([[1]] * 256)").await;
    assert_eq!(
        json!([endless.rows.len(), endless.done["cut"]]),
        json!([10_000, true])
    );
    assert_eq!(
        scene
            .rows("rows([[it] for it in os.environ if it.startswith('CARGO')])")
            .await,
        json!([])
    );
    for (script, status, words) in [
        ("say({'error': 'no such column'})", 400, "no such column"),
        ("os.kill(os.getpid(), 9)", 500, "memory"),
        ("print('{\"rows\": [', end=''); sys.exit()", 500, "exited"),
        ("while True: sys.stdout.write('x' * 65536)", 400, "too large"),
        ("print('[' * 100000)", 502, "version"),
        ("ask({'next': 3})", 502, "version"),
        ("for n in range(17): begin('empty', scan=n)", 400, "16 concurrent"),
        ("while True: ask({'sample': 'empty'})", 400, "32 topics"),
        (&"#".repeat(70_000), 400, "64 KiB"),
    ] {
        scene.run(script).await.assert_refused(status, words);
    }
}

#[tokio::test]
async fn an_engine_is_ended_when_it_is_late_or_not_wanted_and_few_run_at_once() {
    if !has_python() {
        return;
    }
    let scene = Scene::start(script(), &[]).await;
    let sleeper = "rows([[os.getpid()]]); time.sleep(600)";
    let (mut first, second) = (
        scene.query(sleeper).await.unwrap(),
        scene.query(sleeper).await.unwrap(),
    );
    scene.run("").await.assert_refused(429, "2 concurrent queries");
    let id = next_rows(&mut first).await.replace(['[', ']'], "");
    let lives = || {
        let status = Command::new("sh")
            .args(["-c", &format!("kill -0 {id}")])
            .stderr(Stdio::null())
            .status();
        status.unwrap().success()
    };
    assert!(lives() && matches!(first.next().await, Ok(Event::Progress(_))));
    drop((first, second));
    let gone = async {
        while lives() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(LONG, gone).await.unwrap();

    let serve = |engine, time| {
        let router = console::sql::router(engine, scene.source.clone(), time);
        Served::start(scene.cluster.clone(), router).as_user("root", "p")
    };
    let hasty = serve(script(), Duration::from_millis(300));
    for _ in 0..3 {
        run(&hasty, sleeper).await.assert_refused(504, "narrow it");
    }
    let without = serve(Engine::at("/nowhere/gracchus-sql"), LONG);
    run(&without, "select 1")
        .await
        .assert_refused(501, "cargo install --locked --path sql");
    for (served, is_installed) in [(without, false), (hasty, true)] {
        assert_eq!(
            served.json("GET", "/api/sql", Value::Null).await.json()["installed"],
            is_installed
        );
    }
}
