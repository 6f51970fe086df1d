import { badRequest, pathSegments } from "../../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../../base/streams/mod.ts";
import {
  COMPARE_SERVICE,
  type Difference,
  keptCauseOf,
  leftCopyOf,
  type PreviousCopyView,
  returnedCopyOf,
  timeOfCopyId,
  type VolumeView,
} from "../../../../hosting/apps/protocol/mod.ts";
import type { Command } from "../../../command.ts";
import { formatBytes, jsonLine, sanitize } from "../../../terminal/mod.ts";
import { AppSession } from "../app_session.ts";
import { counted } from "../app_text.ts";
import { FLAGS, viewIn, volumeOf } from "./arguments.ts";

/** Why each kind of file is left alone. */
const REASONS: Readonly<Record<Exclude<Difference["state"], "missing">, string>> = {
  differs: "the volume has another version: to get this one, first rename that",
  empty: "empty, as a power cut leaves a file that was not synced",
  database: "part of a database, which only muster volume adopt can bring back",
  blocked: "the volume has a file or link in place of the directory",
};

/**
 * `muster volume compare`. The member that has the volume in use (`holder`) compares it with files
 * that were set aside: a *previous* copy has an id, and an *old* one is what a move left behind.
 */
export const compareCommand: Command = {
  name: "volume compare",
  summary: "show or fetch the files that a previous copy has and the volume lacks",
  usage: ["volume compare VOLUME [PATH…] [FLAGS]"],
  flags: [
    { name: "fetch", summary: "add the missing files to the volume, and overwrite nothing" },
    { name: "copy", value: "ID", summary: "this copy in muster volume list: an id, or old" },
    { name: "node", value: "NODE", summary: "a copy on this member" },
    ...FLAGS,
  ],
  details: "By default it takes the files that the last failover left behind or a round that " +
    "the standby kept, and otherwise the newest previous copy. Files that were deleted on " +
    "purpose count as missing too, so each PATH limits it to a file or directory of the volume. " +
    "It fetches no empty file, and no file of a database. The programs keep running.",
  examples: [["muster volume compare shop/files uploads --fetch", "the missing uploads"]],
  arguments: [1, Infinity],
  async run(args, context) {
    const { app, volume: name } = volumeOf(args);
    const [title, ...given] = args.positionals;
    const paths = given.map((path) => pathSegments(path).join("/"));
    const fetches = args.isOn("fetch");
    await using session = await AppSession.open(args, context);
    return await session.attempt(async () => {
      const list = await session.ask({ op: "volumes", app });
      const view = viewIn(list, args);
      const holder = view?.copies.find(({ state }) => state === "current")?.member;
      const refuse = (why: string) =>
        badRequest(`Cannot compare ${title}: ${why}. See muster volume list ${app}`);
      if (view?.kind !== "single" || !holder) throw refuse("no one member has it in use");
      const wanted = { id: args.text("copy"), node: args.text("node") };
      if (list.silent.length > 0 && (wanted.id ?? wanted.node) === undefined) {
        throw refuse(`${list.silent.join(", ")} may have the copy, and did not answer`);
      }
      const copy = likeliestFirst(view).find(({ id = "old", member }) =>
        id === (wanted.id ?? id) && member.name === (wanted.node ?? member.name)
      );
      if (copy === undefined) throw refuse("no member has such a previous or old copy");
      const { id, member } = copy;
      session.say(
        `Comparing ${title} with the ${id ? `copy ${id}` : "old copy"} on ${member.name}`,
      );
      const source = { member: member.id, ...id && { id } };
      const body = { app, name, ...source, paths: paths.includes("") ? [] : paths, fetches };
      const call = { service: COMPARE_SERVICE.name, body, node: holder.id };
      await using stream: Stream<Difference> = openStream(
        { signal: session.signal, idleMs: 0 },
        (options) => session.client.call({ ...call, ...options }),
      );
      const counts = new Map<Difference["state"], number>();
      for await (const found of stream) {
        const { state, bytes, path } = found;
        counts.set(state, (counts.get(state) ?? 0) + 1);
        const line = `${state.padEnd(8)} ${formatBytes(bytes).padStart(6)}  ${sanitize(path)}`;
        context.output.out(args.isOn("json") ? jsonLine(found) : line);
        await context.output.flush();
      }
      for (const line of summaryOf(counts, fetches)) session.say(line);
      if ((view.standby?.failover ?? view.pastFailover)?.from !== member.name) return;
      session.say(`If ${member.name} lost power, its newest files may be incomplete or absent`);
    });
  },
};

/** The unused copies, with those first that a failover, a crash or an emptying has left. */
export function likeliestFirst(
  view: VolumeView,
): (Pick<PreviousCopyView, "member"> & { readonly id?: string })[] {
  const returned = returnedCopyOf(view);
  const previous = (view.previousCopies ?? [])
    .toSorted((a, b) => (timeOfCopyId(b.id) || 0) - (timeOfCopyId(a.id) || 0));
  return [
    ...[leftCopyOf(view) ?? []].flat(),
    ...previous.filter(({ id }) => id === returned?.id || keptCauseOf(id)),
    ...previous,
    ...view.copies.filter(({ state }) => state === "old"),
  ];
}

function summaryOf(counts: ReadonlyMap<string, number>, fetches: boolean): string[] {
  const missing = counted(counts.get("missing") ?? 0, "missing file");
  return [
    fetches ? `Fetched ${missing}` : `--fetch would add ${missing}`,
    ...Object.entries(REASONS).filter(([state]) => counts.has(state))
      .map(([state, reason]) => `Left out ${counted(counts.get(state) ?? 0, "file")}: ${reason}`),
  ];
}
