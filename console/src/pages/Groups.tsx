// All groups, of every kind.
import { useMemo } from "react";
import { useLocation } from "wouter";
import type { GroupRow } from "../api/views";
import { Deletes, Proposes } from "../changes";
import { count, plural, words } from "../format";
import { GroupLink, groupAddress } from "../links";
import { type Column, Csv, Loaded, Page, Search, Select, Table, buttons, numbers, useParameter } from "../ui";
import { ask, useView } from "../views";
import { Lag, Trend, lagTime } from "./lag";
import { Counted, State, useFigures, useSearched, useSelection } from "./lists";

export function GroupsPage() {
  const groups = useView("/api/groups", undefined);
  return (
    <Page title="Groups">
      <Loaded query={groups}>{(groups) => <Groups groups={groups} />}</Loaded>
    </Page>
  );
}

const nameOf = (row: GroupRow) => row.group;

const BARE: Column<GroupRow>[] = [
  { title: "Group", value: nameOf, cell: (row) => <GroupLink name={row.group} /> },
  {
    title: "Type",
    width: 100,
    value: ({ type, protocol_type: other }) => (["", "consumer", type].includes(other) ? type : `${other} (${type})`),
  },
  { title: "State", width: 175, value: (row) => row.state, cell: (row) => <State state={row.state} /> },
];

function Groups({ groups }: { groups: GroupRow[] }) {
  const [, navigate] = useLocation();
  const [kind, setKind] = useParameter("kind");
  const [state, setState] = useParameter("state");
  const states = useMemo(
    () => [...new Set([state, ...groups.map((row) => words(row.state))])].filter(Boolean).sort(),
    [groups, state],
  );
  const rows = useMemo(
    () => groups.filter((row) => (!kind || row.type === kind) && (!state || words(row.state) === state)),
    [groups, kind, state],
  );
  const { found, search, nothing } = useSearched(rows, nameOf);
  const names = useMemo(() => found.map(nameOf), [found]);
  const { chosen, clear, selection } = useSelection(names);
  const { figures, figure, onVisible, notice, load } = useFigures<GroupRow>({
    kind: "groups",
    names,
    bare: BARE.map((column) => column.title),
    fetch: async (names, signal) =>
      (await ask("/api/groups/figures", { names }, signal)).map((row) => [row.group, row]),
  });
  const mayDelete = (group: string) => !figures.get(group)?.denied?.includes("delete");
  const columns = useMemo(
    () => [
      ...BARE,
      figure(numbers<GroupRow>("Members", (row) => figures.get(row.group)?.members, count, 100)),
      figure<GroupRow>({
        ...numbers<GroupRow>("Lag", (row) => figures.get(row.group)?.lag, count, 115),
        cell: (row) => <Lag of={figures.get(row.group)} />,
      }),
      figure(numbers<GroupRow>("Time lag", (row) => figures.get(row.group)?.lag_ms, lagTime, 100)),
      figure<GroupRow>({
        title: "Trend",
        width: 150,
        value: (row) => figures.get(row.group)?.lag_trend,
        cell: (row) => <Trend of={figures.get(row.group)} />,
      }),
      buttons<GroupRow>(
        60,
        ({ group }) => mayDelete(group) && <Deletes name={group} change={{ kind: "delete_groups", groups: [group] }} />,
      ),
    ],
    [figures, names],
  );
  return (
    <>
      <div className="row">
        <Search label="Search groups" {...search} />
        <Select
          label="Type"
          options={[["", "all"], "classic", "consumer", "share", "streams"]}
          value={kind}
          onChange={setKind}
        />
        <Select label="State" options={[["", "all"], ...states]} value={state} onChange={setState} />
        <div className="row end">
          {chosen.some(mayDelete) && (
            <Proposes
              danger
              label={`Delete ${plural(chosen.length, "group")}`}
              change={{ kind: "delete_groups", groups: chosen }}
              onDone={clear}
            />
          )}
          <Counted found={found.length} of={groups.length} kind="group" />
          <Csv
            name="groups"
            rows={async () =>
              (await load(names)).map(({ lag_ms, lag_trend, lag_is_partial, denied, ...row }) => ({
                ...row,
                members: row.members,
                lag_ms,
                lag_is_partial: !!lag_is_partial,
              }))
            }
          />
        </div>
      </div>
      {notice}
      <Table
        fill
        label="Groups"
        rows={found}
        columns={columns}
        rowKey={nameOf}
        {...selection}
        onVisible={(rows) => onVisible(rows.map(nameOf))}
        onOpen={(row) => navigate(groupAddress(row.group))}
        empty={nothing ?? "No groups found. A group is created when its first consumer joins."}
      />
    </>
  );
}
