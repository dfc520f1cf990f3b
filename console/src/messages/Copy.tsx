// Copying within the node, byte for byte: again to the same topic, to another, or dead letters to where they came from.
import { createContext, use, useRef, useState } from "react";
import { events, post } from "../api";
import type { Account, Copying, Span, WritePlan } from "../api/messages";
import { bytes, count, plural, sum } from "../format";
import { Checkbox, Code, Dialog, PlanDialog, Select, type Shown, TextField, toast } from "../ui";
import { type Asked, isFiltered, messagesOf } from "./view";

type Order = Partial<Omit<Copying, "wanted">> & { wanted: Asked };

interface Props {
  topic: string;
  onClose: () => void;
  onDone: () => void;
}

const TARGETS = [
  ["origin", "Original topic (from headers)"],
  ["named", "Another topic"],
] as const;

export function Redrive({ topic, wanted, onClose, onDone }: Props & { wanted: Asked }) {
  const [kind, setKind] = useState<"origin" | "named">("origin");
  const [target, setTarget] = useState("");
  const [keeps, setKeeps] = useState(false);
  const [repartition, setRepartition] = useState(false);
  const [isPlanning, setPlanning] = useState(false);
  const order = { wanted, target: kind === "named" ? target.trim() : null, keep_error_headers: keeps, repartition };
  const which = wanted.places
    ? "The selected messages"
    : isFiltered(wanted)
      ? "All messages that match the filter"
      : "All listed messages";
  const actions = (
    <button type="submit" className="primary">
      Review
    </button>
  );
  return (
    <>
      <Dialog title="Redrive or copy" onClose={onClose} onSubmit={() => setPlanning(true)} actions={actions}>
        <p>
          {which} will be copied byte for byte. The originals remain in {topic}.
        </p>
        <Select
          label="Destination"
          hint="Kafka Connect, Kafka Streams, Spring and share groups name the original topic in dead-letter headers."
          value={kind}
          onChange={setKind}
          options={TARGETS}
        />
        {kind === "named" && <TextField label="Target topic" required value={target} onChange={setTarget} />}
        <Checkbox label="Keep error headers" value={keeps} onChange={setKeeps} />
        <Checkbox label="Repartition by key" value={repartition} onChange={setRepartition} />
      </Dialog>
      {isPlanning && (
        <CopyPlan
          topic={topic}
          verb={kind === "named" ? "Copy" : "Redrive"}
          order={order}
          onClose={() => setPlanning(false)}
          onDone={onDone}
        />
      )}
    </>
  );
}

const cursorOf = (spans: Span[]) => spans.map((it) => `${it.partition}:${it.from}-${it.to}`).join(",");
const spanLines = (spans: Span[]) => spans.map((it) => `partition ${it.partition}: offsets ${it.from} to ${it.to - 1}`);
const writtenOf = (account: Account) => sum(account.written.map((it) => it.records));

interface Going {
  account: Account | null;
  /** While it goes on. */
  stop: (() => void) | null;
  planAnew: (changes: Asked) => void;
}
const GoingOn = createContext<Going | null>(null);

export function CopyPlan({ topic, verb, order: first, onClose, onDone }: Props & { verb: string; order: Order }) {
  const [order, setOrder] = useState(first);
  const [round, setRound] = useState(0);
  const [account, setAccount] = useState<Account | null>(null);
  const [ending, setEnding] = useState<AbortController | null>(null);
  /** A plan is applied once: a second time would write its messages twice. */
  const planned = useRef<WritePlan | null>(null);
  const to = `${messagesOf(topic)}/copy`;
  const plan = async () => shown((planned.current = await post<WritePlan>(`${to}/plan`, order)));
  const apply = async () => {
    const [plan, controller] = [planned.current, new AbortController()];
    if (!plan) throw new Error("this plan was already applied; close it, or review the remaining messages");
    if (!plan.targets.length) throw new Error("no messages to write");
    planned.current = null;
    setEnding(controller);
    let last: Account = { written: [], last: null, unwritten: [], rest: plan.ranges, failure: null };
    let failure: string | null = "connection lost; more messages than shown may have been written";
    try {
      for await (const { event, data } of events(to, controller.signal, {
        ...order,
        ranges: plan.ranges,
        targets: plan.targets,
      })) {
        setAccount((last = JSON.parse(data) as Account));
        if (event === "done") failure = last.failure;
      }
    } catch (error) {
      failure = `${controller.signal.aborted ? "stopped" : (error as Error).message}; more messages than shown may have been written`;
    }
    setEnding(null);
    setAccount({ ...last, failure });
    if (failure) {
      // The dialog may be closed by now.
      toast(`Stopped after ${plural(writtenOf(last), "message")}`, "bad");
      throw new Error(failure);
    }
    return `Wrote ${plural(writtenOf(last), "message")}`;
  };
  const planAnew = (changes: Asked) => {
    setOrder({ ...first, wanted: { ...first.wanted, ...changes } });
    setAccount(null);
    setRound(round + 1);
  };
  return (
    <GoingOn value={{ account, stop: ending && (() => ending.abort()), planAnew }}>
      <PlanDialog key={round} title={verb} verb={verb} plan={plan} apply={apply} onClose={onClose} onDone={onDone} />
    </GoingOn>
  );
}

function shown(plan: WritePlan): Shown {
  const steps = plan.targets.map((it) => `Write ${plural(it.records, "message")} to ${it.topic}.`);
  const warnings = plan.skipped.map((it) => `${plural(it.records, "message")} skipped: ${it.reason}.`);
  if (plan.without_origin)
    warnings.unshift(`${plural(plan.without_origin, "message")} skipped: no header names the original topic.`);
  if (plan.beyond) warnings.push("The scan timed out. This plan covers only the offsets below.");
  if (!steps.length) return { steps: ["No messages to write."], warnings };
  steps.push(`Total size: ${bytes(plan.bytes)}. Messages that arrive later are not included.`);
  return { steps, warnings, command: plan.command, detail: <Progress plan={plan} /> };
}

function Progress({ plan }: { plan: WritePlan }) {
  const { account, stop, planAnew } = use(GoingOn)!;
  const [all, written] = [sum(plan.targets.map((it) => it.records)), account ? writtenOf(account) : 0];
  const unwritten = account?.unwritten ?? [];
  const lines = account?.failure && [
    ...account.written.map((it) => `written to ${it.topic}: ${it.records}`),
    ...spanLines(account.rest).map((it) => `not processed, ${it}`),
    ...unwritten.map((it) => `${it.unsure ? "possibly" : "not"} written, ${it.partition}:${it.offset}: ${it.reason}`),
  ];
  const review = (text: string, changes: Asked) => (
    <button type="button" onClick={() => planAnew(changes)}>
      {text}
    </button>
  );
  return (
    <>
      <h3>{lines ? "Result" : "Source offsets"}</h3>
      <Code text={(lines || spanLines(plan.ranges)).join("\n")} />
      <div className="row">
        {(stop || account) && (
          <>
            <progress aria-label="Messages written" max={all} value={written} />
            <span>
              {count(written)} of {count(all)} written
            </span>
          </>
        )}
        {stop && (
          <button type="button" onClick={stop}>
            Stop
          </button>
        )}
        {lines && account.rest.length > 0 && review("Review remaining messages", { cursor: cursorOf(account.rest) })}
        {lines &&
          unwritten.length > 0 &&
          review("Review failed messages", {
            places: unwritten.map((it) => `${it.partition}:${it.offset}`).join(","),
          })}
        {!stop && plan.beyond && review("Skip to the next offsets", { cursor: plan.beyond })}
      </div>
    </>
  );
}
