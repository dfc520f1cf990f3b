// Replicas over brokers and racks: a square for each. Pointing at one marks the others of its partition.
import { type ReactNode, useState } from "react";
import type { PlacedBroker, ReplicaMap as View, ReplicaState } from "../api/views";
import { count, plural, words } from "../format";
import { BrokerLink } from "../links";
import { Badge, Loaded, Notice, Search, useParameter, useSettled } from "../ui";
import { SAMPLED, useView } from "../views";

const STATES: ReplicaState[] = ["leader", "follower", "out_of_sync", "offline"];

export function ReplicaMap(): ReactNode {
  const [topic, setTopic] = useParameter("q");
  const map = useView("/api/placement", { topic: useSettled(topic.trim(), 200) }, SAMPLED);
  return (
    <>
      <div className="row">
        <Search label="Search topics" value={topic} onChange={setTopic} />
        <div className="row end legend">
          {STATES.map((state) => (
            <span key={state}>
              <span className={`replica ${state}`} /> {words(state)}
            </span>
          ))}
        </div>
      </div>
      <Loaded query={map}>{(view) => <Racks view={view} />}</Loaded>
    </>
  );
}

function Racks({ view: { brokers, partitions, in_one_rack } }: { view: View }): ReactNode {
  const [marked, mark] = useState("");
  const racks = [...new Set(brokers.map(({ broker }) => broker.rack ?? ""))].sort();
  return (
    <>
      {in_one_rack > 0 && (
        <Notice tone="warn">{plural(in_one_rack, "partition")} with all replicas in one rack.</Notice>
      )}
      <p className="muted">{marked || `${plural(partitions, "partition")}. Point at a replica to find the others.`}</p>
      <div className="racks" onMouseLeave={() => mark("")}>
        {racks.map((rack) => {
          const members = brokers.filter(({ broker }) => (broker.rack ?? "") === rack);
          return (
            <section key={rack} className="rack" style={{ flex: `${members.length} 1 ${members.length * 260}px` }}>
              <h2>{rack ? `Rack ${rack}` : "No rack"}</h2>
              {members.map((placed) => (
                <BrokerCard key={placed.broker.id} {...placed} marked={marked} mark={mark} />
              ))}
            </section>
          );
        })}
      </div>
    </>
  );
}

function BrokerCard({
  broker,
  replicas,
  marked,
  mark,
}: PlacedBroker & { marked: string; mark: (partition: string) => void }): ReactNode {
  const counts = STATES.map((state) => `${replicas.filter((it) => it.state === state).length} ${words(state)}`);
  return (
    <div className={broker.fenced ? "card stack bad" : "card stack"}>
      <div className="row">
        <BrokerLink id={broker.id} />
        {broker.fenced && <Badge tone="bad">offline</Badge>}
      </div>
      <small>
        {plural(broker.copies, "replica")}, {plural(broker.leads, "leader")}
      </small>
      <div className="replicas" role="img" aria-label={`Broker ${broker.id}: ${counts.join(", ")}`}>
        {replicas.map(({ topic, partition, state }) => {
          const name = `${topic}-${partition}`;
          return (
            <span
              key={name}
              className={`replica ${state} ${name === marked ? "marked" : ""}`}
              title={`${name}: ${words(state)}`}
              onMouseEnter={() => mark(name)}
            />
          );
        })}
      </div>
      {replicas.length < broker.copies && (
        <small>and {count(broker.copies - replicas.length)} more; unhealthy partitions come first</small>
      )}
    </div>
  );
}
