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
      badges={
        health && <Badge tone={health.well ? "good" : "bad"}>{health.well ? "All is well" : "Needs attention"}</Badge>
      }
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
                "Up for": node.data ? duration(Date.now() - node.data.started_ms) : undefined,
                Cluster: cluster.cluster,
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
              <p className="muted">The last hour of node {report.node}, which serves this console.</p>
              <div className="charts">
                {report.charts.map((chart) => (
                  <Chart key={chart.title} times={report.times_ms} chart={chart} />
                ))}
              </div>
            </>
          ) : (
            <p className="muted">
              This console runs outside the cluster. One that a node serves has charts of its last hour here.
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
          No controller leads: see the <Link href="/cluster?tab=quorum">quorum</Link>.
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
          {path} of broker {broker} is out of use: {trouble}
        </Notice>
      ))}
      <Partitions names={health.without_leader} tone="bad" what="without a leader" />
      <Partitions names={health.under_min_isr} tone="bad" what="with too few copies in sync for acks=all" />
      <Partitions names={health.under_replicated} tone="warn" what="with copies out of sync" />
      <Partitions names={health.offline_replicas} tone="warn" what="with copies offline" />
      {health.moving > 0 && (
        <Notice>
          <Link href="/cluster?tab=moves">{plural(health.moving, "partition")}</Link> on the move.
        </Notice>
      )}
      {health.not_preferred > 0 && (
        <Notice>
          {plural(health.not_preferred, "partition")} led by another than the preferred leader:{" "}
          <Link href="/cluster">elect leaders</Link>.
        </Notice>
      )}
      {single.length > 0 && (
        <Notice>
          {plural(single.length, "topic")} with a single copy: {single.slice(0, NAMED).join(", ")}
          {single.length > NAMED && " …"}
        </Notice>
      )}
    </>
  );
}
