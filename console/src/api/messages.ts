// Written by a test of services/console/src/messages/types.rs, when UPDATE=1.

export type Format = "auto" | "avro" | "protobuf" | "json_schema" | "json" | "text" | "raw_protobuf" | "integer" | "hex";

export type Span = { 
/**
 * The partition.
 */
partition: number, 
/**
 * The first offset.
 */
from: number, 
/**
 * The offset behind the last.
 */
to: number, };

export type Order = "newest" | "oldest";

export type Wanted = { order: Order, 
/**
 * As `0,2,5-9`; all when empty.
 */
partitions: string, 
/**
 * Where to begin in each partition: newest first goes back from there.
 */
offset: number | null, 
/**
 * The same by time, in milliseconds.
 */
time: number | null, 
/**
 * The time at which to end.
 */
until: number | null, key: string, text: string, cel: string, key_format: Format, value_format: Format, 
/**
 * Fields for the rows, as `value.items.0.sku,key.id,headers.trace-id`.
 */
columns: string, 
/**
 * Leaves out the records of open and aborted transactions.
 */
committed: boolean, 
/**
 * From an earlier answer; takes the place of partitions, offset and times.
 */
cursor: string | null, 
/**
 * Only these, as `PARTITION:OFFSET,..`.
 */
places: string | null, 
/**
 * Of `rows`: how many offsets of the cursor are passed over.
 */
skip: number, 
/**
 * How many records at most; of `rows`, how many offsets.
 */
limit: number | null, 
/**
 * Of `export`: CSV instead of lines of JSON.
 */
csv: boolean, };

export type Row = { partition: number, offset: number, timestamp: number, key: string | null, value: string | null, format: Format | null, size: number, headers: number, 
/**
 * One for each that was asked for; none where the record has no such field.
 */
columns: Array<string | null>, };

export type Found = { rows: Array<Row>, scanned: number, matched: number, 
/**
 * Records for which the filter had no answer, and why for the first.
 */
failed: number, failure: string | null, 
/**
 * Offsets not yet looked at, and how many there were.
 */
left: number, total: number, 
/**
 * Where to go on; none at the end.
 */
cursor: string | null, 
/**
 * Of a tail: offsets passed over because the reader was too slow.
 */
missed: number, };

export type Extent = { cursor: string, total: number, };

export type Rows = { 
/**
 * None if they are too many for one answer.
 */
rows: Array<Row> | null, };

export type Shown = { format: Format, text: string, size: number, 
/**
 * Its first bytes; none if anything is masked.
 */
hex: string | null, schema_id: number | null, schema: string | null, masked: boolean, 
/**
 * Too large to show: a download has all.
 */
cut: boolean, problem: string | null, };

export type ShownHeader = { name: string, value: Shown | null, };

export type Detail = { partition: number, offset: number, timestamp: number, key: Shown | null, value: Shown | null, headers: Array<ShownHeader>, 
/**
 * Of a dead letter: where it came from.
 */
origin: Origin | null, };

export type Origin = { topic: string, partition: number | null, offset: number | null, };

export type Encoding = "null" | "text" | "json" | "hex" | "base64" | "integer" | "schema" | "same";

export type Input = { encoding: Encoding, text: string, 
/**
 * Whose latest schema is taken, unless one is named by its id.
 */
subject: string, schema_id: number | null, 
/**
 * Of Protobuf; the first when empty.
 */
message: string, };

export type DraftHeader = { name: string, value: Input, };

export type Draft = { key: Input, value: Input, headers: Array<DraftHeader>, partition: number | null, };

export type Production = { records: Array<Draft>, 
/**
 * The record that was edited: what is masked in it is taken from there.
 */
original: Origin | null, };

export type Copying = { wanted: Wanted, 
/**
 * The topic; none sends each dead letter to where it came from.
 */
target: string | null, 
/**
 * Keeps the headers that tell why a letter died. They are always kept within one topic.
 */
keep_error_headers: boolean, 
/**
 * Chooses partitions by key, where the target has the record's own too.
 */
repartition: boolean, 
/**
 * To apply: `ranges` and `targets` of the plan. Nothing beyond them is read or written.
 */
ranges: Array<Span>, targets: Array<Tally>, };

export type Tally = { topic: string, records: number, };

export type Skipped = { reason: string, records: number, };

export type WritePlan = { targets: Array<Tally>, bytes: number, without_origin: number, skipped: Array<Skipped>, ranges: Array<Span>, 
/**
 * What there was no time to look at, as a cursor for the next plan.
 */
beyond: string | null, command: string, };

export type Unwritten = { partition: number | null, offset: number, reason: string, 
/**
 * No answer came: it may be written all the same.
 */
unsure: boolean, };

export type Account = { written: Array<Tally>, last: Origin | null, unwritten: Array<Unwritten>, rest: Array<Span>, failure: string | null, };
