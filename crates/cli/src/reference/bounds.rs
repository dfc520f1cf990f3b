//! The page of the bounds on groups, share sessions and transactions, from the broker's constants and the table of keys.

use std::fmt::Write as _;

use broker::bounds::{Most, chapters};
use model::config::{Valid, broker_key};

use super::heading;

/// Every bound, and what happens beyond it.
pub(super) fn page() -> String {
    let mut page = heading("Limits");
    page.push_str(
        "Limits on groups, share sessions and transactions. A limit without a configuration key is \
         fixed. Sizes are estimates of memory use. Each member of a classic group holds its own \
         connection while it waits for a rebalance, and a node accepts connections up to half of its \
         open file limit. `cargo xtask crowds` tests every group type with 10,000 members and 5,000 \
         topics.\n",
    );
    for (title, bounds) in chapters() {
        let _ = write!(
            page,
            "\n## {title}\n\n| Resource | Limit | When exceeded |\n| --- | --- | --- |\n"
        );
        for (what, most, beyond) in bounds {
            let _ = writeln!(page, "| {what} | {} | {beyond} |", figure(most));
        }
    }
    page
}

fn figure(most: Most) -> String {
    match most {
        Most::Count(count) => count.to_string(),
        Most::Bytes(bytes) if bytes.is_multiple_of(1 << 20) => format!("{} MiB", bytes >> 20),
        Most::Bytes(bytes) if bytes.is_multiple_of(1 << 10) => format!("{} KiB", bytes >> 10),
        Most::Bytes(bytes) => format!("{bytes} bytes"),
        Most::Time(time) => format!("{time:?}"),
        Most::Key(name) => key(name),
        Most::KeyOr(name, count) => format!("`{name}`; {count} if unset"),
        Most::Range(names) => {
            let [least, most] = ["min", "max"].map(|end| key(&names.replace('*', end)));
            format!("from {least} to {most}")
        }
    }
}

/// A key with its default, and with its own bound where it has one.
fn key(name: &str) -> String {
    let key = broker_key(name).filter(|key| key.is_honoured());
    let key = key.expect("a bound names a key that is honoured");
    let default = key.default.unwrap_or("none");
    match key.valid {
        Valid::Between(_, most) if most < i64::MAX => format!("`{name}` ({default}; up to {most})"),
        _ => format!("`{name}` ({default})"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_key_that_bounds_groups_or_transactions_is_on_the_page() {
        let page = super::page();
        let keys = model::config::broker_keys().chain(model::config::hidden_broker_keys());
        for key in keys.filter(|key| key.is_honoured()) {
            let is_ours = ["group.", "transaction.", "offset."]
                .iter()
                .any(|it| key.name.starts_with(it));
            if is_ours
                && (key.name.contains(".max.") || key.name.contains(".min."))
                && !key.name.ends_with(".isr")
            {
                assert!(page.contains(&format!("`{}`", key.name)), "{}", key.name);
            }
        }
        assert!(page.contains("| `group.share.max.size` (200; up to 1000) |"));
    }
}
