// The configuration of a topic, a group, a broker or the cluster, with where each value comes from.
import { useState } from "react";
import type { Owner, Setting } from "../api/views";
import { ChangeForm, type Closes, Proposes } from "../changes";
import { NONE, bytes, duration } from "../format";
import { Badge, Checkbox, type Column, Loaded, Search, Table, TextField, buttons, useParameter } from "../ui";
import { SELDOM, useView } from "../views";
import { Counted, useSearched } from "./lists";

export function Settings({ owner }: { owner: Owner }) {
  return (
    <Loaded query={useView("/api/settings", owner, SELDOM)}>
      {(settings) => <List owner={owner} settings={settings} />}
    </Loaded>
  );
}

/** `604800000` of `retention.ms` as `7 d`. */
function readable(name: string, value: string | null): string | undefined {
  const n = Number(value);
  if (n === -1 && /retention\.(ms|bytes)$/.test(name) && !name.includes("local")) return "no limit";
  if (!(n >= 1000)) return;
  if (n > 9e18) return "no limit";
  return name.endsWith(".ms") ? duration(n) : /\.bytes\b/.test(name) ? bytes(n) : undefined;
}

const exampleOf = (name: string) =>
  name.endsWith(".ms") ? "12h" : /\.bytes\b|\.throttled\.rate$/.test(name) && "50MB";

function Value({ of: { name, value, secret } }: { of: Setting }) {
  if (secret) return <Badge>sensitive</Badge>;
  const short = readable(name, value);
  return (
    <>
      <span className="mono">{value || NONE}</span> {short && <small>({short})</small>}
    </>
  );
}

/** One setting's value, which opens its form. */
export function SettingButton({ owner, name }: { owner: Owner; name: string }) {
  const setting = useView("/api/settings", owner, SELDOM).data?.find((row) => row.name === name);
  const [open, setOpen] = useState(false);
  if (!setting) return NONE;
  return (
    <>
      <button className="value" title={`Change ${name}`} onClick={() => setOpen(true)}>
        {readable(name, setting.value) ?? setting.value}
      </button>
      {open && <Edit owner={owner} setting={setting} onClose={() => setOpen(false)} />}
    </>
  );
}

function List({ owner, settings }: { owner: Owner; settings: Setting[] }) {
  const [opened, setOpened] = useState<Setting>();
  const [changed, setChanged] = useParameter("changed");
  const rows = settings
    .filter((row) => !changed || !row.is_default)
    .sort((a, b) => +b.own - +a.own || +a.is_default - +b.is_default);
  const { found, search, nothing } = useSearched(rows, (row) => `${row.name} ${row.value ?? ""}`);
  const columns: Column<Setting>[] = [
    { title: "Key", value: (row) => row.name },
    { title: "Value", value: (row) => row.value, cell: (row) => <Value of={row} /> },
    {
      title: "Source",
      value: (row) => row.source_name,
      cell: (row) =>
        row.is_default ? (
          <span className="muted">{row.source_name}</span>
        ) : (
          <Badge tone={row.own ? "good" : "plain"}>{row.source_name}</Badge>
        ),
    },
    buttons(150, (row) => (
      <>
        {row.own && !row.read_only && (
          <Proposes
            label="Unset"
            title={`Unset ${row.name}`}
            change={{ kind: "alter_settings", owner, settings: { [row.name]: null } }}
          />
        )}
        <button aria-label={`${row.read_only ? "View" : "Edit"} ${row.name}`} onClick={() => setOpened(row)}>
          {row.read_only ? "View" : "Edit"}
        </button>
      </>
    )),
  ];
  return (
    <>
      <div className="row">
        <Search label="Search configuration" {...search} />
        <Checkbox label="Hide defaults" value={!!changed} onChange={(only) => setChanged(only ? "1" : "")} />
        <div className="end">
          <Counted found={found.length} of={settings.length} kind="key" />
        </div>
      </div>
      <Table
        fill
        label="Configuration"
        rows={found}
        columns={columns}
        rowKey={(row) => row.name}
        onOpen={setOpened}
        empty={nothing ?? "No overrides."}
      />
      {opened && <Edit owner={owner} setting={opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

function Edit({ owner, setting, onClose }: Closes & { owner: Owner; setting: Setting }) {
  const { name, does, takes, layers, read_only, secret } = setting;
  const [value, setValue] = useState(setting.value ?? "");
  const example = exampleOf(name);
  const hint = read_only
    ? "Read-only: set it in the node's properties file and restart the node"
    : [readable(name, value), takes, example && `or with a unit, such as ${example}`].filter(Boolean).join(" · ");
  return (
    <ChangeForm
      title={name}
      change={read_only ? null : { kind: "alter_settings", owner, settings: { [name]: value } }}
      onClose={onClose}
    >
      {does && <p>{does}</p>}
      <TextField
        label="Value"
        type={secret ? "password" : "text"}
        readOnly={read_only}
        hint={hint}
        value={value}
        onChange={setValue}
        onFocus={(event) => event.target.select()}
      />
      {!!layers?.length && (
        <>
          <h3>Sources, in order of precedence</h3>
          <ol className="steps">
            {layers.map((layer, n) => (
              <li key={n}>
                {layer.source_name}:{" "}
                <code>
                  {layer.name}={layer.value ?? NONE}
                </code>
              </li>
            ))}
          </ol>
        </>
      )}
    </ChangeForm>
  );
}
