//! What browser and node say to each other about records. Keys and values travel as text, never as JSON within JSON: a
//! browser would round their numbers.

use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

/// The most records that are typed at once.
const DRAFTS: usize = 10_000;

macro_rules! exchanged {
    ($($(#[$attribute:meta])* $visibility:vis $kind:ident $name:ident $body:tt)*) => {
        $(
            #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
            #[cfg_attr(test, derive(ts_rs::TS))]
            $(#[$attribute])*
            $visibility $kind $name $body
        )*

        #[cfg(test)]
        fn typescript() -> String {
            let config = ts_rs::Config::new().with_large_int("number");
            let declarations = [$(<$name as ts_rs::TS>::decl(&config)),*].map(|it| format!("\nexport {it}\n"));
            let head = "// Written by a test of services/console/src/messages/types.rs, when UPDATE=1.\n";
            head.to_owned() + &declarations.concat()
        }
    };
}

exchanged! {
    /// How the bytes of a key or value are read.
    #[derive(Copy, Eq)]
    #[serde(rename_all = "snake_case")]
    pub enum Format {
        /// As what they look like. Only asked for, never found.
        #[default]
        Auto,
        /// Avro, behind the id of its schema.
        Avro,
        /// Protobuf, behind the id of its schema.
        Protobuf,
        /// JSON, behind the id of its schema.
        JsonSchema,
        /// JSON.
        Json,
        /// UTF-8.
        Text,
        /// Protobuf without a schema: fields have numbers for names.
        RawProtobuf,
        /// A whole number of 1, 2, 4 or 8 bytes, the highest first.
        Integer,
        /// Bytes.
        Hex,
    }

    /// Offsets of a partition.
    #[derive(Copy, Eq)]
    pub struct Span {
        /// The partition.
        pub partition: i32,
        /// The first offset.
        pub from: i64,
        /// The offset behind the last.
        pub to: i64,
    }

    #[derive(Copy, Eq)]
    #[serde(rename_all = "snake_case")]
    pub(super) enum Order {
        #[default]
        Newest,
        Oldest,
    }

    /// Which records are wanted, and how: as the query of a GET or the body of a POST.
    #[serde(default, deny_unknown_fields)]
    pub(super) struct Wanted {
        pub(super) order: Order,
        /// As `0,2,5-9`; all when empty.
        pub(super) partitions: String,
        /// Where to begin in each partition: newest first goes back from there.
        pub(super) offset: Option<i64>,
        /// The same by time, in milliseconds.
        pub(super) time: Option<i64>,
        /// The time at which to end.
        pub(super) until: Option<i64>,
        pub(super) key: String,
        pub(super) text: String,
        pub(super) cel: String,
        pub(super) key_format: Format,
        pub(super) value_format: Format,
        /// Fields for the rows, as `value.items.0.sku,key.id,headers.trace-id`.
        pub(super) columns: String,
        /// Leaves out the records of open and aborted transactions.
        pub(super) committed: bool,
        /// From an earlier answer; takes the place of partitions, offset and times.
        pub(super) cursor: Option<String>,
        /// Only these, as `PARTITION:OFFSET,..`.
        pub(super) places: Option<String>,
        /// Of `rows`: how many offsets of the cursor are passed over.
        pub(super) skip: i64,
        /// How many records at most; of `rows`, how many offsets.
        pub(super) limit: Option<i64>,
        /// Of `export`: CSV instead of lines of JSON.
        pub(super) csv: bool,
    }

    /// A record in a list, with the beginnings of key and value.
    pub(super) struct Row {
        pub(super) partition: i32,
        pub(super) offset: i64,
        pub(super) timestamp: i64,
        pub(super) key: Option<String>,
        pub(super) value: Option<String>,
        pub(super) format: Option<Format>,
        pub(super) size: usize,
        pub(super) headers: usize,
        /// One for each that was asked for; none where the record has no such field.
        pub(super) columns: Vec<Option<String>>,
    }

    /// Records that were found, and how far the search is.
    pub(super) struct Found {
        pub(super) rows: Vec<Row>,
        pub(super) scanned: i64,
        pub(super) matched: i64,
        /// Records for which the filter had no answer, and why for the first.
        pub(super) failed: i64,
        pub(super) failure: Option<String>,
        /// Offsets not yet looked at, and how many there were.
        pub(super) left: i64,
        pub(super) total: i64,
        /// Where to go on; none at the end.
        pub(super) cursor: Option<String>,
        /// Of a tail: offsets passed over because the reader was too slow.
        pub(super) missed: i64,
    }

    /// All offsets that a table has a place for.
    pub(super) struct Extent {
        pub(super) cursor: String,
        pub(super) total: i64,
    }

    pub(super) struct Rows {
        /// None if they are too many for one answer.
        pub(super) rows: Option<Vec<Row>>,
    }

    /// A whole key or value.
    pub(super) struct Shown {
        pub(super) format: Format,
        pub(super) text: String,
        pub(super) size: usize,
        /// Its first bytes; none if anything is masked.
        pub(super) hex: Option<String>,
        pub(super) schema_id: Option<i32>,
        pub(super) schema: Option<String>,
        pub(super) masked: bool,
        /// Too large to show: a download has all.
        pub(super) cut: bool,
        pub(super) problem: Option<String>,
    }

    pub(super) struct ShownHeader {
        pub(super) name: String,
        pub(super) value: Option<Shown>,
    }

    pub(super) struct Detail {
        pub(super) partition: i32,
        pub(super) offset: i64,
        pub(super) timestamp: i64,
        pub(super) key: Option<Shown>,
        pub(super) value: Option<Shown>,
        pub(super) headers: Vec<ShownHeader>,
        /// Of a dead letter: where it came from.
        pub(super) origin: Option<Origin>,
    }

    /// The place of a record, as far as it is known.
    pub(super) struct Origin {
        pub(super) topic: String,
        pub(super) partition: Option<i32>,
        pub(super) offset: Option<i64>,
    }

    #[derive(Copy, Eq)]
    #[serde(rename_all = "snake_case")]
    pub(super) enum Encoding {
        #[default]
        Null,
        Text,
        Json,
        Hex,
        Base64,
        Integer,
        /// JSON, written by a schema.
        Schema,
        /// The bytes of the original. For a header, the text is its index there.
        Same,
    }

    /// A key or value to write. Its `encoding` is required: by default, a text would be written as a tombstone.
    pub(super) struct Input {
        pub(super) encoding: Encoding,
        #[serde(default)]
        pub(super) text: String,
        /// Whose latest schema is taken, unless one is named by its id.
        #[serde(default)]
        pub(super) subject: String,
        pub(super) schema_id: Option<i32>,
        /// Of Protobuf; the first when empty.
        #[serde(default)]
        pub(super) message: String,
    }

    pub(super) struct DraftHeader {
        pub(super) name: String,
        pub(super) value: Input,
    }

    #[serde(default, deny_unknown_fields)]
    pub(super) struct Draft {
        pub(super) key: Input,
        pub(super) value: Input,
        pub(super) headers: Vec<DraftHeader>,
        pub(super) partition: Option<i32>,
    }

    #[serde(default, deny_unknown_fields)]
    pub(super) struct Production {
        #[serde(deserialize_with = "drafts")]
        pub(super) records: Vec<Draft>,
        /// The record that was edited: what is masked in it is taken from there.
        pub(super) original: Option<Origin>,
    }

    #[serde(default, deny_unknown_fields)]
    pub(super) struct Copying {
        pub(super) wanted: Wanted,
        /// The topic; none sends each dead letter to where it came from.
        pub(super) target: Option<String>,
        /// Keeps the headers that tell why a letter died. They are always kept within one topic.
        pub(super) keep_error_headers: bool,
        /// Chooses partitions by key, where the target has the record's own too.
        pub(super) repartition: bool,
        /// To apply: `ranges` and `targets` of the plan. Nothing beyond them is read or written.
        pub(super) ranges: Vec<Span>,
        pub(super) targets: Vec<Tally>,
    }

    /// So many records for a topic.
    pub(super) struct Tally {
        pub(super) topic: String,
        pub(super) records: i64,
    }

    /// So many records stay behind for a reason.
    pub(super) struct Skipped {
        pub(super) reason: String,
        pub(super) records: i64,
    }

    pub(super) struct WritePlan {
        pub(super) targets: Vec<Tally>,
        pub(super) bytes: usize,
        pub(super) without_origin: i64,
        pub(super) skipped: Vec<Skipped>,
        pub(super) ranges: Vec<Span>,
        /// What there was no time to look at, as a cursor for the next plan.
        pub(super) beyond: Option<String>,
        pub(super) command: String,
    }

    /// A record that was not written: by its place, or by its index among the drafts.
    pub(super) struct Unwritten {
        pub(super) partition: Option<i32>,
        pub(super) offset: i64,
        pub(super) reason: String,
        /// No answer came: it may be written all the same.
        pub(super) unsure: bool,
    }

    /// What was written. Every record of the plan is counted here, listed as unwritten, or lies in `rest`.
    pub(super) struct Account {
        pub(super) written: Vec<Tally>,
        pub(super) last: Option<Origin>,
        pub(super) unwritten: Vec<Unwritten>,
        pub(super) rest: Vec<Span>,
        pub(super) failure: Option<String>,
    }
}

/// They are counted while they are read: an empty one takes three bytes of a request, and hundreds of memory.
fn drafts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Draft>, D::Error> {
    struct Drafts;
    impl<'de> Visitor<'de> for Drafts {
        type Value = Vec<Draft>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(f, "a list of at most {DRAFTS} records")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<Draft>, A::Error> {
            let mut drafts = Vec::new();
            while let Some(draft) = items.next_element()? {
                if drafts.len() == DRAFTS {
                    return Err(A::Error::invalid_length(DRAFTS + 1, &self));
                }
                drafts.push(draft);
            }
            Ok(drafts)
        }
    }
    deserializer.deserialize_seq(Drafts)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_pages_have_these_types() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../console/src/api/messages.ts");
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, super::typescript()).unwrap();
        }
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert!(written == super::typescript(), "run this test with UPDATE=1");
    }
}
