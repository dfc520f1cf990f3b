// Log directories, and what a node reports about its journals, recovery and scrubbing.
import type { ReactNode } from "react";
import type { Fact, LogDir, NodeReport } from "../api/views";
import { bytes } from "../format";
import { Badge, type Column, Facts, Section, numbers } from "../ui";
import { BY_UNIT } from "./Chart";
import { Meter } from "./lists";

function Fullness({ dir: { total_bytes: total, usable_bytes: free } }: { dir: LogDir }): ReactNode {
  if (!total || free == null) return null;
  return (
    <Meter part={total - free} of={total} tone={free < total * 0.1 ? "bad" : free < total * 0.2 ? "warn" : "good"} />
  );
}

export const DISKS: Column<LogDir>[] = [
  { title: "Broker", width: 85, value: (dir) => dir.broker },
  {
    title: "Log directory",
    value: (dir) => dir.path,
    cell: (dir) => (
      <div className="path" title={dir.path}>
        <bdi>{dir.path}</bdi>
      </div>
    ),
  },
  {
    title: "State",
    value: (dir) => dir.trouble ?? "",
    cell: (dir) => (
      <Badge tone={dir.trouble ? "bad" : dir.cordoned ? "warn" : "good"}>
        {dir.trouble ?? (dir.cordoned ? "cordoned" : "online")}
      </Badge>
    ),
  },
  numbers("Partitions", (dir) => dir.partitions),
  numbers("Size", (dir) => dir.bytes, bytes),
  numbers("Free", (dir) => dir.usable_bytes, bytes),
  { title: "Disk used", width: 160, cell: (dir) => <Fullness dir={dir} /> },
];

function told({ value, unit, text, is_trouble }: Fact): ReactNode {
  const said = [(value != null || !text) && BY_UNIT[unit](value), text].filter(Boolean).join(" ");
  return is_trouble ? <Badge tone="bad">{said}</Badge> : said;
}

export function NodeFacts({ report }: { report: NodeReport }): ReactNode {
  return report.facts.map(({ title, facts }) => (
    <Section key={title} title={title}>
      <Facts facts={Object.fromEntries(facts.map((fact) => [fact.name, told(fact)]))} />
    </Section>
  ));
}
