//! What one answer may take: the one place that bounds the memory of answers, for every API.
//!
//! A request of a few bytes may ask for much: all topics, every setting of a thousand names. What an answer takes is
//! taken from its budget while it is made; where that is used up, the rest is refused, item by item. Whatever an API
//! forgets is caught when its answer is written.

use model::ErrorCode;

/// The memory that the elements of one answer may take, texts included, in bytes: some 500,000 partitions of Metadata.
/// As many answers are made at the same time as there are threads.
pub const ELEMENT_BYTES_MAX: usize = 64 << 20;
/// The bytes of an answer on the wire, records in files not counted: what the widest spread clients take at most.
pub(super) const ANSWER_BYTES_MAX: usize = 100_000_000;

/// What is left for the answer to one request.
#[derive(Debug)]
pub struct AnswerBudget {
    left: usize,
}

/// The answer has no room for more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the response would exceed the size limit; request fewer items at a time")]
pub struct AnswerFull;

impl AnswerFull {
    /// What the client is told, which no client retries.
    pub fn code(self) -> ErrorCode {
        ErrorCode::InvalidRequest
    }
}

impl Default for AnswerBudget {
    fn default() -> AnswerBudget {
        AnswerBudget {
            left: ELEMENT_BYTES_MAX,
        }
    }
}

impl AnswerBudget {
    /// Makes room for what is as large as the cluster has it, whoever asks: up to four times the usual.
    pub fn widened(self, bytes: usize) -> AnswerBudget {
        AnswerBudget {
            left: self.left + bytes.min(3 * ELEMENT_BYTES_MAX),
        }
    }

    /// Whether there is room at all: asked before something is made whose size is not known.
    pub fn check(&self) -> Result<(), AnswerFull> {
        if self.left == 0 { Err(AnswerFull) } else { Ok(()) }
    }

    /// Takes the room of elements that were made, with so many bytes of text each. One item alone, such as a topic, may
    /// go beyond: it is as large as the cluster has it.
    pub fn take<T>(&mut self, elements: &[T], text_bytes: usize) {
        let each = size_of::<T>().saturating_add(text_bytes);
        self.left = self.left.saturating_sub(elements.len().saturating_mul(each));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_item_may_go_beyond_the_budget_and_nothing_after_it() {
        let mut budget = AnswerBudget::default();
        budget.take(&[0u64; 10], 100);
        assert_eq!(budget.left, ELEMENT_BYTES_MAX - 1080);
        assert_eq!(budget.check(), Ok(()));
        budget.take(&[0u8], ELEMENT_BYTES_MAX);
        assert_eq!(budget.check(), Err(AnswerFull));
    }
}
