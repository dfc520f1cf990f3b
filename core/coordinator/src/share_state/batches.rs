//! Batches that overlap, made into batches that do not. Apache Kafka replays our updates by this rule, and we its.

use std::collections::BTreeMap;

use super::StateBatch;

/// Of all that is said of a record, the highest count of deliveries holds, and with that the highest state; so the order of
/// changes does not matter. Nothing is left below `start_offset`, and neighbours that are alike become one.
pub(super) fn combine<'a>(
    batches: impl Iterator<Item = &'a StateBatch>,
    start_offset: i64,
) -> Vec<StateBatch> {
    let mut edges = Vec::new();
    for batch in batches {
        let (first, rank) = (
            batch.first_offset.max(start_offset),
            (batch.delivery_count, batch.delivery_state),
        );
        if first <= batch.last_offset {
            edges.push((first, 1, rank));
            edges.push((batch.last_offset.saturating_add(1), -1, rank));
        }
    }
    // Most are in order already, which this sort makes use of.
    edges.sort_by_key(|(offset, ..)| *offset);
    let mut open: BTreeMap<(i16, i8), i32> = BTreeMap::new();
    let mut combined: Vec<StateBatch> = Vec::new();
    for (&(offset, change, rank), &(next, ..)) in edges.iter().zip(edges.iter().skip(1)) {
        let count = open.entry(rank).or_default();
        *count += change;
        if *count == 0 {
            open.remove(&rank);
        }
        let Some((&(delivery_count, delivery_state), _)) = open.last_key_value().filter(|_| next > offset)
        else {
            continue;
        };
        match combined.last_mut() {
            Some(last)
                if last.last_offset + 1 == offset
                    && (last.delivery_count, last.delivery_state) == (delivery_count, delivery_state) =>
            {
                last.last_offset = next - 1;
            }
            _ => combined.push(StateBatch {
                first_offset: offset,
                last_offset: next - 1,
                delivery_state,
                delivery_count,
            }),
        }
    }
    combined
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ranks(batches: &[StateBatch], offset: i64) -> impl Iterator<Item = (i16, i8)> {
        let holding = batches
            .iter()
            .filter(move |it| (it.first_offset..=it.last_offset).contains(&offset));
        holding.map(|it| (it.delivery_count, it.delivery_state))
    }

    proptest! {
        #[test]
        fn each_record_has_the_highest_that_was_said_of_it_in_the_fewest_batches(
            said in prop::collection::vec((0..30_i64, -1..10_i64, 0..3_i8, 0..3_i16), 0..12),
            start_offset in -1..20_i64,
        ) {
            let batch = |(first_offset, more, delivery_state, delivery_count)| StateBatch {
                first_offset,
                last_offset: first_offset + more,
                delivery_state,
                delivery_count,
            };
            let said: Vec<_> = said.into_iter().map(batch).collect();
            let combined = combine(said.iter(), start_offset);
            for offset in -1..41 {
                let highest = ranks(&said, offset).max().filter(|_| offset >= start_offset);
                prop_assert!(ranks(&combined, offset).eq(highest));
            }
            for pair in combined.windows(2) {
                let next = pair[0].last_offset + 1;
                prop_assert!(next <= pair[1].first_offset);
                prop_assert!(ranks(pair, next - 1).ne(ranks(pair, next)));
            }
        }
    }
}
