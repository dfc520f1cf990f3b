// The one way in which a page changes the cluster: it proposes a change, whose plan is shown and then applied.
import { type ReactNode, useRef, useState, useSyncExternalStore } from "react";
import type { Change, OffsetMove, Plan, Step } from "./api/views";
import { count, plural, words } from "./format";
import { reasons } from "./pages/registry";
import {
  ALWAYS_RENDERED,
  type Brief,
  type Column,
  PlannedForm,
  PlanDialog,
  type Shown,
  StalePlan,
  Table,
  numbers,
  useKey,
} from "./ui";
import { ask } from "./views";

interface Proposal {
  title: string;
  /** Several are changes to a topic each. */
  change: Change | Change[];
  onDone?: () => void;
}

let proposed: Proposal | undefined;
const listeners = new Set<() => void>();

function show(proposal?: Proposal) {
  proposed = proposal;
  for (const listener of listeners) listener();
}

/** A typed number, times `scale`. The server converts one with a unit, and the plan comes back with the number. */
export const quantity = (text: string, scale = 1): number =>
  Number.isFinite(Number(text)) ? Number(text) * scale : (text as unknown as number);

export const propose = (title: string, change: Proposal["change"], onDone?: () => void) =>
  show({ title, change, onDone });

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export function Proposals() {
  const proposal = useSyncExternalStore(subscribe, () => proposed);
  return proposal && <Proposed {...proposal} />;
}

