/**
 * Converts a Muster history to the format of Jepsen's checkers; see `README.md`.
 *
 *     deno run --allow-read --allow-write scripts/dev/maelstrom/jepsen_history.ts HISTORY.jsonl DIR
 *
 * Each register gets its own file, for Knossos' `cas-register`. Transactions on lists share one,
 * for Elle's `list-append`.
 */
import type { Json, Millis } from "../../../lib/base/core/mod.ts";

/** What stands in a register that holds nothing. Of `nil` Knossos takes any read for right. */
const ABSENT = ":absent";

/** What the lines of both kinds of histories have. */
interface TimedLine {
  /** `true`: done. `false`: certainly not. `null`: nobody knows. */
  ok: boolean | null;
  start: Millis;
  end: Millis;
}

/** A line of a history of registers: see `tests/prove/chaos.ts`. */
export interface RegisterLine extends TimedLine {
  op: "get" | "put" | "cas" | "delete";
  key: string;
  value: Json;
  expected?: Json;
  succeeded?: boolean;
}

/** A line of a history of transactions on lists. */
export interface ListsLine extends TimedLine {
  txn: readonly (readonly [kind: string, key: Json, value: Json])[];
}

/** An operation in Jepsen's terms; the values are EDN. */
interface Operation extends TimedLine {
  f: "read" | "write" | "cas" | "txn";
  invoked: string;
  completed: string;
}

/** Each register's history, by its key. */
export function registerHistories(lines: readonly RegisterLine[]): Map<string, string> {
  const histories = new Map<string, string>();
  for (const [key, ofKey] of Map.groupBy(lines, (line) => line.key)) {
    const operations = ofKey.map(registerOperation);
    const start = Math.min(...ofKey.map((line) => line.start)) - 2;
    const empty = { start, end: start + 1, ok: true, f: "write" } as const;
    operations.unshift({ ...empty, invoked: ABSENT, completed: ABSENT });
    histories.set(key, jepsenHistory(operations));
  }
  return histories;
}

/** The history of transactions on lists. */
export function listsHistory(lines: readonly ListsLine[]): string {
  return jepsenHistory(lines.map(({ txn, ok, start, end }) => {
    const told = (isDone: boolean) =>
      `[${
        txn.map(([kind, key, value]) =>
          `[:${kind} ${edn(key)} ${kind === "r" && !isDone ? "nil" : edn(value)}]`
        ).join(" ")
      }]`;
    return { f: "txn", ok, start, end, invoked: told(false), completed: told(ok === true) };
  }));
}

function registerOperation(line: RegisterLine): Operation {
  const { op, ok, start, end, succeeded } = line;
  const [value, expected] = [line.value, line.expected ?? null].map(held) as [string, string];
  const timed = { ok, start, end };
  switch (op) {
    case "get":
      return { ...timed, f: "read", invoked: "nil", completed: ok === true ? value : "nil" };
    case "put":
      return { ...timed, f: "write", invoked: value, completed: value };
    case "delete":
      return { ...timed, f: "write", invoked: ABSENT, completed: ABSENT };
    case "cas": {
      const change = `[${expected} ${value}]`;
      // One that found another value has changed nothing, which Jepsen calls a failure.
      const isDone = ok === true ? succeeded === true : ok;
      return { ...timed, ok: isDone, f: "cas", invoked: change, completed: change };
    }
  }
}

function held(value: Json): string {
  return value === null ? ABSENT : edn(value);
}

/**
 * The calls and returns in the order of time, a map a line. Whoever has its answer lends its
 * process to the next that asks; one without an answer keeps it, as Jepsen wants it of a process
 * that crashed.
 */
function jepsenHistory(operations: readonly Operation[]): string {
  const moments = operations.flatMap((operation) => [
    { at: operation.start, isCall: true, operation },
    { at: operation.end, isCall: false, operation },
  ]);
  // At one instant all calls come first: so what might be concurrent is.
  moments.sort((a, b) => a.at - b.at || Number(b.isCall) - Number(a.isCall));
  const free: number[] = [];
  const processes = new Map<Operation, number>();
  let next = 0;
  const lines = moments.map(({ at, isCall, operation }, index) => {
    const { f, ok, invoked, completed } = operation;
    const process = processes.get(operation) ?? free.pop() ?? next++;
    processes.set(operation, process);
    if (!isCall && ok !== null) free.push(process);
    const type = isCall ? "invoke" : ok === null ? "info" : ok ? "ok" : "fail";
    const value = isCall ? invoked : completed;
    return `{:index ${index} :time ${Math.round(at * 1e6)} :process ${process} ` +
      `:type :${type} :f :${f} :value ${value}}\n`;
  });
  return lines.join("");
}

/** JSON as EDN, the notation of Clojure. */
function edn(value: Json): string {
  if (value === null) return "nil";
  if (Array.isArray(value)) return `[${value.map(edn).join(" ")}]`;
  if (typeof value !== "object") return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, each]) =>
    `${JSON.stringify(name)} ${edn(each)}`
  );
  return `{${fields.join(" ")}}`;
}

/** Writes the files that a history makes into a folder; says which. */
export function writeHistories(
  lines: readonly (RegisterLine | ListsLine)[],
  folder: string,
): string[] {
  const lists = lines.filter((line) => "txn" in line);
  const registers = registerHistories(lines.filter((line) => "op" in line));
  const files = [...registers].map(([key, text]): [name: string, text: string] => [
    `register-${key.replaceAll(/[^\w.-]/g, "_")}.edn`,
    text,
  ]);
  if (lists.length > 0) files.push(["lists.edn", listsHistory(lists)]);
  Deno.mkdirSync(folder, { recursive: true });
  return files.map(([name, text]) => {
    const path = `${folder}/${name}`;
    Deno.writeTextFileSync(path, text);
    return path;
  });
}

if (import.meta.main) {
  const [history, folder] = Deno.args;
  if (history === undefined || folder === undefined) {
    console.error("Usage: jepsen_history.ts HISTORY.jsonl DIR");
    Deno.exit(2);
  }
  const lines = Deno.readTextFileSync(history).split("\n").filter((line) => line.trim() !== "");
  for (const path of writeHistories(lines.map((line) => JSON.parse(line)), folder)) {
    console.log(path);
  }
}
