// A list as a file for a spreadsheet.
import { useMutation } from "@tanstack/react-query";
import { toast } from "./toast";

type Cell = string | number | boolean | null | undefined;

/** A text that a spreadsheet would take for a formula gets an apostrophe. */
const quoted = (cell: Cell) =>
  typeof cell === "string" ? `"${cell.replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"` : String(cell ?? "");

function save(name: string, rows: Record<string, Cell>[]) {
  const titles = Object.keys(rows[0] ?? {});
  const lines = [titles, ...rows.map((row) => titles.map((title) => row[title]))];
  const href = URL.createObjectURL(new Blob(lines.map((cells) => `${cells.map(quoted).join()}\r\n`)));
  Object.assign(document.createElement("a"), { href, download: `${name}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 10_000);
}

type Rows = Record<string, Cell>[];

export function Csv({ name, rows }: { name: string; rows: () => Rows | Promise<Rows> }) {
  const saving = useMutation({
    mutationFn: async () => save(name, await rows()),
    onError: (error) => toast(error.message, "bad"),
  });
  return (
    <button className="quiet" aria-label="Export as CSV" disabled={saving.isPending} onClick={() => saving.mutate()}>
      CSV
    </button>
  );
}
