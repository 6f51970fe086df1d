/** The results of the matrix, and their table. */
import { layOut, whole } from "../table.ts";
import { type Interface, type Operation, PEERS, type Size } from "./cells.ts";

/** Who is measured. `system` is a peer, `muster`, or `before` for the other revision. */
export interface Cell {
  readonly system: string;
  readonly client: Interface;
}

/** A rate, and the CPU time for each operation in all servers and in the measured programs. */
export type Figures = Record<"perSecond" | "serverUs" | "clientUs", number>;

/** The medians of a cell, or why it has none. */
export type Outcome = Figures | { readonly skipped: string } | { readonly failed: string };

/** The cells that were measured in turns. */
export interface Row {
  readonly nodes: number;
  readonly operation: Operation;
  readonly size: Size;
  readonly cells: readonly (Cell & Outcome)[];
}

const HEADING = [
  ...["nodes", "operation", "size", "client", "per second", "× peer", "server µs", "client µs"],
  "",
];

/** One line for each cell. */
export function matrixTable(rows: readonly Row[]): string {
  const lines = [HEADING, ...rows.flatMap((row) => row.cells.map((cell) => lineOf(row, cell)))];
  // The remarks are left out of the layout, which aligns to the right.
  return layOut(lines.map((line) => line.slice(0, -1).map(widen))).split("\n")
    .map((text, index) => `${text}  ${lines[index]?.at(-1)}`.trimEnd()).join("\n");
}

/** Whether any cell has failed. */
export function hasFailure(rows: readonly Row[]): boolean {
  return rows.some(({ cells }) => cells.some((cell) => "failed" in cell));
}

/** Gives rows that are printed one by one the same columns. */
function widen(text: string, column: number): string {
  return text.padStart(column === HEADING.indexOf("client") ? "asyncio before".length : 5);
}

function lineOf({ nodes, operation, size, cells }: Row, cell: Cell & Outcome): string[] {
  const { system, client } = cell;
  const peer = PEERS[operation];
  const name = system === peer ? peer : `${client}${system === "before" ? " before" : ""}`;
  const start = [String(nodes), operation, size, name];
  if ("skipped" in cell) return [...start, "-", "-", "-", "-", `skipped: ${cell.skipped}`];
  if ("failed" in cell) return [...start, "-", "-", "-", "-", `FAILED: ${cell.failed}`];
  const ratio = (figure: keyof Figures, system: string | undefined, client: Interface) => {
    const other = cells.find((other) => other.system === system && other.client === client);
    const isMeasured = other !== undefined && other !== cell && "perSecond" in other;
    return isMeasured ? (cell[figure] / other[figure]).toFixed(2) : undefined;
  };
  const comparisons = {
    "before": system === "muster" ? ratio("perSecond", "before", client) : undefined,
    "python": client === "asyncio" ? ratio("perSecond", system, "python") : undefined,
    "the server CPU of nodejs": client === "http" ? ratio("serverUs", system, "nodejs") : undefined,
  };
  const remarks = Object.entries(comparisons)
    .flatMap(([other, times]) => times === undefined ? [] : `${times} × ${other}`);
  return [
    ...start,
    whole(cell.perSecond),
    ratio("perSecond", peer, "nodejs") ?? "-",
    whole(cell.serverUs),
    whole(cell.clientUs),
    remarks.join(", "),
  ];
}
