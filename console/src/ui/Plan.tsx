// Every change is shown before it is made: what will happen, what to beware of, and the same as a command line.
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useId, useState } from "react";
import { queries } from "../api";
import { Dialog } from "./Dialog";
import { TextField } from "./fields";
import { Code, Failure, Loaded, Notice } from "./parts";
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

export function PlanDialog({ title, verb = "Apply", plan, apply, onClose, onDone }: PlanProps) {
  const [typed, setTyped] = useState("");
  const planned = useQuery({ queryKey: ["plan", useId()], queryFn: plan, gcTime: 0, staleTime: "static" });
  const applied = useMutation({
    mutationFn: apply,
    onSuccess: (done) => {
      toast(done);
      onDone?.();
      onClose();
    },
    // Also after a failure, since a part may have been done; and after the page has had time to leave what is gone.
    onSettled: () => void setTimeout(() => queries.invalidateQueries(), 50),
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
                <h3>The same on the command line</h3>
                <Code text={command} />
              </>
            )}
            {confirm && (
              <TextField
                autoFocus
                label={`This cannot be undone. Type “${confirm}” to go on`}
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
