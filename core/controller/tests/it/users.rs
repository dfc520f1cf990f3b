//! SCRAM credentials.

use controller::{ScramChange, ScramError, ScramWish, alter_scram_credentials};
use metadata::image::ScramCredential;

use crate::Cluster;

fn credential(salt_bytes: usize) -> ScramCredential {
    ScramCredential {
        salt: vec![1; salt_bytes].into(),
        stored_key: vec![2; 32].into(),
        server_key: vec![3; 32].into(),
        iterations: 4096,
    }
}

fn change(user: &str, wish: Result<ScramWish, ScramError>) -> ScramChange {
    let user = user.into();
    ScramChange { user, wish }
}

fn set(user: &str, mechanism: i8) -> ScramChange {
    change(user, Ok(ScramWish::Set(mechanism, credential(16))))
}

fn delete(user: &str, mechanism: i8) -> ScramChange {
    change(user, Ok(ScramWish::Delete(mechanism)))
}

/// What became of each user, by their names.
fn alter(cluster: &mut Cluster, changes: &[ScramChange]) -> Vec<Result<(), ScramError>> {
    let results = cluster.decide(|context, _| alter_scram_credentials(context, changes));
    results.unwrap().into_values().collect()
}

#[test]
fn each_user_succeeds_or_fails_alone_and_is_told_the_first_thing_that_is_wrong() {
    let mut cluster = Cluster::empty();
    assert_eq!(alter(&mut cluster, &[set("a", 1), set("b", 2)]), [Ok(()); 2]);
    let changes = [
        change("", Err(ScramError::Mechanism)),
        delete("a", 1),
        delete("b", 2),
        set("b", 1),
        delete("c", 1),
        set("c", 1),
        change("d", Err(ScramError::TooFewIterations)),
        change("e", Ok(ScramWish::Set(1, credential(1025)))),
        set("f", 2),
    ];
    let expected = [
        Err(ScramError::NoName),
        Ok(()),
        Err(ScramError::Twice),
        Err(ScramError::NotFound),
        Err(ScramError::TooFewIterations),
        Err(ScramError::Long),
        Ok(()),
    ];
    assert_eq!(alter(&mut cluster, &changes), expected);
    let kept = cluster.image().scram.iter();
    let kept: Vec<_> = kept.map(|(mechanism, user, _)| (mechanism, &**user)).collect();
    assert_eq!(kept, [(2, "b"), (2, "f")]);
    assert_eq!(cluster.image().scram.of(2, "f"), Some(&credential(16)));
}

#[test]
fn a_cluster_from_before_credentials_takes_none() {
    let mut cluster = Cluster::formatted(Some("3.5-IV1"));
    assert_eq!(
        alter(&mut cluster, &[set("a", 1)]),
        [Err(ScramError::Unsupported)]
    );
}

#[test]
fn credentials_are_bounded_and_a_password_can_be_changed_all_the_same() {
    let mut cluster = Cluster::empty();
    let many = vec![set("a", 1); 10_001];
    let refused = cluster.decide(|context, _| alter_scram_credentials(context, &many));
    assert_eq!(refused, Err(ScramError::Limit));
    // As Apache Kafka, which has no bound, may have left it.
    cluster.write(vec![
        credential(64 << 20).record(1, "large"),
        credential(16).record(1, "a"),
    ]);
    let changes = [set("a", 1), set("b", 1)];
    assert_eq!(alter(&mut cluster, &changes), [Ok(()), Err(ScramError::Full)]);
}
