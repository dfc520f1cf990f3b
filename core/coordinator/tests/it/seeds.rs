//! What the tests by seed have in common.

/// How many seeds a test runs: so many in the gate, or `GROUP_SEEDS`.
pub(crate) fn count(in_the_gate: u64) -> u64 {
    std::env::var_os("GROUP_SEEDS").map_or(in_the_gate, |it| it.to_string_lossy().parse().unwrap())
}

/// Draws a number below `end`, or 0, and moves `state` on.
pub(crate) fn below(state: &mut u64, end: usize) -> usize {
    *state = state
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) as usize % end.max(1)
}
