// The first page: whether the cluster is well, and this node's last hour.
import { Link } from "wouter";
import type { Broker, Health } from "../api/views";
import { count, duration, ids, plural } from "../format";
import { topicAddress } from "../links";
import { Badge, Facts, Loaded, Notice, Page, type Tone } from "../ui";
import { useView } from "../views";
import { Chart } from "./Chart";
import { Missing } from "./lists";

export function OverviewPage() {
  const overview = useView("/api/overview", undefined);
  const node = useView("/api/node", undefined);
  const health = overview.error ? null : overview.data?.health;
  return (
    <Page
      title="Overview"
      badges={health && <Badge tone={health.well ? "good" : "bad"}>{health.well ? "Healthy" : "Unhealthy"}</Badge>}
    >
      <Loaded query={overview}>
        {({ cluster, topics, groups, health, left_out }) => (
          <>
            <Facts
              facts={{
                Brokers: <Link href="/cluster">{online(cluster.brokers)}</Link>,
                Topics: <Link href="/topics">{count(topics)}</Link>,
                Partitions: count(health?.partitions),
                "Under-replicated": count(health?.under_replicated.length),
                Groups: <Link href="/groups">{count(groups)}</Link>,
                Version: node.data?.version,
                Uptime: node.data ? duration(Date.now() - node.data.started_ms) : undefined,
                "Cluster ID": cluster.cluster,
              }}
            />
            {health && <Troubles health={health} brokers={cluster.brokers.length} />}
            <Missing parts={left_out} />
          </>
        )}
      </Loaded>
      <Loaded query={node}>
        {(report) =>
          report ? (
            <>
              <p className="muted">Metrics for the last hour from node {report.node}, which serves this console.</p>
              <div className="charts">
                {report.charts.map((chart) => (
                  <Chart key={chart.title} times={report.times_ms} chart={chart} />
                ))}
              </div>
            </>
          ) : (
            <p className="muted">
              This console runs outside the cluster. Open a node's console to see its metrics for the last hour.
            </p>
          )
        }
      </Loaded>
    </Page>
  );
}

function online(brokers: Broker[]): string {
  const up = brokers.filter((broker) => !broker.fenced).length;
  return up === brokers.length ? count(up) : `${count(up)} of ${count(brokers.length)} online`;
}

const NAMED = 8;

function Partitions({ names, tone, what }: { names: string[]; tone: Tone; what: string }) {
  if (!names.length) return null;
  return (
    <Notice tone={tone}>
      <strong>
        {plural(names.length, "partition")} {what}:
      </strong>
      {names.slice(0, NAMED).map((name) => (
        <span key={name}>
          {" "}
          <Link href={`${topicAddress(name.replace(/-\d+$/, ""))}?tab=partitions`}>{name}</Link>
        </span>
      ))}
      {names.length > NAMED && " …"}
    </Notice>
  );
}

function Troubles({ health, brokers }: { health: Health; brokers: number }) {
  const { fenced_brokers: fenced, silent_brokers: silent, single_copy_topics: single } = health;
  const ofBrokers = (some: number[]) => `${count(some.length)} of ${plural(brokers, "broker")}`;
  return (
    <>
      {health.without_controller && (
        <Notice tone="bad">
          No active controller. See the <Link href="/cluster?tab=quorum">quorum</Link>.
        </Notice>
      )}
      {fenced.length > 0 && (
        <Notice tone="bad">
          {ofBrokers(fenced)} offline ({ids(fenced)})
        </Notice>
      )}
      {silent.length > 0 && (
        <Notice tone="bad">
          {ofBrokers(silent)} not responding ({ids(silent)})
        </Notice>
      )}
      {health.offline_log_dirs.map(({ broker, path, trouble }) => (
        <Notice key={broker + path} tone="bad">
          Log directory {path} on broker {broker} is offline: {trouble}
        </Notice>
      ))}
      {health.remote_storage_errors.slice(0, NAMED).map((error) => (
        <Notice key={error} tone="bad">
          Tiered storage fails on {error}
        </Notice>
      ))}
      <Partitions names={health.without_leader} tone="bad" what="offline (no leader)" />
      <Partitions names={health.under_min_isr} tone="bad" what="under min ISR (acks=all writes fail)" />
      <Partitions names={health.under_replicated} tone="warn" what="under-replicated" />
      <Partitions names={health.offline_replicas} tone="warn" what="with offline replicas" />
      {health.moving > 0 && (
        <Notice>
          <Link href="/cluster?tab=reassignments">{plural(health.moving, "partition")}</Link> being reassigned.
        </Notice>
      )}
      {health.not_preferred > 0 && (
        <Notice>
          {plural(health.not_preferred, "partition")} not led by the preferred leader:{" "}
          <Link href="/cluster">elect leaders</Link>.
        </Notice>
      )}
      {single.length > 0 && (
        <Notice>
          {plural(single.length, "topic")} with replication factor 1: {single.slice(0, NAMED).join(", ")}
          {single.length > NAMED && " …"}
        </Notice>
      )}
    </>
  );
}
