//! What a mirror must not touch, and what a comparison finds.

use super::*;

#[tokio::test]
async fn a_topic_with_records_of_its_own_or_of_an_earlier_source_is_left_alone() {
    let sides = Sides::start();
    for name in ["again", "fine", "own"] {
        create(&sides.source, name, (1, 1), &[]).await;
        write(&producer(&sides.source), name, 0, 0..5).await;
    }
    create(&sides.target, "own", (1, 1), &[]).await;
    write(&producer(&sides.target), "own", 0, 0..1).await;
    let told = grave(&sides.catch_up().await.notices);
    assert!(
        matches!(&told[..], [it] if it.starts_with("Stopped own: ") && it.contains("its own records")),
        "{told:?}"
    );

    sides.source.delete_topics(&["again".to_owned()]).await.unwrap();
    until(async || sides.source.list_topics().await.unwrap().len() == 2).await;
    create(&sides.source, "again", (1, 1), &[]).await;
    for name in ["again", "fine"] {
        write(&producer(&sides.source), name, 0, 0..9).await;
    }
    assert_eq!(sides.mirror().status().await.unwrap().lag(), 9);
    let progress = sides.catch_up().await;
    assert!(
        grave(&progress.notices)[0].contains("deleted and recreated"),
        "{progress:?}"
    );
    assert_eq!((progress.records, progress.topics), (9, 1));
    assert!(sides.mirror().promote(|_| {}).await.is_err());
    let promoted = mirror::promote_without_source(&sides.target, &Selection::default()).await;
    assert_eq!(promoted.unwrap(), ["again".into(), "fine".into()]);
    assert_eq!(setting(&sides.target, "fine", "mirror.source").await, "");

    let itself = Mirror::new(sides.source.clone(), sides.source.clone(), Selection::default());
    let refused = itself.run(Until::CaughtUp, |_| {}).await.unwrap_err();
    assert!(refused.to_string().contains("the same cluster"), "{refused}");
}

#[tokio::test]
async fn a_copy_that_the_source_does_not_go_on_from_is_stopped_and_differs() {
    let sides = Sides::start();
    // As if the source had lost records: these copies have others.
    for (name, count) in [("longer", 9), ("other", 3)] {
        create(&sides.source, name, (1, 1), &[]).await;
        write(&producer(&sides.source), name, 0, 0..5).await;
        create(&sides.target, name, (1, 1), &[]).await;
        sleep(Duration::from_millis(2)).await;
        write(&producer(&sides.target), name, 0, 100..100 + count).await;
        set(&sides.target, name, "mirror.source", "test-cluster/").await;
    }
    let progress = sides.catch_up().await;
    let told = grave(&progress.notices);
    assert!(
        told[0].starts_with("Stopped longer-0: the target is ahead of the source (offset 9 > 5)"),
        "{told:?}"
    );
    assert!(
        told[1].starts_with("Stopped other-0: source and target have different records at offset 2"),
        "{told:?}"
    );
    assert_eq!(progress.records, 0);
    let found = sides.mirror().verify().await.unwrap();
    assert_eq!(
        found.differences[1],
        "other-0: the records at offset 0 differ in their timestamps"
    );
    assert_eq!((found.behind, grave(&found.notices).len()), (2, 1));
}

#[tokio::test]
async fn a_promotion_lasts_for_an_empty_topic_and_names_what_it_leaves() {
    let sides = Sides::start();
    assert!(grave(&sides.catch_up().await.notices)[0].contains("no source topic is selected"));
    for name in ["empty", "gone"] {
        create(&sides.source, name, (1, 1), &[]).await;
    }
    sides.catch_up().await;
    sides.source.delete_topics(&["gone".to_owned()]).await.unwrap();
    until(async || sides.source.list_topics().await.unwrap().len() == 1).await;
    let told = grave(&sides.mirror().promote(|_| {}).await.unwrap().notices);
    assert!(told[0].starts_with("Missed gone: not promoted"), "{told:?}");
    assert!(grave(&sides.catch_up().await.notices)[0].contains("was promoted"));
    write(&producer(&sides.target), "empty", 0, 0..1).await;
}
