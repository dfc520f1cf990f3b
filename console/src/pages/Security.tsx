// Users, their rights and their quotas.
import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { query } from "../api";
import type { Credential, Quota } from "../api/views";
import { ChangeForm, type Closes, Opens, Proposes, quantity } from "../changes";
import { byteRate, rate } from "../format";
import { type Column, Loaded, Page, Search, Select, Table, Tabs, TextField, buttons, numbers } from "../ui";
import { SELDOM, useView } from "../views";
import { Acls, CreateAcls } from "./Acls";
import { BY_UNIT } from "./Chart";
import { itself, useSearched } from "./lists";

export function SecurityPage() {
  return (
    <Page title="Security">
      <Tabs tabs={{ Users: <Users />, ACLs: <Acls />, Quotas: <Quotas /> }} />
    </Page>
  );
}

function Users() {
  return (
    <Loaded query={useView("/api/users", undefined, SELDOM)}>
      {(credentials) => <UserList credentials={credentials} />}
    </Loaded>
  );
}

function UserList({ credentials }: { credentials: Credential[] }) {
  const [form, setForm] = useState<ReactNode>();
  const close = () => setForm(null);
  const { found, search, nothing } = useSearched([...new Set(credentials.map((row) => row.user))], itself);
  const columns: Column<string>[] = [
    {
      title: "User",
      value: itself,
      cell: (user) => <Link href={`/security${query({ tab: "acls", q: `User:${user}` })}`}>{user}</Link>,
    },
    {
      title: "Mechanisms",
      cell: (user) =>
        credentials
          .filter((row) => row.user === user)
          .map((row) => row.mechanism)
          .join(", "),
    },
    buttons(280, (user) => (
      <>
        <button onClick={() => setForm(<CreateAcls user={`User:${user}`} onClose={close} />)}>Grant</button>
        <button onClick={() => setForm(<SetUser known={user} onClose={close} />)}>Set password</button>
        <Proposes danger label="Delete" title={`Delete ${user}`} change={{ kind: "delete_users", users: [user] }} />
      </>
    )),
  ];
  return (
    <>
      <div className="row">
        <Search label="Search users" {...search} />
        <div className="end">
          <Opens main label="Create user" form={(close) => <SetUser onClose={close} />} />
        </div>
      </div>
      <Table fill label="Users" rows={found} columns={columns} rowKey={itself} empty={nothing ?? "No SCRAM users."} />
      {form}
    </>
  );
}

function SetUser({ known, onClose }: Closes & { known?: string }) {
  const [user, setUser] = useState(known ?? "");
  const [password, setPassword] = useState("");
  return (
    <ChangeForm
      title={known ? `Set password for ${known}` : "Create user"}
      change={{ kind: "set_user", user, password }}
      onClose={onClose}
    >
      {!known && <TextField label="Name" required value={user} onChange={setUser} />}
      <TextField
        label="Password"
        type="password"
        required
        autoComplete="new-password"
        value={password}
        onChange={setPassword}
      />
    </ChangeForm>
  );
}

const LIMITS = [
  { name: "producer_byte_rate", title: "Produce rate", unit: "bytes/s", show: byteRate },
  { name: "consumer_byte_rate", title: "Fetch rate", unit: "bytes/s", show: byteRate },
  { name: "request_percentage", title: "Request time", unit: "% of one thread", show: BY_UNIT.percent },
  { name: "controller_mutation_rate", title: "Mutation rate", unit: "partitions/s", show: rate },
  { name: "connection_creation_rate", title: "Connections", unit: "new connections/s", show: rate },
];

const whose = ({ entity }: Quota) =>
  Object.entries(entity)
    .map(([kind, name]) => (name == null ? `default ${kind}` : `${kind} ${name}`))
    .join(", ");

function Quotas() {
  const quotas = useView("/api/quotas", undefined, SELDOM);
  const [edited, setEdited] = useState<Quota>();
  const { found, search, nothing } = useSearched(quotas.data ?? [], whose);
  const columns: Column<Quota>[] = [
    { title: "Entity", value: whose },
    ...LIMITS.map(({ name, title, show }) => numbers<Quota>(title, (quota) => quota.values[name], show)),
    buttons(140, (quota) => (
      <>
        <button onClick={() => setEdited(quota)}>Edit</button>
        <Proposes
          danger
          label="Delete"
          title="Delete quota"
          change={{
            kind: "alter_quota",
            entity: quota.entity,
            values: Object.fromEntries(Object.keys(quota.values).map((name) => [name, null])),
          }}
        />
      </>
    )),
  ];
  return (
    <>
      <div className="row">
        <Search label="Search quotas" {...search} />
        <div className="end">
          <Opens main label="Create quota" form={(close) => <SetQuota onClose={close} />} />
        </div>
      </div>
      <Loaded query={quotas}>
        {() => (
          <Table
            fill
            label="Quotas"
            rows={found}
            columns={columns}
            rowKey={(quota) => JSON.stringify(quota.entity)}
            empty={nothing ?? "No quotas."}
          />
        )}
      </Loaded>
      {edited && <SetQuota known={edited} onClose={() => setEdited(undefined)} />}
    </>
  );
}

const ENTITIES = [
  ["user", "User"],
  ["client-id", "Client ID"],
  ["user client-id", "User and client ID"],
  ["ip", "IP address"],
] as const;
const LABELS: Record<string, string> = { user: "User", "client-id": "Client ID", ip: "IP address" };

function SetQuota({ known, onClose }: Closes & { known?: Quota }) {
  const [kinds, setKinds] = useState<string>("user");
  const [typed, setTyped] = useState<Record<string, string>>({});
  const text = (name: string) => typed[name] ?? String(known?.values[name] ?? "");
  const field = (name: string) => ({
    value: text(name),
    onChange: (value: string) => setTyped({ ...typed, [name]: value }),
  });
  const entity = known?.entity ?? Object.fromEntries(kinds.split(" ").map((kind) => [kind, text(kind) || null]));
  const limits = LIMITS.filter(({ name }) => (name === "connection_creation_rate") === "ip" in entity);
  const values = limits
    .filter(({ name }) => text(name) || known?.values[name] != null)
    .map(({ name }) => [name, text(name) ? quantity(text(name)) : null]);
  return (
    <ChangeForm
      title={known ? `Quota for ${whose(known)}` : "Create quota"}
      change={values.length ? { kind: "alter_quota", entity, values: Object.fromEntries(values) } : null}
      onClose={onClose}
    >
      {!known && (
        <div className="row fields">
          <Select label="Entity type" options={ENTITIES} value={kinds} onChange={setKinds} />
          {kinds.split(" ").map((kind) => (
            <TextField key={kind} label={LABELS[kind] ?? kind} hint="Leave empty for the default" {...field(kind)} />
          ))}
        </div>
      )}
      {limits.map(({ name, title, unit }) => (
        <TextField
          key={name}
          label={`${title} (${unit})`}
          {...(unit === "bytes/s" ? { hint: "Or with a unit, such as 1MB" } : { type: "number", min: 0, step: "any" })}
          placeholder="No limit"
          {...field(name)}
        />
      ))}
    </ChangeForm>
  );
}
