// Every change is planned before it is made: what will happen, what to beware of, and the same as a command line.
import { useMutation, useQuery } from "@tanstack/react-query";
import { type MouseEvent, type ReactNode, useEffect, useId, useRef, useState } from "react";
import { queries } from "../api";
import { Dialog } from "./Dialog";
import { TextField } from "./fields";
import { useSettled } from "./hooks";
import { Code, CopyButton, Failure, Loaded, Notice } from "./parts";
import { toast } from "./toast";

export interface Shown {
  /** What will happen, a sentence each. */
  steps: string[];
  warnings: string[];
  command?: string | null;
  /** What has to be typed first, if the change cannot be undone. */
  confirm?: string | null;
  /** More to look at, such as a table. */
  detail?: ReactNode;
}

export interface PlanProps {
  title: string;
  /** On the button that applies it. */
  verb?: string;
  plan: () => Promise<Shown>;
  /** Makes the change, and says in a few words what was done. */
  apply: () => Promise<string>;
  onClose: () => void;
  /** After it was applied; `onClose` follows. */
  onDone?: () => void;
}

/** Thrown by an `apply` that has changed nothing, since the plan no longer holds. It is planned again then. */
export class StalePlan extends Error {
  override message = "No changes applied: the resource changed after the preview. Review the updated preview.";
}

/** `apply` gives null if it has left the change to another dialog. */
function useApplied(apply: () => Promise<string | null>, planAgain: () => unknown, onDone: () => void) {
  return useMutation({
    mutationFn: apply,
    onSuccess: (done) => {
      if (done === null) return;
      toast(done);
      onDone();
    },
    onError: (error) => (error instanceof StalePlan ? planAgain() : undefined),
    // Also after a failure, since a part may have been done; and after the page has had time to leave what is gone.
    onSettled: () => void setTimeout(() => queries.invalidateQueries(), 50),
  });
}

/** A plan in a few lines, and what applies just that plan. */
export interface Brief extends Shown {
  table?: ReactNode;
  /** Some steps are left out. */
  isAbridged?: boolean;
  apply: () => Promise<string>;
}

const needsReview = (brief: Brief): boolean => Boolean(brief.confirm || brief.warnings.length || brief.isAbridged);

interface PlannedFormProps {
  title: string;
  wide?: boolean;
  /** The values of all fields, or null while there is nothing to preview. */
  fields: string | null;
  disabled?: boolean;
  verb?: string;
  plan: () => Promise<Brief>;
  /** Opens the whole plan, for a change that needs a confirmation. */
  onReview: () => void;
  onDone: () => void;
  onClose: () => void;
  /** What stands beside the submit button. */
  actions: ReactNode;
  children: ReactNode;
}

/** A form that previews its plan. Its button applies the plan, unless that has warnings or deletes data. */
export function PlannedForm({
  fields,
  disabled,
  verb = "Apply",
  plan,
  onReview,
  onDone,
  actions,
  ...dialog
}: PlannedFormProps) {
  const ref = useRef<HTMLDivElement>(null);
  const settled = useSettled(fields, 350);
  const planned = useQuery({
    queryKey: ["plan", useId(), settled],
    queryFn: () => (ref.current?.closest("form")?.matches(":valid") ? plan() : null),
    enabled: settled !== null && settled === fields,
    gcTime: 0,
    staleTime: "static",
  });
  const brief = settled === fields ? planned.data : null;
  // Set at once, unlike the mutation's state, so that nothing is submitted twice.

  const [isWorking, setWorking] = useState(false);
  const submit = async () => {
    const current = fields === null ? null : (brief ?? (await plan()));
    if (!ref.current) return null;
    if (current && !needsReview(current)) return current.apply();
    onReview();
    return null;
  };
  const applied = useApplied(() => submit().finally(() => setWorking(false)), planned.refetch, onDone);
  useEffect(() => (isWorking ? undefined : applied.reset()), [fields]);
  const error = applied.error ?? (settled === fields ? planned.error : null);
  const isBusy = settled !== fields || planned.isFetching;
  // Enter in a field clicks the button too, and may be meant only to end that field.
  const isDeliberate = useRef(false);
  const onClick = (event: MouseEvent) => {
    if (event.detail > 1) event.preventDefault();
    isDeliberate.current = event.detail > 0 || document.activeElement === event.currentTarget;
  };
  const beneath = (
    <>
      <div
        ref={ref}
        className="brief"
        tabIndex={0}
        role="group"
        aria-label="Preview"
        aria-live="polite"
        aria-busy={isBusy}
      >
        {error && <p className="bad">{error.message}</p>}
        {brief ? <Preview {...brief} /> : !error && <p className="muted">A preview appears here as you type.</p>}
      </div>
      <div className="dialog-foot">
        <div className="row grow">{brief?.command && <CopyButton label="Copy command" text={brief.command} />}</div>
        {actions}
        <button type="submit" className="primary" disabled={disabled || isWorking} onClick={onClick}>
          {brief && needsReview(brief) ? `${verb}…` : verb}
        </button>
      </div>
    </>
  );
  const onSubmit = () => {
    if (!isDeliberate.current) return onReview();
    setWorking(true);
    applied.mutate();
  };
  return <Dialog {...dialog} beneath={beneath} onSubmit={onSubmit} />;
}

function Preview({ warnings, steps, table, command }: Brief) {
  return (
    <>
      {warnings.map((warning, n) => (
        <p key={n} className="warn">
          {warning}
        </p>
      ))}
      {steps.map((step, n) => (
        <p key={n}>{step}</p>
      ))}
      {table}
      {command && (
        <details>
          <summary>Equivalent command</summary>
          <code>{command}</code>
        </details>
      )}
    </>
  );
}

export function PlanDialog({ title, verb = "Apply", plan, apply, onClose, onDone }: PlanProps) {
  const [typed, setTyped] = useState("");
  const planned = useQuery({ queryKey: ["plan", useId()], queryFn: plan, gcTime: 0, staleTime: "static" });
  const applied = useApplied(apply, planned.refetch, () => {
    onDone?.();
    onClose();
  });
  const confirm = planned.data?.confirm;
  const ready = planned.isSuccess && !applied.isPending && (!confirm || typed === confirm);
  const actions = (
    <>
      <button type="button" onClick={onClose}>
        Cancel
      </button>
      <button
        key={planned.status}
        autoFocus={ready}
        type="submit"
        className={confirm ? "danger solid" : "primary"}
        disabled={!ready}
      >
        {applied.isPending ? "Working…" : verb}
      </button>
    </>
  );
  return (
    <Dialog title={title} wide onClose={onClose} onSubmit={() => ready && applied.mutate()} actions={actions}>
      <Loaded query={planned}>
        {({ steps, warnings, command, detail }) => (
          <>
            <h3>What will happen</h3>
            <ul className="steps" tabIndex={steps.length > 5 ? 0 : undefined}>
              {steps.map((step, n) => (
                <li key={n}>{step}</li>
              ))}
            </ul>
            {detail}
            {warnings.map((warning, n) => (
              <Notice key={n} tone="warn">
                {warning}
              </Notice>
            ))}
            {command && (
              <>
                <h3>Equivalent command</h3>
                <Code text={command} />
              </>
            )}
            {confirm && (
              <TextField
                autoFocus
                label={`This cannot be undone. Type “${confirm}” to confirm`}
                value={typed}
                onChange={setTyped}
              />
            )}
          </>
        )}
      </Loaded>
      <Failure error={applied.error} />
    </Dialog>
  );
}
