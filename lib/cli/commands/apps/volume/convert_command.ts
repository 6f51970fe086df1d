import { ClusterError } from "../../../../base/core/mod.ts";
import type { VolumeList } from "../../../../hosting/apps/protocol/mod.ts";
import { MASTER_OUTAGE_MS } from "../../../../hosting/procedures/mod.ts";
import { confirm, YES_FLAG } from "../../../arguments/confirm.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { Command } from "../../../command.ts";
import { EXIT, UsageError } from "../../../exit_code.ts";
import { printResult } from "../../../output/print_result.ts";
import { AppSession } from "../app_session.ts";
import { deadlineOf, parseVolume, volumeOf } from "./arguments.ts";
import { afterMove } from "./moving.ts";
import { keptLines } from "./outcome.ts";
import type { VolumeRun } from "./run.ts";

/** What the command line asks for. */
interface Wanted {
  readonly app: string;
  readonly volumes: string[];
  readonly users: "image" | "one";
  readonly owner?: string;
}

/**
 * `muster volume convert`. With `"users": "image"`, a volume's files belong to the image's separate
 * users; with `"one"`, all belong to the node's user. Changing that needs this conversion.
 */
export const convertCommand: Command = {
  name: "volume convert",
  summary: 'prepare volumes for a release with another "users"',
  usage: ["volume convert VOLUME… --users image|one [FLAGS]"],
  flags: [
    { name: "users", value: "KIND", summary: 'the "users" of the next release: image or one' },
    {
      name: "owner",
      value: "UID:GID",
      summary: "with --users image: who gets the files (the programs' one user)",
    },
    YES_FLAG,
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "stop waiting after this long; then repeat it (no limit)" },
  ],
  details: "It stops the application, copies each volume, and gives all files of the copy one " +
    "owner. The application stays stopped until you deploy or roll back to a release with that " +
    '"users". The unconverted files stay as a previous copy, so the disk needs room for both. ' +
    "After Ctrl-C or a failure, repeat the command: it skips what is done.",
  examples: [["muster volume convert shop/data --users image", "then run muster deploy"]],
  arguments: [1, Infinity],
  async run(args, context) {
    const wanted = wantedBy(args);
    const { app, volumes, users } = wanted;
    await using session = await AppSession.open(args, context);
    const run = { session, args, context, endAt: deadlineOf(args, context) };
    // The free space is checked against the sizes that are measured now.
    const before = await session.ask({ op: "volumes", app, sizes: true });
    const stopsPrograms = before.volumes.some(({ name, path, hasImageUsers }) =>
      volumes.includes(name) && path !== null && (users === "image") !== Boolean(hasImageUsers)
    );
    for (const { name, hasImageUsers } of before.volumes) {
      if (wanted.owner === undefined || !hasImageUsers || !volumes.includes(name)) continue;
      session.warn([`${app}/${name} already has its own owners, so --owner changed nothing`]);
    }
    if (stopsPrograms) {
      await confirm(args, context, `stop ${app} until it has a release with "users": "${users}"`);
    }
    const list = await convertAll(run, wanted);
    const views = list.volumes.filter(({ name }) => volumes.includes(name));
    const problem = list.volumes.find((view) => view.problem)?.problem;
    printResult(args, context, list, [
      ...views.flatMap(keptLines),
      ...views.map(({ name }) => `${app}/${name} is for "users": "${users}"`),
      ...problem
        ? [`${app} stays stopped until you deploy or roll back: see muster volume list`]
        : [],
    ]);
    return EXIT.done;
  },
};

function wantedBy(args: ParsedArguments): Wanted {
  const { app } = volumeOf(args);
  const named = args.positionals.map(parseVolume);
  if (named.some((each) => each.app !== app)) {
    throw new UsageError("Convert the volumes of one application at a time");
  }
  const users = args.text("users");
  if (users !== "image" && users !== "one") throw new UsageError("--users must be image or one");
  const owner = args.text("owner");
  if (owner !== undefined && users === "one") throw new UsageError("--owner needs --users image");
  if (owner !== undefined && !/^\d{1,5}:\d{1,5}$/.test(owner)) {
    throw new UsageError(`Invalid --owner "${owner}": expected two numbers, such as 999:999`);
  }
  return { app, volumes: named.map(({ volume }) => volume), users, ...owner && { owner } };
}

/** The master converts one volume at a time. Returns the list once none is left. */
async function convertAll(run: VolumeRun, wanted: Wanted): Promise<VolumeList> {
  const { session } = run;
  while (true) {
    const request = { op: "convert-volumes", ...wanted } as const;
    const { converting, ...started } = await session.ask(request, MASTER_OUTAGE_MS);
    if (converting === undefined) return started;
    const { volume, owner } = converting;
    const title = `${wanted.app}/${volume}`;
    const receiver = wanted.users === "image" ? owner : "the node's user";
    session.say(`Converting a copy of ${title}, whose files go to ${receiver}`);
    const { volumes } = await afterMove(run, started, volume);
    const failure = volumes.find(({ name }) => name === volume)?.moveFailure;
    if (!failure) continue;
    const stopped = volumes.some(({ problem }) => problem)
      ? `. ${wanted.app} stays stopped: repeat the command, or see muster volume list`
      : "";
    throw new ClusterError("FAILED", `${title} is unchanged: ${failure}${stopped}`);
  }
}
