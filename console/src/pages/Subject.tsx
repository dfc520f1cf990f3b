// One subject: its versions, and how two of them differ.

import { Link, useLocation } from "wouter";
import { path, useGet } from "../api";
import { Opens, Proposes } from "../changes";
import { subjectAddress } from "../links";
import { Facts, Loaded, Page, Select, useParameter } from "../ui";
import { SELDOM } from "../views";
import { type Level, type Version, levelPath, versionPath } from "./registry";
import { LevelSelect, Register } from "./schemaForms";
import { Difference, SchemaText } from "./SchemaText";

export function SubjectPage({ name }: { name: string }) {
  const [, navigate] = useLocation();
  const versions = useGet<number[]>(path`/registry/subjects/${name}/versions`, SELDOM);
  const latest = useGet<Version>(versionPath(name, "latest")).data;
  const level = useGet<Level>(levelPath(name)).data?.compatibilityLevel;
  const actions = latest && (
    <>
      {level && <LevelSelect subject={name} level={level} />}
      <Opens main label="New version" form={(close) => <Register from={latest} onClose={close} />} />
      <Proposes
        danger
        label="Delete"
        title={`Delete ${name}`}
        change={{ kind: "delete_subject", subject: name, permanent: false }}
        onDone={() => navigate("/schemas")}
      />
    </>
  );
  return (
    <Page title={name} parent={["Schemas", "/schemas"]} actions={actions}>
      <Loaded query={versions}>
        {(versions) => <Versions subject={name} versions={versions.map(String).reverse()} />}
      </Loaded>
    </Page>
  );
}

function Versions({ subject, versions }: { subject: string; versions: string[] }) {
  const [, navigate] = useLocation();
  const [chosen, choose] = useParameter("version", versions[0]);
  const [other, setOther] = useParameter("against");
  const shown = useGet<Version>(versionPath(subject, chosen));
  const against = useGet<Version>(other ? versionPath(subject, other) : null);
  const previous = versions[versions.indexOf(chosen) + 1];
  const remove = { kind: "delete_subject", subject, version: Number(chosen), permanent: false } as const;
  return (
    <>
      <div className="row">
        <Select label="Version" options={versions} value={chosen} onChange={choose} />
        <Select label="Compare with" options={[["", "none"], ...versions]} value={other} onChange={setOther} />
        {previous && !other && <button onClick={() => setOther(previous)}>Show diff</button>}
        {versions.length > 1 && (
          <div className="end">
            <Proposes
              danger
              label={`Delete version ${chosen}`}
              change={remove}
              onDone={() => navigate(subjectAddress(subject), { replace: true })}
            />
          </div>
        )}
      </div>
      <Loaded query={shown}>
        {(version) => (
          <>
            <Facts
              facts={{
                Type: version.schemaType ?? "AVRO",
                ID: version.id,
                Versions: versions.length,
                References: version.references?.length ? (
                  <span className="row">
                    {version.references.map((to) => (
                      <Link key={to.name} href={`${subjectAddress(to.subject)}?version=${to.version}`}>
                        {to.name}
                      </Link>
                    ))}
                  </span>
                ) : undefined,
              }}
            />
            {other ? (
              <Loaded query={against}>{(before) => <Difference before={before} after={version} />}</Loaded>
            ) : (
              <SchemaText version={version} />
            )}
          </>
        )}
      </Loaded>
    </>
  );
}
