//! Tests of the share partition: case by case, and by seed.

mod by_seed;
mod cases;

use crate::Rules;

const RULES: Rules = Rules {
    lock_ms: 1_000,
    delivery_limit: 5,
    max_locks: 100,
    renews: true,
    has_dead_letters: false,
};
