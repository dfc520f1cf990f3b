// Where a group's lag is heading.
import type { ReactNode } from "react";
import type { GroupRow } from "../api/views";
import { NONE, count, duration, rate } from "../format";

type Lagging = Pick<GroupRow, "lag" | "lag_ms" | "lag_trend" | "lag_is_partial" | "state">;

/** Consumers commit every five seconds by default, so the lag of one that keeps up rises and falls within this. */
const COMMIT_SLACK_MS = 10_000;
const NOISE = 0.005;

const keepsUp = ({ lag, lag_ms, state }: Lagging): boolean =>
  lag === 0 || lag_ms === 0 || (state !== "Empty" && lag_ms != null && lag_ms < COMMIT_SLACK_MS);

export const lagTime = (ms: number | null | undefined): string => (ms === 0 ? "0 s" : duration(ms));

export function Lag({ of }: { of?: Pick<GroupRow, "lag" | "lag_is_partial"> }): ReactNode {
  if (!of?.lag_is_partial || of.lag == null) return count(of?.lag);
  return (
    <span className="toned bad" title="Offline partitions are not counted">
      ≥ {count(of.lag)}
    </span>
  );
}

export function Trend({ of }: { of?: Lagging }): ReactNode {
  if (of?.lag_is_partial) return <span className="toned bad">partitions offline</span>;
  if (of?.lag == null) return NONE;
  if (keepsUp(of)) return <span className="toned good">keeping up</span>;
  if (of.lag_trend == null) return <span className="muted">measuring…</span>;
  if (Math.abs(of.lag_trend) < NOISE) return "unchanged";
  return of.lag_trend > 0 ? (
    <span className="toned warn">growing {rate(of.lag_trend)}</span>
  ) : (
    <span className="toned good">shrinking {rate(-of.lag_trend)}</span>
  );
}

/** When the lag reaches zero if its trend holds. */
export function caughtUp(group: Lagging): string {
  if (group.lag_is_partial) return NONE;
  if (keepsUp(group)) return "now";
  if (group.lag == null || group.lag_trend == null) return NONE;
  if (group.state === "Empty") return "no members";
  return group.lag_trend < -NOISE ? `in about ${duration((1000 * group.lag) / -group.lag_trend)}` : "not at this rate";
}
