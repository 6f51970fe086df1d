import type { RunView, TaskResults } from "../../backups/protocol/mod.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { AT_FLAG } from "../arguments/repository_flags.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT } from "../exit_code.ts";
import { formatAge, formatBytes, formatTable, jsonLine, sanitize } from "../terminal/mod.ts";
import { offCommand, setupCommand } from "./setup.ts";
import { atOf, runTask, TASK_FLAGS, timeText } from "./task.ts";

/** `muster backups …`: scheduled backups of the whole cluster. */
export const backupsCommand: Command = {
  name: "backups",
  summary: "set up, run, list or verify scheduled backups of everything",
  usage: ["backups [list|setup|run|verify|off] [FLAGS]"],
  flags: [],
  details: "A secured cluster stores its state, secrets, certificates, releases and volumes in a " +
    "restic repository. muster volume restore brings back a volume, and muster machine init " +
    "--from the whole cluster.",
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
    off: () => Promise.resolve(offCommand),
  },
  defaultSubcommand: "list",
  run: () => Promise.resolve(EXIT.usage),
};

const listCommand: Command = {
  name: "backups list",
  summary: "list the backups in the repository",
  usage: ["backups list [FLAGS]"],
  flags: TASK_FLAGS,
  details: "Includes those of the clusters that this one was restored from. SIZE counts the " +
    "files of volumes and releases, before compression and deduplication.",
  examples: [["muster backups list", "the times that --at takes"]],
  arguments: [0, 0],
  async run(args, context) {
    const list = await runTask(args, context, "list");
    const now = context.ports().clock.wallTime();
    const rows = list.runs.map((run) =>
      [
        timeText(run.startedAt),
        formatAge(now - run.startedAt),
        formatBytes(run.bytes),
        run.cluster === list.cluster ? "this" : run.cluster,
        stateOf(run),
      ].map(sanitize)
    );
    const table = formatTable([["BEGAN", "AGE", "SIZE", "CLUSTER", "STATE"], ...rows]);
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
  details: "It waits for one that is in progress, and then makes another. It exits with 1 unless " +
    "that is complete. Ctrl-C does not stop it.",
  examples: [["muster backups run && muster deploy", "before a risky change"]],
  arguments: [0, 0],
  async run(args, context) {
    const report = await runTask(args, context, "run");
    print(args, context, report, reportLines(report));
    return report.state === "complete" ? EXIT.done : EXIT.failed;
  },
};

const verifyCommand: Command = {
  name: "backups verify",
  summary: "read a backup back, and check it",
  usage: ["backups verify [--at TIME] [FLAGS]"],
  flags: [AT_FLAG, ...TASK_FLAGS],
  details: "The master downloads all of it, and compares it with its checksums. It exits with 1 " +
    "if the backup is damaged or partial.",
  examples: [["muster backups verify", "the latest one"]],
  arguments: [0, 0],
  async run(args, context) {
    const result = await runTask(args, context, "verify", { at: atOf(args, context) });
    const { run, damaged } = result;
    const verdict = damaged.length > 0
      ? "cannot be read back: see docs/reference/backups.md#a-damaged-repository"
      : `was read back, and is ${stateOf(run)}`;
    print(args, context, result, [
      ...damaged.map(({ part, reason }) => `Cannot read ${part}: ${reason}`),
      `The backup of ${timeText(run.startedAt)} ${verdict}`,
    ]);
    return damaged.length + run.missed.length === 0 ? EXIT.done : EXIT.failed;
  },
};

function stateOf({ missed }: RunView): string {
  return missed.length === 0 ? "complete" : `partial, without ${missed.join(", ")}`;
}

function reportLines(report: TaskResults["run"]): string[] {
  const { startedAt, endedAt, state, error, missed, leftOut, notes, pruneError } = report;
  return [
    ...leftOut.map(({ part, reason }) => `Left out ${part}: ${reason}`),
    ...notes.map((note) => `Note: ${note}`),
    ...pruneError ? [`Warning: old backups could not be deleted: ${pruneError}`] : [],
    ...missed.map(({ part, reason }) => `Missed ${part}: ${reason}`),
    state === "failed"
      ? `The backup failed: ${error}`
      : `The backup of ${timeText(startedAt)} is ${state} (${formatAge(endedAt - startedAt)})`,
  ];
}

function print(
  args: ParsedArguments,
  { output }: CommandContext,
  json: object,
  lines: string[],
): void {
  output.out(args.isOn("json") ? jsonLine(json) : lines.map(sanitize).join("\n"));
}
