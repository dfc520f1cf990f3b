// Transactions: first those that hang, since readers wait for them for ever.
import type { Producer, Transaction, Transactions } from "../api/views";
import { Proposes } from "../changes";
import { ago, count, duration } from "../format";
import { TopicLink } from "../links";
import { Badge, type Column, Loaded, Notice, Page, Search, Section, Table, buttons, numbers } from "../ui";
import { SELDOM, useView } from "../views";
import { Missing, State, useSearched } from "./lists";

const HANGING: Column<Producer>[] = [
  { title: "Topic", value: (row) => row.topic, cell: (row) => <TopicLink name={row.topic} /> },
  numbers("Partition", (row) => row.partition),
  numbers("Start offset", (row) => row.start_offset),
  numbers("Producer ID", (row) => row.producer_id, String),
  numbers("Last write", (row) => row.last_timestamp, ago),
  buttons(
    90,
    ({ topic, partition, start_offset }) =>
      start_offset != null && (
        <Proposes
          danger
          label="Abort"
          title="Abort hanging transaction"
          change={{ kind: "abort_hanging", topic, partition, start_offset }}
        />
      ),
  ),
];

const KNOWN: Column<Transaction>[] = [
  { title: "Transactional ID", value: (row) => row.id },
  { title: "State", width: 150, value: (row) => row.state, cell: (row) => <State state={row.state} /> },
  { title: "Partitions", value: (row) => row.partitions.join(", ") },
  numbers("Started", (row) => row.started_ms, ago, 105),
  numbers("Timeout", (row) => row.timeout_ms, duration, 95),
  numbers("Producer ID", (row) => row.producer_id, String, 112),
  numbers("Coordinator", (row) => row.coordinator, count, 112),
  buttons(
    90,
    ({ id, open }) =>
      open && (
        <Proposes
          danger
          label="Abort"
          title={`Abort the transaction of ${id}`}
          change={{ kind: "end_transaction", id }}
        />
      ),
  ),
];

export function TransactionsPage() {
  const page = useView("/api/transactions", undefined, SELDOM);
  const whole = page.data && !page.data.left_out.length;
  return (
    <Page
      title="Transactions"
      badges={whole && !page.data.hanging.length && <Badge tone="good">No hanging transactions</Badge>}
      actions={<button onClick={() => page.refetch()}>Refresh</button>}
    >
      <Loaded query={page}>{(view) => <Lists {...view} />}</Loaded>
    </Page>
  );
}

function Lists({ hanging, transactions, left_out }: Transactions) {
  const { found, search, nothing } = useSearched(
    transactions.toSorted((a, b) => +b.open - +a.open),
    (row) => `${row.id} ${row.state}`,
  );
  return (
    <>
      <Missing parts={left_out} />
      {hanging.length > 0 && (
        <Section title="Hanging transactions">
          <Notice tone="bad">
            No coordinator will complete these transactions. They block read_committed consumers until aborted.
          </Notice>
          <Table
            label="Hanging transactions"
            rows={hanging}
            columns={HANGING}
            rowKey={(row) => `${row.topic} ${row.partition} ${row.producer_id}`}
          />
        </Section>
      )}
      <Search label="Search transactional IDs" {...search} />
      <Table
        fill
        label="Transactions"
        rows={found}
        columns={KNOWN}
        rowKey={(row) => row.id}
        empty={nothing ?? "No transactions."}
      />
    </>
  );
}
