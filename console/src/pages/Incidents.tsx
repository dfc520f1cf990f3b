// A cause with its effects, and the timeline of fencings, elections and reassignments.
import type { ReactNode } from "react";
import { Link } from "wouter";
import type { Event, Incident, Severity } from "../api/views";
import { count, time, zone } from "../format";
import { BrokerLink, topicAddress } from "../links";
import { Empty, Prose, type Tone } from "../ui";

const TONES: Record<Severity, Tone> = { error: "bad", warning: "warn", info: "plain" };
/** More events than these take the height of two charts. */
const FEW_EVENTS = 4;

export function IncidentCard({
  incident: { severity, cause, advice, brokers, effects },
}: {
  incident: Incident;
}): ReactNode {
  return (
    <section className={`card incident ${TONES[severity]}`} aria-label={cause}>
      <div className="row">
        <h2>{cause}</h2>
        <div className="row end">
          {brokers.map((id) => (
            <BrokerLink key={id} id={id} />
          ))}
        </div>
      </div>
      {effects.length > 0 && (
        <ul>
          {effects.map(({ severity, text, topics, more_topics }) => (
            <li key={text} className={TONES[severity]}>
              <strong>{text}</strong>
              {topics.map((name) => (
                <Link key={name} href={`${topicAddress(name)}?tab=partitions`} title={name}>
                  {name}
                </Link>
              ))}
              {more_topics > 0 && <span className="muted">and {count(more_topics)} more</span>}
            </li>
          ))}
        </ul>
      )}
      <p className="muted">
        <Prose text={advice} />
      </p>
    </section>
  );
}

export function Timeline({
  events,
  since,
  lacksController,
}: {
  events: Event[];
  since: number;
  lacksController?: boolean;
}): ReactNode {
  return (
    <section className={events.length > FEW_EVENTS ? "card chart timeline tall" : "card chart timeline"}>
      <div className="row">
        <h2>Timeline</h2>
        <small className="end">
          since {time(since)} {zone(since)}
        </small>
      </div>
      {events.length || lacksController ? (
        <ol tabIndex={0} aria-label="Timeline">
          {lacksController && (
            <li className="bad">
              <span className="muted">now</span>
              <span className="toned">No active controller, so no events are recorded</span>
            </li>
          )}
          {events.map(({ at_ms, severity, text, topics }, n) => (
            <li key={n} className={TONES[severity]}>
              <span className="muted">{time(at_ms).slice(5)}</span>
              <div>
                <span className={severity === "info" ? undefined : "toned"}>{text}</span>
                {topics.length > 0 && <small title={topics.join(", ")}>{topics.join(", ")}</small>}
              </div>
            </li>
          ))}
        </ol>
      ) : (
        <Empty>No fencings, elections or reassignments.</Empty>
      )}
    </section>
  );
}
