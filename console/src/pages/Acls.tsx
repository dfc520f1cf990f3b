// Who may do what: all rules, or those that bear on one topic or group.
import { useState } from "react";
import { ApiError } from "../api";
import type { Acl } from "../api/views";
import { ChangeForm, type Closes, Opens, Proposes } from "../changes";
import { plural } from "../format";
import { Badge, Checkbox, type Column, Csv, Empty, Loaded, Search, Select, Table, TextField, buttons } from "../ui";
import { SELDOM, useView } from "../views";
import { Counted, useSearched, useSelection } from "./lists";

type About = Pick<Acl, "resource" | "name">;

const OPERATIONS: Record<string, string[]> = {
  topic: ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs"],
  group: ["read", "delete", "describe", "describe-configs", "alter-configs"],
  cluster: ["create", "alter", "describe", "describe-configs", "alter-configs", "cluster-action", "idempotent-write"],
  "transactional-id": ["write", "describe", "two-phase-commit"],
  "delegation-token": ["describe"],
  user: ["create-tokens", "describe-tokens"],
};

const keyOf = (acl: Acl) =>
  [acl.principal, acl.permission, acl.operation, acl.resource, acl.pattern, acl.name, acl.host].join(" ");

function bearsOn(acl: Acl, { resource, name }: About): boolean {
  return (
    acl.resource === resource &&
    (acl.pattern === "prefixed" ? name.startsWith(acl.name) : [name, "*"].includes(acl.name))
  );
}

const COLUMNS: Column<Acl>[] = [
  { title: "Principal", value: (acl) => acl.principal },
  {
    title: "Permission",
    width: 110,
    value: (acl) => acl.permission,
    cell: (acl) => <Badge tone={acl.permission === "allow" ? "good" : "bad"}>{acl.permission}</Badge>,
  },
  { title: "Operation", width: 145, value: (acl) => acl.operation },
  { title: "Resource type", width: 145, value: (acl) => acl.resource },
  {
    title: "Resource name",
    value: (acl) => acl.name,
    cell: (acl) => (
      <>
        <span>{acl.name}</span>
        {acl.pattern === "prefixed" && <Badge>prefixed</Badge>}
      </>
    ),
  },
  { title: "Host", width: 130, value: (acl) => acl.host },
  buttons(95, (acl) => (
    <Proposes danger label="Delete" title="Delete ACL" change={{ kind: "delete_acls", acls: [acl] }} />
  )),
];

export function Acls({ about }: { about?: About }) {
  const all = useView("/api/acls", undefined, SELDOM);
  // A cluster without an authorizer is no failure.
  if (all.error instanceof ApiError && all.error.status === 400) return <Empty>{all.error.message}</Empty>;
  return (
    <Loaded query={all}>
      {(acls) => <List acls={about ? acls.filter((acl) => bearsOn(acl, about)) : acls} about={about} />}
    </Loaded>
  );
}

function List({ acls, about }: { acls: Acl[]; about?: About }) {
  const { found, search, nothing } = useSearched(acls, keyOf);
  const { chosen, clear, selection } = useSelection(found.map(keyOf));
  const selected = found.filter((acl) => selection.selected.has(keyOf(acl)));
  return (
    <>
      <div className="row">
        <Search label="Search ACLs" {...search} />
        <Counted found={found.length} of={acls.length} kind="ACL" />
        <Csv name="acls" rows={() => [...found]} />
        <div className="row end">
          {chosen.length > 0 && (
            <Proposes
              danger
              label={`Delete ${plural(chosen.length, "ACL")}`}
              change={{ kind: "delete_acls", acls: selected }}
              onDone={clear}
            />
          )}
          <Opens main label="Create ACLs" form={(close) => <CreateAcls about={about} onClose={close} />} />
        </div>
      </div>
      <Table
        fill
        label="ACLs"
        rows={found}
        columns={COLUMNS}
        rowKey={keyOf}
        {...selection}
        empty={nothing ?? (about ? `No ACLs apply to this ${about.resource}.` : "No ACLs.")}
      />
    </>
  );
}

const ROLES = [
  ["consumer", "Consumer"],
  ["producer", "Producer"],
  ["custom", "Custom"],
] as const;
const PATTERNS = [
  ["literal", "Literal"],
  ["prefixed", "Prefixed"],
] as const;

export function CreateAcls({ about, user, onClose }: Closes & { about?: About; user?: string }) {
  const [role, setRole] = useState<string>(about?.resource === "group" ? "custom" : "consumer");
  const [rule, setRule] = useState({
    principal: user ?? "",
    permission: "allow",
    resource: "topic",
    name: "",
    pattern: "literal",
    host: "*",
    ...about,
  });
  const [ticked, setTicked] = useState<string[]>([]);
  const [second, setSecond] = useState("");
  const field = (name: keyof typeof rule) => ({
    value: rule[name],
    onChange: (value: string) => setRule({ ...rule, [name]: value }),
  });
  const resource = role === "custom" ? rule.resource : "topic";
  const offered = [...(OPERATIONS[resource] ?? []), "all"];
  const principal = rule.principal.includes(":") ? rule.principal : `User:${rule.principal}`;
  const on = (resource: string, name: string, operations: string[]) =>
    operations.map((operation) => ({
      ...rule,
      principal,
      resource,
      name,
      operation,
      pattern: name === "*" || resource === "cluster" ? "literal" : rule.pattern,
    }));
  const acls =
    role === "consumer"
      ? [...on("topic", rule.name, ["read", "describe"]), ...on("group", second, second ? ["read"] : [])]
      : role === "producer"
        ? [
            ...on("topic", rule.name, ["write", "describe"]),
            ...on("transactional-id", second, second ? ["write", "describe"] : []),
          ]
        : on(
            resource,
            resource === "cluster" ? "kafka-cluster" : rule.name,
            offered.filter((operation) => ticked.includes(operation)),
          );
  return (
    <ChangeForm title="Create ACLs" change={acls.length ? { kind: "create_acls", acls } : null} onClose={onClose}>
      <TextField
        label="Principal"
        required
        hint="For example alice or User:alice; * matches all users"
        {...field("principal")}
      />
      <div className="row fields">
        <Select label="Permission" options={["allow", "deny"]} {...field("permission")} />
        <Select label="Role" options={ROLES} value={role} onChange={setRole} />
      </div>
      {role === "custom" && <Select label="Resource type" options={Object.keys(OPERATIONS)} {...field("resource")} />}
      {resource !== "cluster" && (
        <div className="row fields">
          <TextField label={role === "custom" ? "Name" : "Topic"} required hint="* matches all" {...field("name")} />
          {role !== "custom" && (
            <TextField
              label={role === "consumer" ? "Group" : "Transactional ID"}
              hint="Optional"
              value={second}
              onChange={setSecond}
            />
          )}
          <Select label="Pattern type" options={PATTERNS} {...field("pattern")} />
        </div>
      )}
      {role === "custom" && (
        <fieldset className="row">
          <legend>Operations</legend>
          {offered.map((name) => (
            <Checkbox
              key={name}
              label={name}
              value={ticked.includes(name)}
              onChange={(on) => setTicked(on ? [...ticked, name] : ticked.filter((other) => other !== name))}
            />
          ))}
        </fieldset>
      )}
      <TextField label="Host" required hint="IP address, CIDR range, or * for any host" {...field("host")} />
    </ChangeForm>
  );
}
