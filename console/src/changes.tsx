// The one way in which a page changes the cluster: it proposes a change, whose plan is shown and then applied.
import { type ReactNode, useRef, useState, useSyncExternalStore } from "react";
import type { Change, OffsetMove, Plan, Step } from "./api/views";
import { plural, words } from "./format";
import { ALWAYS_RENDERED, type Column, Dialog, PlanDialog, type Shown, Table, numbers, useKey } from "./ui";
import { ask } from "./views";

interface Proposal {
  title: string;
  change: Change;
  onDone?: () => void;
}

let proposed: Proposal | undefined;
let changed = () => {};

function show(proposal?: Proposal) {
  proposed = proposal;
  changed();
}

export const propose = (title: string, change: Change, onDone?: () => void) => show({ title, change, onDone });

function subscribe(listener: () => void) {
  changed = listener;
  return () => {};
}

export function Proposals() {
  const proposal = useSyncExternalStore(subscribe, () => proposed);
  return proposal && <Proposed {...proposal} />;
}

function Proposed({ title, change, onDone }: Proposal) {
  const exact = useRef(change);
  const plan = async () => {
    const plan = await ask("/api/plan", change);
    // A plan comes back without secrets, and has nothing to make exact in the changes that hold some.
    if (change.kind !== "set_user" && change.kind !== "alter_settings") exact.current = plan.change;
    return shown(plan);
  };
  const apply = async () => {
    const { message, failures } = await ask("/api/apply", exact.current);
    if (failures.length) throw new Error([message, ...failures].join("\n"));
    return message;
  };
  return <PlanDialog title={title} plan={plan} apply={apply} onDone={onDone} onClose={() => show()} />;
}

const STEPS: Column<Step>[] = [
  { title: "What", value: (step) => step.what },
  { title: "Now", value: (step) => step.before },
  { title: "Afterwards", value: (step) => step.after },
];

const OFFSETS: Column<OffsetMove>[] = [
  { title: "Partition", cell: (move) => `${move.topic}-${move.partition}` },
  numbers("Offset now", (move) => move.before),
  numbers("Offset after", (move) => move.offset),
  numbers("Lag now", (move) => move.lag_before),
  numbers("Lag after", (move) => move.lag),
];

function shown({ title, steps, offsets, warnings, command, is_destructive, change }: Plan): Shown {
  const detail = (
    <>
      {steps.length > 0 && (
        <div className={steps.length <= ALWAYS_RENDERED ? "wrapped" : undefined}>
          <Table label="Steps" rows={steps} columns={STEPS} rowKey={(step) => JSON.stringify(step)} />
        </div>
      )}
      {offsets.length > 0 && (
        <Table label="Offsets" rows={offsets} columns={OFFSETS} rowKey={(move) => `${move.topic}-${move.partition}`} />
      )}
    </>
  );
  return { steps: [title], warnings, command, detail, confirm: is_destructive ? nameToType(change) : null };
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
  const done = () => {
    onClose();
    onDone?.();
  };
  const actions = (
    <>
      <button type="button" onClick={onClose}>
        Cancel
      </button>
      <button className="primary" disabled={!change}>
        Review
      </button>
    </>
  );
  return (
    <Dialog
      title={title}
      wide={wide}
      onClose={onClose}
      onSubmit={() => change && propose(title, change, done)}
      actions={actions}
    >
      {children}
    </Dialog>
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
}: Partial<Proposal> & { label: string; change: Change; danger?: boolean }) {
  return (
    <button className={danger ? "danger" : undefined} onClick={() => propose(title, change, onDone)}>
      {label}
    </button>
  );
}
