// Every change is shown before it is made: what will happen, what to beware of, and the same as a command line.
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useId, useRef, useState } from "react";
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

function useApplied(apply: () => Promise<string>, planAgain: () => unknown, onDone: () => void) {
  return useMutation({
    mutationFn: apply,
    onSuccess: (done) => {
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
  apply: () => Promise<string>;
}

interface BriefProps {
  /** All that the fields say. Null while they say nothing that could be done. */
  fields: string | null;
  verb?: string;
  plan: () => Promise<Brief>;
  onDone: () => void;
  /** The form's own buttons, which share the footer. */
  actions: ReactNode;
}

/** The plan of a form's fields while they are filled. What can be undone is applied from here, without a second dialog. */
export function BriefPlan({ fields, verb = "Apply", plan, onDone, actions }: BriefProps) {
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
  const applied = useApplied(async () => (await brief?.apply()) ?? "", planned.refetch, onDone);
  useEffect(applied.reset, [fields]);
  const error = applied.error ?? (settled === fields ? planned.error : null);
  return (
    <>
      <div ref={ref} className="brief" tabIndex={0} role="group" aria-label="Preview" aria-live="polite">
        {error && <p className="bad">{error.message}</p>}
        {brief?.warnings.map((warning, n) => (
          <p key={n} className="warn">
            {warning}
          </p>
        ))}
        {brief?.steps.map((step, n) => (
          <p key={n}>{step}</p>
        ))}
        {brief?.table}
        {!brief && !error && <p className="muted">A preview appears here as you type.</p>}
      </div>
      <div className="dialog-foot">
        <div className="row grow">
          {brief && !brief.confirm && (
            <button
              type="button"
              className="small"
              title="Skips the review"
              disabled={applied.isPending}
              onClick={() => applied.mutate()}
            >
              {verb} now
            </button>
          )}
          {brief?.command && <CopyButton label="Copy command" text={brief.command} />}
        </div>
        {actions}
      </div>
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
