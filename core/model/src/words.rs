//! Words for people.

use std::fmt::Display;

/// `1 partition`, `2 partitions`: for things whose plural ends in an added s.
pub fn counted(number: impl Display, thing: &str) -> String {
    let number = number.to_string();
    let ending = if number == "1" { "" } else { "s" };
    format!("{number} {thing}{ending}")
}

/// Converts `CamelCase` to the `SCREAMING_SNAKE_CASE` of Java's enum constants.
pub fn screaming_snake_case(name: &str) -> String {
    let mut out = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !out.is_empty() {
            out.push('_');
        }
        out.push(letter.to_ascii_uppercase());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        let told = [0, 1, 11].map(|number| counted(number, "node"));
        assert_eq!(told, ["0 nodes", "1 node", "11 nodes"]);
    }
}
