// The first page: what is wrong and why, what has happened, and the last hour of the whole cluster.
import { Link } from "wouter";
import type { ClusterActivity, Health, Overview } from "../api/views";
import { count, ids, plural } from "../format";
import { useMay } from "../permissions";
import { Badge, Facts, Loaded, Notice, Page, type Tone } from "../ui";
import { SAMPLED, useView } from "../views";
import { Chart } from "./Chart";
import { IncidentCard, Timeline } from "./Incidents";
import { Missing } from "./lists";

export function OverviewPage() {
  const overview = useView("/api/overview", undefined);
  const isOperator = useMay()("describe");
  const health = overview.error ? null : overview.data?.health;
  return (
    <Page
      title="Overview"
      badges={health && <Badge tone={health.well ? "good" : "bad"}>{health.well ? "Healthy" : "Unhealthy"}</Badge>}
      actions={overview.data && <span className="muted">Cluster ID {overview.data.cluster.cluster}</span>}
    >
      <Loaded query={overview}>
        {(view) => (
          <>
            {view.incidents.map((incident) => (
              <IncidentCard key={incident.cause} incident={incident} />
            ))}
            <Summary view={view} />
            {view.health && isOperator && <Remarks health={view.health} />}
            {view.incidents.length === 0 && <Missing parts={view.left_out} />}
          </>
        )}
      </Loaded>
      {isOperator && <Activity lacksController={!!health?.without_controller} />}
      {isOperator === false && (
        <p className="muted">
          You see the <Link href="/topics">topics</Link> and <Link href="/groups">groups</Link> that you have
          permissions on. Charts and events need Describe on the cluster.
        </p>
      )}
    </Page>
  );
}

function Summary({
  view: {
    cluster: { brokers },
    topics,
    groups,
    health,
  },
}: {
  view: Overview;
}) {
  const up = brokers.filter(({ id, fenced }) => !fenced && !health?.silent_brokers.includes(id)).length;
  const all = health?.brokers ?? brokers.length;
  // Without a controller, ISRs are those from before the failure.
  const partitions = (names: string[] | undefined, tone: Tone) =>
    names?.length ? (
      <span className={`toned ${tone}`}>
        {health?.without_controller && "≥ "}
        {count(names.length)}
      </span>
    ) : (
      count(health?.without_controller ? null : names?.length)
    );
  return (
    <Facts
      facts={{
        Brokers:
          up === all ? (
            <Link href="/cluster">{count(up)}</Link>
          ) : (
            <Link className="toned bad" href="/cluster">
              {up} of {all} online
            </Link>
          ),
        Topics: <Link href="/topics">{count(topics)}</Link>,
        Groups: <Link href="/groups">{count(groups)}</Link>,
        Partitions: count(health?.partitions),
        Offline: partitions(health?.without_leader, "bad"),
        "Under min ISR": partitions(health?.under_min_isr, "bad"),
        "Under-replicated": partitions(health?.under_replicated, "warn"),
      }}
    />
  );
}

const NAMED = 8;

/** In an outage, advice that can wait would only distract. */
function Remarks({ health: { well, moving, not_preferred, single_copy_topics: single } }: { health: Health }) {
  return (
    <>
      {moving > 0 && (
        <Notice>
          <Link href="/cluster?tab=reassignments">{plural(moving, "partition")}</Link> being reassigned.
        </Notice>
      )}
      {well && not_preferred > 0 && (
        <Notice>
          {plural(not_preferred, "partition")} not led by the preferred leader:{" "}
          <Link href="/cluster">elect leaders</Link>.
        </Notice>
      )}
      {well && single.length > 0 && (
        <Notice>
          {plural(single.length, "topic")} with replication factor 1: {single.slice(0, NAMED).join(", ")}
          {single.length > NAMED && " …"}
        </Notice>
      )}
    </>
  );
}

function scope({ brokers, missing_brokers: missing, versions }: ClusterActivity): string {
  const without = missing.length ? `, without ${ids(missing)}` : "";
  return `The last hour of ${plural(brokers.length, "broker")}${without}. Latencies are of the slowest. Version ${versions.join(", ")}.`;
}

function Activity({ lacksController }: { lacksController: boolean }) {
  return (
    <Loaded query={useView("/api/activity", undefined, SAMPLED)}>
      {(activity) =>
        activity.events_since_ms == null ? (
          <p className="muted">
            No broker reports metrics or events. Apache Kafka and earlier versions of Gracchus do not.
          </p>
        ) : (
          <>
            <p className="muted">{scope(activity)}</p>
            <div className="charts">
              <Timeline events={activity.events} since={activity.events_since_ms} lacksController={lacksController} />
              {activity.charts.map((chart) => (
                <Chart key={chart.title} times={activity.times_ms} chart={chart} />
              ))}
            </div>
          </>
        )
      }
    </Loaded>
  );
}
