//! Command lines of released versions.

use serde_json::Value;

use crate::gracchus::Dev;
use crate::share_groups::words;

#[test]
fn group_reset_takes_dry_run() {
    let dev = Dev::start();
    dev.run(&words("topic create t -p 1")).ok();
    dev.run_with(&words("produce t"), "a\nb\n").ok();
    dev.run(&words("group reset g -t t --to 1 --execute")).ok();
    let plan = dev.run(&words("group reset g -t t --to earliest --dry-run")).ok();
    let plan: Vec<&str> = plan.split_whitespace().collect();
    assert_eq!(plan, words("TOPIC PARTITION BEFORE WOULD BE t 0 1 0"));
    let both = dev.run(&words("group reset g -t t --to earliest --dry-run --execute"));
    assert_eq!(both.code, 2, "{both:?}");
    let group: Value = serde_json::from_str(&dev.run(&words("group describe g -o json")).ok()).unwrap();
    assert_eq!(group[0]["partitions"][0]["offset"], 1);
}
