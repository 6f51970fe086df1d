import type { RunView, TaskResults } from "../../../hosting/backups/protocol/mod.ts";
import { RUN_FLAGS, runChoice } from "../../arguments/repository_flags.ts";
import type { Command } from "../../command.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { formatAge, formatBytes, formatTable, jsonLine, sanitize } from "../../terminal/mod.ts";
import { offCommand, setupCommand } from "./setup.ts";
import { runTask, TASK_FLAGS, timeText } from "./task.ts";
import { printResult } from "../../output/print_result.ts";

/** `muster backups …`: scheduled backups of the whole cluster. */
export const backupsCommand: Command = {
  name: "backups",
  summary: "back up everything on a schedule (to one file: see backup)",
  usage: ["backups [list|setup|run|verify|forget|off] [FLAGS]"],
  flags: [],
  details: "A secured cluster stores its state, secrets, certificates, releases and volumes in a " +
    "restic repository. muster volume restore brings back a volume, and muster machine init " +
    "--from the whole cluster. To save only the state to a file, see muster backup.",
  examples: [
    ["muster backups setup s3:s3.example.com/backups", "then they run every hour"],
    ["muster backups", "the same as muster backups list"],
  ],
  arguments: [0, 0],
  subcommands: {
    list: () => Promise.resolve(listCommand),
    setup: () => Promise.resolve(setupCommand),
    run: () => Promise.resolve(runCommand),
    verify: () => Promise.resolve(verifyCommand),
    forget: () => Promise.resolve(forgetCommand),
    off: () => Promise.resolve(offCommand),
  },
  defaultSubcommand: "list",
  unknownSubcommandHint:
    "To back up everything now, use muster backups run. To restore, use muster " +
    "volume restore or muster machine init --from. To save only the state, use muster backup FILE.",
  run: () => Promise.resolve(EXIT.usage),
};

const listCommand: Command = {
  name: "backups list",
  summary: "list the backups in the repository",
  usage: ["backups list [FLAGS]"],
  flags: TASK_FLAGS,
  details: "Includes the backups of the clusters that this cluster was restored from. SIZE " +
    "counts the files of volumes and releases, before compression and deduplication.",
  examples: [["muster backups list", "the times for --at, and the ids for --backup"]],
  arguments: [0, 0],
  async run(args, context) {
    const list = await runTask(args, context, "list");
    const now = context.ports().clock.wallTime();
    const rows = list.runs.map((run) =>
      [
        timeText(run.startedAt),
        formatAge(now - run.startedAt),
        formatBytes(run.bytes),
        run.id,
        run.cluster === list.cluster ? "this" : run.cluster,
        stateOf(run),
      ].map(sanitize)
    );
    const table = formatTable([["BEGAN", "AGE", "SIZE", "ID", "CLUSTER", "STATE"], ...rows]);
    const text = rows.length > 0 ? table : "There are no backups yet: see muster status";
    context.output.out(args.isOn("json") ? jsonLine(list) : text);
    if (list.skipped) context.output.err(sanitize(`Warning: some may be missing: ${list.skipped}`));
    return EXIT.done;
  },
};

const runCommand: Command = {
  name: "backups run",
  summary: "make a backup now",
  usage: ["backups run [FLAGS]"],
  flags: TASK_FLAGS,
  details: "If a backup is in progress, the command waits for it, and then makes another. It " +
    "exits with 1 unless the new backup is complete. Ctrl-C does not stop the backup.",
  examples: [["muster backups run && muster deploy", "before a risky change"]],
  arguments: [0, 0],
  async run(args, context) {
    const report = await runTask(args, context, "run");
    printResult(args, context, report, reportLines(report));
    return report.state === "complete" ? EXIT.done : EXIT.failed;
  },
};

const verifyCommand: Command = {
  name: "backups verify",
  summary: "read a backup back, and check it",
  usage: ["backups verify [--at TIME] [--backup ID] [FLAGS]"],
  flags: [...RUN_FLAGS, ...TASK_FLAGS],
  details: "The master downloads the whole backup, and compares it with its checksums. It exits " +
    "with 1 if the backup is damaged or partial.",
  examples: [["muster backups verify", "the latest one"]],
  arguments: [0, 0],
  async run(args, context) {
    const result = await runTask(args, context, "verify", runChoice(args, context));
    const { run, damaged, warnings = [] } = result;
    const verdict = damaged.length > 0
      ? "cannot be read back: see docs/reference/backups.md#a-damaged-repository"
      : `was read back, and ${run.isTrimmed ? "has" : "is"} ${stateOf(run)}`;
    printResult(args, context, result, [
      ...warnings.map((warning) => `Warning: ${warning}`),
      ...damaged.map(({ part, reason }) => `Cannot read ${part}: ${reason}`),
      `The backup of ${timeText(run.startedAt)} ${verdict}`,
    ]);
    return damaged.length + missingFrom(run).length === 0 ? EXIT.done : EXIT.failed;
  },
};

const forgetCommand: Command = {
  name: "backups forget",
  summary: "delete the last backups of a deleted application or volume",
  usage: ["backups forget APP[/VOLUME] [FLAGS]"],
  flags: TASK_FLAGS,
  details:
    "These last backups are otherwise kept for ever. Backups of the whole cluster that hold the " +
    "application or volume stay until they expire. The command needs an admin token, and " +
    "cannot be undone.",
  examples: [
    ["muster backups forget shop", "its releases and all its volumes"],
    ["muster backups forget shop/uploads", "one volume"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [title = ""] = args.positionals;
    const [, app, volume] = /^([^/]+)(?:\/([^/]+))?$/.exec(title) ?? [];
    if (app === undefined) throw new UsageError(`Expected APP or APP/VOLUME, not "${title}"`);
    const result = await runTask(args, context, "forget", { app, volume });
    printResult(args, context, result, [
      result.remaining === 0
        ? `Deleted this cluster's backups of ${title}. The daily prune frees their space`
        : `${title} is in ${result.remaining} of the cluster's backups, and expires with them`,
    ]);
    return EXIT.done;
  },
};

/** The parts that a backup lacks, not counting the state if retention has deleted it. */
function missingFrom({ missed, isTrimmed }: RunView): string[] {
  return missed.filter((part) => !isTrimmed || part !== "state");
}

function stateOf(run: RunView): string {
  const missing = missingFrom(run).map((part) => {
    const torn = run.torn?.find((each) => each.part === part);
    return torn ? `one moment of ${part} (${torn.reason})` : part;
  }).join(", ");
  if (!run.isTrimmed) return missing ? `partial, without ${missing}` : "complete";
  return `only ${run.parts.join(", ") || "some parts"}${missing && `, without ${missing}`}`;
}

function reportLines(report: TaskResults["run"]): string[] {
  const { startedAt, endedAt, state, error, missed, leftOut, notes, pruneError } = report;
  return [
    ...leftOut.map(({ part, reason }) => `Left out ${part}: ${reason}`),
    ...notes.map((note) => `Note: ${note}`),
    ...pruneError ? [`Warning: old backups could not be deleted: ${pruneError}`] : [],
    ...missed.map(({ part, reason, isTorn }) =>
      `Missed ${isTorn ? "one moment of " : ""}${part}: ${reason}`
    ),
    state === "failed"
      ? `The backup failed: ${error}`
      : `The backup of ${timeText(startedAt)} is ${state} (${formatAge(endedAt - startedAt)})`,
  ];
}