/** A plan comes back without secrets, and has nothing to make exact in the changes that hold some. */
async function planned(change: Change): Promise<Plan> {
  const plan = await ask("/api/plan", change).catch((error: Error) => {
    // The registry's reasons come in its own notation.
    const [head, ...told] = error.message.split(/[:;] (?=\{(?:errorType|oldSchema|validateFields))/);
    throw change.kind === "register_schema" && told.length
      ? new Error([`${head}:`, ...reasons(told)].join("\n"))
      : error;
  });
  const hasSecrets = change.kind === "set_user" || change.kind === "alter_settings";
  // The plan's change also has its `basis`, which the server compares before it applies.
  return hasSecrets ? { ...plan, change: { ...plan.change, ...change } } : plan;
}

/** Changes that put one value in the place of another: what they do, and whether that loses something, goes by the old one. */
const REPLACING = new Set<Change["kind"]>(["alter_settings", "reset_offsets", "move_replicas", "alter_quota"]);

/** A plan may have been on the screen for long. */
async function checkCurrent(plan: Plan) {
  if (!REPLACING.has(plan.change.kind)) return;
  const basis = ({ steps, offsets }: Plan) => JSON.stringify([...steps, ...offsets].map((it) => it.before));
  if (basis(await planned(plan.change)) !== basis(plan)) throw new StalePlan();
}

/** One after the other, until one fails. */
async function applied(plans: Plan[]): Promise<string> {
  const done: string[] = [];
  for (const plan of plans) await checkCurrent(plan);
  for (const { change } of plans) {
    const { message, failures } = await ask("/api/apply", change).catch((error: Error) => {
      throw done.length ? new Error([...done, error.message].join("\n")) : error;
    });
    done.push(message);
    if (failures.length) throw new Error([...done, ...failures].join("\n"));
  }
  return done.length > 3 ? `${plural(done.length, "change")} applied` : done.join("; ");
}

function Proposed({ title, change, onDone }: Proposal) {
  const plans = useRef<Plan[]>([]);
  const plan = async () => {
    plans.current = [];
    for (const each of [change].flat()) plans.current.push(await planned(each));
    return shown(plans.current);
  };
  const apply = () => applied(plans.current);
  return <PlanDialog title={title} plan={plan} apply={apply} onDone={onDone} onClose={() => show()} />;
}

async function brief(change: Change): Promise<Brief> {
  const plan = await planned(change);
  const steps = plan.steps.map(
    ({ what, before, after }) => `${what}: ${before == null ? "" : `${before} → `}${after ?? "removed"}`,
  );
  const told = steps.length > 20 ? [...steps.slice(0, 20), `and ${count(steps.length - 20)} more`] : steps;
  return {
    ...shown([plan]),
    steps: [plan.title, ...told],
    table: offsetsTable(plan.offsets),
    isAbridged: told !== steps,
    apply: () => applied([plan]),
  };
}

const STEPS: Column<Step>[] = [
  { title: "Item", value: (step) => step.what },
  { title: "Current", value: (step) => step.before },
  { title: "New", value: (step) => step.after },
];

const OFFSETS: Column<OffsetMove>[] = [
  { title: "Partition", cell: (move) => `${move.topic}-${move.partition}` },
  numbers("Current offset", (move) => move.before, count, 135),
  numbers("New offset", (move) => move.offset),
  numbers("Current lag", (move) => move.lag_before),
  numbers("New lag", (move) => move.lag),
];

const offsetsTable = (offsets: OffsetMove[]) =>
  offsets.length > 0 && (
    <Table label="Offsets" rows={offsets} columns={OFFSETS} rowKey={(move) => `${move.topic}-${move.partition}`} />
  );

function shown(plans: Plan[]): Shown {
  const [steps, offsets] = [plans.flatMap((plan) => plan.steps), plans.flatMap((plan) => plan.offsets)];
  const detail = (
    <>
      {steps.length > 0 && (
        <div className={steps.length <= ALWAYS_RENDERED ? "wrapped" : undefined}>
          <Table label="Changes" rows={steps} columns={STEPS} rowKey={(step) => JSON.stringify(step)} />
        </div>
      )}
      {offsetsTable(offsets)}
    </>
  );
  const final = plans.find((plan) => plan.is_destructive);
  return {
    steps: plans.map((plan) => plan.title),
    warnings: plans.flatMap((plan) => plan.warnings),
    command: plans.map((plan) => plan.command).join("\n"),
    detail,
    confirm: final && (plans.length > 1 ? plural(plans.length, "topic") : nameToType(final.change)),
  };
}

function nameToType(change: Change): string {
  const one = (names: string[], kind: string) => (names.length === 1 && names[0]) || plural(names.length, kind);
  if (change.kind === "delete_topics") return one(change.topics, "topic");
  if (change.kind === "delete_groups") return one(change.groups, "group");
  if (change.kind === "delete_users") return one(change.users, "user");
  if (change.kind === "delete_acls") return plural(change.acls.length, "ACL");
  if ("group" in change && change.group) return change.group;
  if ("topic" in change) return change.topic;
  if ("subject" in change && change.subject) return change.subject;
  if ("owner" in change && change.owner.name) return change.owner.name;
  if ("user" in change) return change.user;
  if ("id" in change) return change.id;
  return words(change.kind).split(" ")[0] ?? "yes";
}

export interface Closes {
  onClose: () => void;
}

interface FormProps extends Closes {
  title: string;
  /** Null while the fields say nothing that could be done. */
  change: Change | null;
  onDone?: () => void;
  wide?: boolean;
  children: ReactNode;
}

/** The fields of a change. They stay behind its plan, so that cancelling that leads back to them. */
export function ChangeForm({ title, change, onClose, onDone, wide, children }: FormProps) {
  const isReviewed = useSyncExternalStore(subscribe, () => !!proposed);
  const done = () => {
    onClose();
    onDone?.();
  };
  return (
    <PlannedForm
      title={title}
      wide={wide}
      fields={change && !isReviewed ? JSON.stringify(change) : null}
      disabled={!change}
      plan={() => brief(change!)}
      onReview={() => change && propose(title, change, done)}
      onDone={done}
      onClose={onClose}
      actions={
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      }
    >
      {children}
    </PlannedForm>
  );
}

/** A button that opens a form. The page's `main` one is also opened by `n`. */
export function Opens({
  label,
  main,
  form,
}: {
  label: string;
  main?: boolean;
  form: (close: () => void) => ReactNode;
}) {
  const [open, setOpen] = useState(false);
  useKey(main ? "n" : "", () => setOpen(true));
  return (
    <>
      <button className={main ? "primary" : undefined} onClick={() => setOpen(true)}>
        {label}
      </button>
      {open && form(() => setOpen(false))}
    </>
  );
}

/** A button that needs no fields. `title` is the plan's, and says what `label` is too short for. */
export function Proposes({
  label,
  title = label,
  change,
  onDone,
  danger,
}: Partial<Proposal> & { label: string; change: Proposal["change"]; danger?: boolean }) {
  return (
    <button className={danger ? "danger" : undefined} onClick={() => propose(title, change, onDone)}>
      {label}
    </button>
  );
}

/** The button at the end of a list's row that deletes it. */
export function Deletes({ name, change }: { name: string; change: Change }) {
  const title = `Delete ${name}`;
  return (
    <button className="quiet" aria-label={title} title={title} onClick={() => propose(title, change)}>
      <svg className="icon" viewBox="0 0 16 16" aria-hidden>
        <path d="M2.5 4h11M6 4V2.5h4V4M4 4l.6 9.5h6.8L12 4" />
      </svg>
    </button>
  );
}
