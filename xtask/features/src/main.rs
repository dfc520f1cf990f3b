//! Only the manifest of this package matters.

fn main() {}
