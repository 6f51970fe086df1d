import { DISK_SERVICE } from "../../../hosting/apps/protocol/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine, sanitize } from "../../terminal/mod.ts";
import { askDisks } from "./members.ts";

/** `muster prune`: deletes files that an application can run without. */
export const pruneCommand: Command = {
  name: "prune",
  summary: "delete an application's old releases, logs or caches",
  usage: [
    "prune APP [--keep N]",
    "prune APP --logs [--node NODE]",
    "prune APP --caches [--node NODE]",
  ],
  flags: [
    { name: "keep", value: "N", summary: "old releases to keep for a rollback (0)" },
    { name: "logs", summary: "delete its stored logs instead, also after an undeploy" },
    { name: "caches", summary: "empty its home directory instead, where npm and pip cache" },
    { name: "node", value: "NODE", summary: "with --logs or --caches: only on this member" },
    CLUSTER_FLAG,
    JSON_FLAG,
    TIMEOUT_FLAG,
  ],
  details: "Deletes old releases and their images on all members, so you can no longer roll back " +
    "to them. It never touches volumes or backups, and needs an admin token.\n" +
    'If "install" has put packages into the home directory, follow --caches with muster deploy ' +
    "--force.",
  examples: [
    ["muster prune shop --keep 1", "keeps the live release and one more"],
    ["muster prune shop --logs --node ada", "the logs on one member"],
  ],
  arguments: [1, 1],
  run(args, context) {
    const chosen = [args.isOn("logs"), args.isOn("caches"), args.text("keep") !== undefined];
    if (chosen.filter(Boolean).length > 1) {
      throw new UsageError("Give only one of --keep, --logs and --caches");
    }
    if (args.isOn("logs") || args.isOn("caches")) return pruneFiles(args, context);
    if (args.text("node") !== undefined) throw new UsageError("--node needs --logs or --caches");
    return pruneReleases(args, context);
  },
};

async function pruneReleases(args: ParsedArguments, context: CommandContext): Promise<number> {
  const app = args.positionals[0] as string;
  const given = args.text("keep") ?? "0";
  if (!/^\d{1,9}$/.test(given)) {
    throw new UsageError(`Invalid --keep "${given}": expected an integer`);
  }
  const keep = Number(given);
  await using session = await AppSession.open(args, context);
  const before = await session.ask({ op: "show", app });
  const after = await session.ask({ op: "prune", app, keep });
  const kept = after.releases.map(({ number }) => number);
  const deleted = before.releases.map(({ number }) => number).filter((each) =>
    !kept.includes(each)
  );
  if (args.isOn("json")) context.output.out(jsonLine({ app, deleted, kept }));
  session.say(`Deleted ${releasesText(deleted)} of ${app}, and kept ${releasesText(kept)}`);
  if (kept.length > keep + 1) {
    session.say("The last release of an admin stays, because it sets the limits for deploy tokens");
  }
  return EXIT.done;
}

function releasesText(numbers: readonly number[]): string {
  if (numbers.length === 0) return "no release";
  return `release${numbers.length > 1 ? "s" : ""} ${numbers.toReversed().join(", ")}`;
}

async function pruneFiles(args: ParsedArguments, context: CommandContext): Promise<number> {
  const app = args.positionals[0] as string;
  const isHome = args.isOn("caches");
  const request = DISK_SERVICE.parse({ op: isHome ? "delete-home" : "delete-logs", app });
  const what = isHome ? "home directory" : "stored logs";
  await using session = await AppSession.open(args, context);
  const { done, failed } = await askDisks(
    session.client,
    request,
    args.text("node"),
    timeoutOf(args),
  );
  const members = done.filter(({ reply }) => reply === true).map(({ name }) => name);
  if (args.isOn("json")) context.output.out(jsonLine({ app, members, failed }));
  if (members.length > 0) {
    session.say(`${isHome ? "Emptied" : "Deleted"} the ${what} of ${app} on ${members.join(", ")}`);
    if (isHome) session.say('If "install" had put packages there, run muster deploy --force');
  } else if (failed.length === 0) session.say(`Found nothing in the ${what} of ${app}`);
  for (const { name, error } of failed) {
    context.output.err(sanitize(`${name} may still have the ${what}: ${error}`));
  }
  return failed.length === 0 ? EXIT.done : EXIT.failed;
}
