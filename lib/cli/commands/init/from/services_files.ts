import { messageOf } from "../../../../base/core/mod.ts";
import { readProgram, readServices } from "../../../../hosting/workers/configuration/mod.ts";
import { PROGRAMS, WORKERS } from "./field_bounds.ts";
import { SHOWN_NAME_CHARACTERS } from "./limits.ts";
import { type Draft, type Drafts, faultAt } from "./reader.ts";
import { harmless, type Report } from "./report.ts";
import { atMost } from "./values.ts";

/** A `services.json` to write. */
export interface ServicesText {
  readonly path: string;
  /** The names of its programs, in start order. */
  readonly programs: readonly string[];
  readonly text: string;
}

/**
 * Turns drafts into a valid `services.json`. Programs that cannot run on one node with those before
 * them go into `services-2.json` and so on.
 */
export function servicesFiles({ programs, env }: Drafts, report: Report): ServicesText[] {
  const files: { drafts: Draft[]; claims: Map<string, Draft> }[] = [];
  const ordered = programs.toSorted((a, b) => (a.rank ?? 0) - (b.rank ?? 0));
  for (const draft of merged(ordered, report)) {
    const wanted = claimsOf(draft);
    const sharersIn = (claims?: Map<string, Draft>) =>
      wanted.flatMap((claim) => claims?.get(claim) ?? []);
    const isRival = (other: Draft) => dataOf(other) !== dataOf(draft);
    const rival = sharersIn(files[0]?.claims).find(isRival);
    const fits = ({ drafts, claims }: typeof files[number]) =>
      drafts.length < PROGRAMS && !sharersIn(claims).some(isRival);
    const file: typeof files[number] = files.find(fits) ?? { drafts: [], claims: new Map() };
    const [sharer] = sharersIn(file.claims);
    if (sharer !== undefined) {
      report.warn(draft, `shares the calls of the services that line ${sharer.line} also offers`);
    }
    if (file.drafts.push(draft) === 1) files.push(file);
    for (const claim of wanted) file.claims.set(claim, draft);
    const index = files.indexOf(file);
    if (index === 0) continue;
    const why = rival === undefined
      ? `a file has at most ${PROGRAMS} programs`
      : `line ${rival.line} may offer the same services, on another machine or database`;
    report.warn(draft, `is in ${pathOf(index)}, for another node: ${why}`);
  }
  return files.map(({ drafts }, index) => fileOf(pathOf(index), drafts, env));
}

function pathOf(index: number): string {
  return index === 0 ? "services.json" : `services-${index + 1}.json`;
}

/** Entries with equal settings are one program, with the workers of the machine that had most. */
function merged(drafts: readonly Draft[], report: Report): Draft[] {
  const alike = Map.groupBy(
    drafts,
    ({ name, entry, secrets }) => JSON.stringify([name, entry, secrets]),
  );
  return Array.from(alike.values(), (entries) => {
    const [first, ...repeated] = entries as [Draft, ...Draft[]];
    const reason = harmless(`repeats line ${first.line}, and is merged into its workers`);
    for (const each of repeated) report.omit(each, reason);
    const machines = [...Map.groupBy(entries, ({ machine }) => machine).values()];
    const total = (bound: 0 | 1) => {
      const sums = machines.map((all) => all.reduce((sum, { workers }) => sum + workers[bound], 0));
      return atMost(WORKERS, Math.max(...sums), first, report, " workers");
    };
    return { ...first, workers: [total(0), total(1)] };
  });
}

/** Servers that differ in this may have different data, so they get separate files. */
function dataOf({ machine, secrets, entry: { env } }: Draft): string {
  return JSON.stringify([machine, (secrets ?? env)?.["XATMI_OPENINFO"], env?.["NDRX_CCTAG"]]);
}

/** What a program may have in common with another. A server offers more than its entry lists. */
function claimsOf({ name, entry: { protocol, services = [] } }: Draft): string[] {
  return protocol === "none" ? [] : [`server ${name}`, ...services];
}

function fileOf(path: string, drafts: readonly Draft[], env: Drafts["env"]): ServicesText {
  const named = new Map<Draft, string>();
  const groups = new Map<string, { singleton: true }>();
  const services = new Set(drafts.flatMap(({ entry }) => entry.services ?? []));
  const programs = drafts.map((draft) => {
    const { entry, workers: [fewest, most] } = draft;
    // Until a worker is ready, a program without `services` holds its own name as a service.
    const name = freeName(draft.name, (name) =>
      [...named.values()].includes(name) ||
      entry.services === undefined && (services.has(name) || isReserved(name)));
    const after = predecessors(draft, [...named.keys()]).map((each) => named.get(each));
    named.set(draft, name);
    if (entry.group !== undefined) groups.set(entry.group, { singleton: true });
    const variables = { ...most === 1 && draft.identity, ...entry.env };
    const fields = JSON.parse(JSON.stringify({
      ...entry,
      env: Object.keys(variables).length > 0 ? variables : undefined,
      workers: most === 1 ? undefined : fewest === most ? most : `${fewest}..${most}`,
      after: after.length > 0 ? after : undefined,
    }));
    const field = invalidField(name, fields);
    if (field !== undefined) {
      throw faultAt(draft.line, `this entry would get invalid "${field}" in services.json`);
    }
    return [name, fields] as const;
  });
  const file = {
    ...env && { env },
    ...groups.size > 0 && { groups: Object.fromEntries(groups) },
    programs: Object.fromEntries(programs),
  };
  readServices(file);
  return { path, programs: [...named.values()], text: `${JSON.stringify(file, null, 2)}\n` };
}

/** Whether every node has a service of that name. */
function isReserved(name: string): boolean {
  return invalidField(name, { command: [name] }) !== undefined;
}

/** The rest of the error's message may quote a value. */
function invalidField(name: string, fields: unknown): string | undefined {
  try {
    return void readProgram(name, fields);
  } catch (error) {
    return messageOf(error).split(" ")[0];
  }
}

function freeName(wanted: string, isTaken: (name: string) => boolean): string {
  const base =
    wanted.replace(/[^\p{L}\p{N}_.-]+/gu, "-").replace(/^[.-]+/, "").replace(/^muster\./, "muster-")
      .slice(0, SHOWN_NAME_CHARACTERS).toWellFormed() || "program";
  let name = base;
  for (let number = 2; isTaken(name); number++) name = `${base}-${number}`;
  return name;
}

/** Those of the previous rank. A singleton may run elsewhere, so only its group waits for it. */
function predecessors({ rank, entry }: Draft, earlier: readonly Draft[]): Draft[] {
  const before = earlier.filter((other) =>
    (other.rank ?? Infinity) < (rank ?? -Infinity) &&
    (other.entry.group === undefined || other.entry.group === entry.group)
  );
  return before.filter((other) => other.rank === before.at(-1)?.rank);
}
