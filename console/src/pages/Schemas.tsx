// The subjects of the schema registry.
import { useEffect, useState } from "react";
import { useLocation } from "wouter";
import { useGet } from "../api";
import { Opens, Proposes } from "../changes";
import { NONE } from "../format";
import { SubjectLink, subjectAddress } from "../links";
import {
  Badge,
  Checkbox,
  Code,
  type Column,
  Empty,
  Loaded,
  Page,
  Search,
  Section,
  Table,
  buttons,
  useParameter,
  useSettled,
} from "../ui";
import { SELDOM } from "../views";
import { Counted, itself, useSearched } from "./lists";
import { type Level, type Version, indented, levelPath, versionPath } from "./registry";
import { LevelSelect, Register } from "./schemaForms";

/** Asks only for a row that stays in sight, not for each that is scrolled past. */
function useInSight<T>(to: string): T | undefined {
  const [wanted, setWanted] = useState<string | null>(null);
  useEffect(() => setWanted(to), [to]);
  return useGet<T>(useSettled(wanted, 80)).data;
}

function Latest({ subject, show }: { subject: string; show: (version: Version) => string | number }) {
  const version = useInSight<Version>(versionPath(subject, "latest"));
  return version ? show(version) : NONE;
}

const LevelOf = ({ subject }: { subject: string }) => useInSight<Level>(levelPath(subject))?.compatibilityLevel ?? NONE;

const COLUMNS: Column<string>[] = [
  { title: "Subject", value: itself, cell: (name) => <SubjectLink name={name} /> },
  {
    title: "Type",
    width: 120,
    cell: (name) => <Latest subject={name} show={(latest) => latest.schemaType ?? "AVRO"} />,
  },
  { title: "Compatibility", width: 220, cell: (name) => <LevelOf subject={name} /> },
  {
    title: "Version",
    width: 100,
    numeric: true,
    cell: (name) => <Latest subject={name} show={(latest) => latest.version} />,
  },
  { title: "ID", width: 100, numeric: true, cell: (name) => <Latest subject={name} show={(latest) => latest.id} /> },
];

const DELETED: Column<string>[] = [
  { title: "Subject", value: itself },
  buttons(180, (subject) => (
    <Proposes danger label="Delete permanently" change={{ kind: "delete_subject", subject, permanent: true }} />
  )),
];

export function SchemasPage() {
  const [, navigate] = useLocation();
  const [deleted, setDeleted] = useParameter("deleted");
  const subjects = useGet<string[]>(`/registry/subjects${deleted ? "?deletedOnly=true" : ""}`, SELDOM);
  const level = useGet<Level>("/registry/config").data?.compatibilityLevel;
  const { found, search, nothing } = useSearched(subjects.data ?? [], itself);
  const actions = (
    <>
      {level && <LevelSelect level={level} />}
      <Opens main label="Create subject" form={(close) => <Register onClose={close} />} />
    </>
  );
  return (
    <Page title="Schemas" actions={actions}>
      <div className="row">
        <Search label="Search subjects" {...search} />
        <Checkbox label="Deleted subjects" value={!!deleted} onChange={(shown) => setDeleted(shown ? "1" : "")} />
        <div className="end">
          {subjects.data && <Counted found={found.length} of={subjects.data.length} kind="subject" />}
        </div>
      </div>
      <Loaded query={subjects}>
        {() => (
          <Table
            fill
            label="Subjects"
            rows={found}
            columns={deleted ? DELETED : COLUMNS}
            rowKey={itself}
            onOpen={deleted ? undefined : (name) => navigate(subjectAddress(name))}
            empty={nothing ?? "No subjects found."}
          />
        )}
      </Loaded>
    </Page>
  );
}

/** The subjects that are named after a topic. */
export function TopicSchemas({ topic }: { topic: string }) {
  return (
    <Loaded query={useGet<string[]>("/registry/subjects", SELDOM)}>
      {(subjects) =>
        ["Value", "Key"].map((part) => {
          const subject = `${topic}-${part.toLowerCase()}`;
          const known = subjects.includes(subject);
          return (
            <Section
              key={part}
              title={part}
              actions={
                !known && (
                  <Opens
                    label={`Create ${subject}`}
                    form={(close) => <Register suggested={subject} onClose={close} />}
                  />
                )
              }
            >
              {known ? <LatestSchema subject={subject} /> : <Empty>Subject {subject} does not exist.</Empty>}
            </Section>
          );
        })
      }
    </Loaded>
  );
}

function LatestSchema({ subject }: { subject: string }) {
  return (
    <Loaded query={useGet<Version>(versionPath(subject, "latest"))}>
      {(latest) => (
        <>
          <div className="row">
            <SubjectLink name={subject} />
            <Badge>{latest.schemaType ?? "AVRO"}</Badge>
            <Badge>version {latest.version}</Badge>
          </div>
          <Code text={indented(latest)} />
        </>
      )}
    </Loaded>
  );
}
