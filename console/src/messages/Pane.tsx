// One message in full, beside the table.
import { useQuery } from "@tanstack/react-query";
import { memo, useMemo, useState } from "react";
import { Link } from "wouter";
import { get, path, query } from "../api";
import type { Detail, Shown } from "../api/messages";
import type { Change as Planned } from "../api/views";
import { propose } from "../changes";
import { bytes, preciseTime, zone } from "../format";
import { Badge, CopyButton, Facts, Loaded, Notice, useSettled } from "../ui";
import { coloured, dump, isJson } from "./text";
import { type Change, FORMATS, messagesOf } from "./view";

interface Props {
  topic: string;
  place: string;
  keyFormat: string;
  valueFormat: string;
  change: Change;
  onAgain: (place: string) => void;
  onEdit: (detail: Detail) => void;
  /** Of a compacted topic. */
  onTombstone?: (detail: Detail) => void;
  onDeleted: () => void;
}

export const Pane = memo(function Pane(props: Props) {
  const { topic, place, keyFormat, valueFormat, change, onAgain, onEdit } = props;
  // A key that is held down passes many messages.
  const [partition = "", offset = ""] = useSettled(place, 60).split(":");
  const at = messagesOf(topic) + path`/at/${partition}/${offset}`;
  const to = at + query({ key_format: keyFormat, value_format: valueFormat });
  const detail = useQuery({ queryKey: [to], queryFn: ({ signal }) => get<Detail>(to, signal), gcTime: 0 });
  const [isExpanded, setExpanded] = useState(false);
  return (
    <section className={isExpanded ? "pane stack expanded" : "pane stack"} aria-label="Message" tabIndex={0}>
      <div className="row">
        <h2>
          Partition {partition}, offset {offset}
        </h2>
        <button type="button" className="small end" aria-pressed={isExpanded} onClick={() => setExpanded(!isExpanded)}>
          Expand
        </button>
        <button type="button" className="small" aria-label="Close message" onClick={() => change({ at: "" })}>
          ✕
        </button>
      </div>
      <Loaded query={detail}>
        {(detail) => {
          const { key, value, headers, origin } = detail;
          const there = origin?.partition != null && origin.offset != null && `${origin.partition}:${origin.offset}`;
          return (
            <>
              <Facts
                facts={{
                  Timestamp: `${preciseTime(detail.timestamp)} ${zone(detail.timestamp)}`,
                  Origin: origin ? (
                    <Link href={path`/topics/${origin.topic}` + query({ at: there || null })}>
                      {origin.topic} {there}
                    </Link>
                  ) : undefined,
                }}
              />
              <Part name="Value" part={value} download={`/api${at}/value`} />
              <Part name="Key" part={key} download={`/api${at}/key`} />
              <h3>Headers</h3>
              {headers.length === 0 ? (
                <p className="muted">None</p>
              ) : (
                <dl className="headers mono">
                  {headers.map(({ name, value }, n) => (
                    <div key={n}>
                      <dt>{name}</dt>
                      <dd>{value ? (value.format === "hex" ? "0x" : "") + value.text : "null"}</dd>
                    </div>
                  ))}
                </dl>
              )}
              <Deleting {...props} detail={detail} />
              <div className="row actions">
                <button type="button" className="small" onClick={() => onAgain(`${partition}:${offset}`)}>
                  Produce again
                </button>
                <button type="button" className="small" onClick={() => onEdit(detail)}>
                  Edit and resend
                </button>
                {key && !key.masked && key.text.length < 2000 && (
                  <button type="button" className="small" onClick={() => change({ key: key.text })}>
                    Filter by this key
                  </button>
                )}
                <CopyButton label="Copy link" text={() => location.href} />
              </div>
            </>
          );
        }}
      </Loaded>
    </section>
  );
});

function Deleting({ topic, detail, onTombstone, onDeleted }: Props & { detail: Detail }) {
  const { partition, offset, key } = detail;
  const change: Planned = { kind: "empty_topic", topic, partitions: [partition], before: offset + 1 };
  return (
    <div className="row">
      {onTombstone ? (
        key && (
          <button type="button" className="small danger" onClick={() => onTombstone(detail)}>
            Produce tombstone
          </button>
        )
      ) : (
        <button
          type="button"
          className="small danger"
          onClick={() => propose(`Delete ${topic}-${partition} through offset ${offset}`, change, onDeleted)}
        >
          Delete up to and including this offset
        </button>
      )}
    </div>
  );
}

export const hasFields = (part: Shown) => !part.cut && !["text", "hex", "integer"].includes(part.format);

function Part({ name, part, download }: { name: string; part: Shown | null; download: string }) {
  const [wanted, setWanted] = useState("");
  const small = name.toLowerCase();
  const ways = part ? [hasFields(part) && "Pretty", "Plain", part.hex && "Hex", part.schema && "Schema"] : [];
  const offered = ways.filter((it) => typeof it === "string" && it !== "") as string[];
  const way = offered.includes(wanted) ? wanted : offered[0];
  const text = (way === "Hex" ? part?.hex : way === "Schema" ? part?.schema : part?.text) ?? "";
  const body = useMemo(() => {
    if (way === "Hex") return dump(text);
    return way === "Pretty" || (way === "Schema" && isJson(text)) ? coloured(text) : text;
  }, [way, text]);
  return (
    <>
      <div className="row">
        <h3>{name}</h3>
        {part ? (
          <>
            <Badge>{FORMATS[part.format] + (part.schema_id == null ? "" : `, schema ${part.schema_id}`)}</Badge>
            {part.masked ? <Badge tone="warn">masked</Badge> : <span className="muted">{bytes(part.size)}</span>}
            <div className="row end" role="group" aria-label={name}>
              {offered.map((it) => (
                <button
                  key={it}
                  type="button"
                  className="small"
                  aria-pressed={it === way}
                  onClick={() => setWanted(it)}
                >
                  {it}
                </button>
              ))}
              <CopyButton label={`Copy ${small}`} text={text} />
              <a href={download} download aria-label={`Download ${small}`}>
                Download
              </a>
            </div>
          </>
        ) : (
          <span className="muted">null</span>
        )}
      </div>
      {part?.problem && <Notice tone="warn">{part.problem}</Notice>}
      {part && <pre className={way === "Hex" ? "mono dump" : "mono"}>{body}</pre>}
      {part && way === "Hex" && text.length < part.size * 2 && <p className="muted">Download to see all bytes.</p>}
    </>
  );
}
