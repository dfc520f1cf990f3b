//! What is said while moves are waited for.

use views::moves::Moving;

use super::*;

fn partition(index: i32) -> TopicPartition {
    TopicPartition::new("t", index)
}

#[test]
fn what_lasts_is_told_once() {
    let start = Instant::now();
    let mut watch = Watch::new(start);
    let mut news = |second: u64, copied: u64, obstacle: Option<&str>| {
        let it = Moving {
            copied,
            bytes: 100,
            obstacle: obstacle.map(str::to_owned),
            ..Moving::default()
        };
        let moves = Moves::from([(partition(0), it.clone()), (partition(1), it)]);
        watch.news(&moves, start + Duration::from_secs(second))
    };
    assert!(news(0, 0, Some("x")).is_empty());
    assert_eq!(news(3, 0, Some("x")), ["t-0 and 1 more are blocked: x"]);
    assert!(news(60, 0, Some("x")).is_empty());
    assert!(news(61, 10, None).is_empty());
    assert_eq!(news(91, 10, None), [SLOW]);
    assert!(news(200, 10, None).is_empty());
    assert_eq!(watch.total(), 200);
}
