//! Both ends together. `GRACCHUS_SQL=PATH cargo test -p gracchus-console -- --ignored real_engine` runs these.

use console::messages::STARS;

use super::*;

async fn scene(topics: &[(&str, i32)]) -> Scene {
    Engine::default().find().unwrap();
    Scene::start(Engine::default(), topics).await
}

#[tokio::test]
#[ignore = "takes gracchus-sql"]
async fn real_engine_joins_json_with_avro_by_the_registry() {
    let scene = scene(&[("orders", 3), ("users", 1)]).await;
    scene.write_orders().await;
    scene.write_users().await;
    let sql = "select u.value.name as name, count(*) as orders, max(o.value.n) as last \
               from orders o join users u on o.value.user = u.value.id group by 1 order by 1";
    let outcome = scene.run(sql).await;
    assert_eq!(
        outcome.rows,
        [json!(["Ada", 1500, 2998]), json!(["Bo", 1500, 2999])],
        "{outcome:?}"
    );
    assert_eq!(outcome.columns, json!(["name", "orders", "last"]));
}

#[tokio::test]
#[ignore = "takes gracchus-sql"]
async fn real_engine_reads_protobuf_with_its_long_numbers() {
    let scene = scene(&[("users", 1), ("sums", 1)]).await;
    scene.write_users().await;
    scene.write_sums().await;
    let sum = scene.rows("select sum(value.cents) from sums").await;
    assert_eq!(sum, json!([[9_007_199_254_740_995_i64]]));
}

#[tokio::test]
#[ignore = "takes gracchus-sql"]
async fn real_engine_reads_less_by_partition_offset_and_time() {
    let scene = scene(&[("orders", 3)]).await;
    scene.write_orders().await;
    let since = format!("timestamp >= to_timestamp_millis({})", SOME_TIME + 990);
    for (filter, count, read) in [
        ("value.n < 7", 7, 3000),
        ("partition = 1", 1000, 1000),
        ("partition in (0, 9) and offset between 10 and 19", 10, 10),
        (&since, 30, 30),
        ("timestamp >= '2096-10-02T07:06:40.990Z'", 30, 30),
    ] {
        let outcome = scene
            .run(&format!("select count(*) from orders where {filter}"))
            .await;
        assert_eq!(
            json!([outcome.rows, outcome.done["read"]]),
            json!([[[count]], read]),
            "{filter}: {outcome:?}"
        );
    }
}

#[tokio::test]
#[ignore = "takes gracchus-sql"]
async fn real_engine_sees_nothing_that_is_masked_or_forbidden() {
    let scene = scene(&[("pay", 1)]).await;
    scene.write_payment().await;
    let seen = scene
        .rows("select key, value.card, headers['token'], value.sum from pay")
        .await;
    assert_eq!(seen, json!([[STARS, STARS, STARS, 9_007_199_254_740_993_i64]]));
    let guess = "select count(*) from pay where value_text like '%secret%' or key = 'secret'";
    assert_eq!(scene.rows(guess).await, json!([[0]]));
    let ann = scene.root.as_user("ann", "p");
    for sql in ["select count(*) from pay", "describe pay", "select * from absent"] {
        run(&ann, sql).await.assert_refused(403, "cannot read topic");
    }
}

#[tokio::test]
#[ignore = "takes gracchus-sql"]
async fn real_engine_fails_in_words() {
    let scene = scene(&[]).await;
    scene.run("selec 1").await.assert_refused(400, "SQL error");
    let greedy = "select length(repeat('x', 1500000000 + value)) from range(1)";
    let outcome = scene.run(greedy).await;
    assert!(outcome.refused.to_string().contains("emory"), "{outcome:?}");
    assert_eq!(scene.run("select * from range(1000000)").await.done["cut"], true);
}
