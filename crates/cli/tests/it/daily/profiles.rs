//! Which cluster a command goes to.

use super::Shell;
use crate::gracchus::Dev;

/// In order, each with its exit code and a part of its output.
const COMMANDS: &[(&str, i32, &str)] = &[
    ("gracchus topic list -b $ONE", 0, "in-one"),
    ("gracchus topic list -b $TWO", 0, "in-two"),
    ("GRACCHUS_PROFILE=two gracchus topic list", 0, "in-two"),
    ("GRACCHUS_BOOTSTRAP_SERVER=$TWO gracchus topic list", 0, "in-two"),
    (
        "GRACCHUS_BOOTSTRAP_SERVER=$TWO gracchus topic list --profile one",
        0,
        "in-one",
    ),
    (
        "gracchus topic list --profile one -b $TWO",
        2,
        "cannot be combined",
    ),
    (
        "gracchus topic list --profile three",
        2,
        "profile three does not exist",
    ),
    ("gracchus topic list --profile ''", 2, "is empty"),
    ("gracchus profile add ../one -b $ONE", 2, "invalid profile name"),
    ("gracchus profile add one -b $TWO", 1, "already exists"),
    (
        "script -qec 'gracchus topic list' /dev/null",
        0,
        "using profile one",
    ),
    (
        "gracchus profile list -o json",
        0,
        r#""current":true,"profile":"one""#,
    ),
    (
        "gracchus profile add one --replace -b $ONE -X security.protocol=SASL_SSL -X sasl.password=hunter2",
        0,
        "saved",
    ),
    ("gracchus profile show one", 0, "sasl.password=[hidden]"),
    ("stat -c %a profiles/one.properties", 0, "600"),
    // Nothing of a profile goes to a cluster that is named otherwise.
    ("GRACCHUS_PROFILE=one gracchus topic list -b $TWO", 0, "in-two"),
    ("gracchus topic list -X bootstrap.servers=$TWO", 0, "in-two"),
    (
        "gracchus profile remove one; gracchus profile list -o json",
        0,
        r#""current":false,"profile":"two""#,
    ),
];

#[test]
fn a_flag_beats_a_variable_which_beats_the_current_profile() {
    let ([one, two], shell) = ([Dev::start(), Dev::start()], Shell::of(""));
    let says = |line: &str, code, words| {
        shell.says(
            &format!(
                "unset GRACCHUS_COMMAND_CONFIG; ONE={} TWO={}; {line}",
                one.server, two.server
            ),
            code,
            words,
        )
    };
    says(
        "gracchus profile add one -b $ONE; gracchus profile add two -b $TWO; gracchus profile use one",
        0,
        "",
    );
    says(
        "gracchus topic create in-one; gracchus topic create in-two --profile two",
        0,
        "",
    );
    for &(line, code, words) in COMMANDS {
        says(line, code, words);
    }
}
