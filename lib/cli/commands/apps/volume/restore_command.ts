import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import { RUN_FLAGS, runChoice } from "../../../arguments/repository_flags.ts";
import type { Command } from "../../../command.ts";
import type { CommandContext } from "../../../context.ts";
import { AppSession } from "../app_session.ts";
import { rewindWarning } from "../database_notes.ts";
import { deadlineOf, volumeOf } from "./arguments.ts";
import { finish } from "./outcome.ts";

/** `muster volume restore`. */
export const restoreCommand: Command = {
  name: "volume restore",
  summary: "replace a volume's files with a backup",
  usage: ["volume restore VOLUME [--at TIME] [--backup ID] [--to NODE] [FLAGS]"],
  flags: [
    ...RUN_FLAGS,
    { name: "to", value: "NODE", summary: "the member that gets it (its own, or one that fits)" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "stop waiting after this long; the restore goes on (no limit)" },
  ],
  details: "The programs run during the download, and are then restarted on the restored files; " +
    "the exit code is 1 if they do not stay up. Stopped programs stay stopped. The replaced " +
    "files, with the writes since that backup, stay as a previous copy until you delete it. If " +
    "the volume's member is down, muster remove it first. Ctrl-C does not stop a restore.\n" +
    "A standby is usually newer than any backup: see muster volume adopt.",
  examples: [
    ["muster volume restore shop/uploads", "the latest backup"],
    ["muster volume restore shop/uploads --at 3h", "one that is at least three hours old"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const { runTask, timeText } = await import("../../backups/mod.ts");
    const { app, volume } = volumeOf(args);
    const request = { app, volume, ...runChoice(args, context), node: args.text("to") };
    const endAt = deadlineOf(args, context);
    const rewound = await warnOfDatabases(args, context);
    const { run, warnings } = await runTask(args, context, "restore-volume", request);
    await using session = await AppSession.open(args, context);
    session.say(`Restored the backup of ${timeText(run.startedAt)}`);
    session.warn(warnings);
    const list = {
      ...await session.ask({ op: "volumes", app }),
      run,
      warnings: [...rewound, ...warnings],
    };
    return await finish({ session, args, context, endAt }, list);
  },
};

/** Prints which databases a restore of this volume rewinds, if any, and returns that warning. */
async function warnOfDatabases(args: ParsedArguments, context: CommandContext): Promise<string[]> {
  const { app, volume } = volumeOf(args);
  await using session = await AppSession.open(args, context);
  const warning = await rewindWarning(session, app, volume);
  const warnings = warning === undefined ? [] : [warning];
  session.warn(warnings);
  return warnings;
}
