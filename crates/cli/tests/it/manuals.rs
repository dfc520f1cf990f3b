//! What the binary tells shells and `man` of itself.

use crate::gracchus::run;

#[test]
fn shells_are_told_of_commands_and_their_flags() {
    for shell in ["bash", "zsh", "fish"] {
        let script = run(&["completion", shell], "").ok();
        for word in ["gracchus", "health", "watch"] {
            assert!(script.contains(word), "{shell}: {word}");
        }
    }
}

#[test]
fn each_command_has_a_manual_page() {
    let folder = tempfile::tempdir().unwrap();
    run(&["man", folder.path().to_str().unwrap()], "").ok();
    let page = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    assert!(page("gracchus.1").contains(".TH gracchus 1"));
    assert!(page("gracchus-cluster-health.1").contains("watch"));
}
