/** Adds `--project` to `muster rollback` and `muster volume restore`. */
import { YES_FLAG } from "../../arguments/confirm.ts";
import { hasFlag, type ParsedArguments } from "../../arguments/flags.ts";
import { PROJECT_FLAG, projectOf, requiredName } from "../../arguments/project_flag.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import * as apps from "../apps/mod.ts";

/** What a command does with `--project`. Its `flags` are refused without that. */
interface ProjectForm extends Pick<Command, "usage" | "flags" | "details" | "examples"> {
  run(args: ParsedArguments, context: CommandContext, project: string): Promise<number>;
}

/** `muster rollback`. */
export const rollbackCommand: Command = withProject(apps.rollbackCommand, {
  usage: ["rollback --project PROJECT [--dry-run]", "rollback --project PROJECT --cancel"],
  flags: [{ name: "dry-run", summary: "with --project, only show what would go back" }],
  details: "--project undoes the last deploy of a Compose file. Only the services that it has " +
    "changed go back, with their secrets. It never goes back further. The master runs it, so " +
    "Ctrl-C only stops following it. --cancel stops the project's rollback or deploy.",
  examples: [["muster rollback --project shop", "undo the last deploy of a Compose file"]],
  async run(args, context, project) {
    if (args.isOn("cancel") && args.isOn("dry-run")) {
      throw new UsageError("--cancel takes no --dry-run");
    }
    return await (await import("./rollback.ts")).rollBackProject(args, context, project);
  },
});

const restoreCommand = withProject(apps.volumeRestoreCommand, {
  usage: ["volume restore --project PROJECT [--at TIME] [--backup ID] [--yes] [FLAGS]"],
  flags: [
    { name: "dry-run", summary: "with --project, only check and show what would be restored" },
    {
      name: "cancel",
      summary: "with --project, stop the restore in progress",
      ignoresVariable: true,
    },
    { ...YES_FLAG, ignoresVariable: true },
  ],
  details: "--project stops the project, restores all its volumes from one backup and its " +
    "replicated databases to the time of that backup, and starts it again. The master " +
    "runs it, so Ctrl-C only stops following it, and the same command follows it again.",
  examples: [["muster volume restore --project shop", "all data of a Compose file"]],
  run: async (...given) => await (await import("./restore.ts")).restoreProject(...given),
});

/** `muster volume`. */
export const volumeCommand: Command = {
  ...apps.volumeCommand,
  subcommands: {
    ...apps.volumeCommand.subcommands,
    restore: () => Promise.resolve(restoreCommand),
  },
};

function withProject(plain: Command, form: ProjectForm): Command {
  const command: Command = {
    ...plain,
    usage: [...plain.usage, ...form.usage],
    flags: [PROJECT_FLAG, ...form.flags, ...plain.flags],
    details: `${plain.details}\n${form.details}`,
    examples: [...plain.examples, ...form.examples],
    arguments: [0, plain.arguments[1]],
    run(args, context) {
      const project = projectOf(args);
      if (project !== undefined) return form.run(args, context, project);
      requiredName(args, command);
      const misplaced = form.flags.find(({ name }) => hasFlag(args, name));
      if (misplaced !== undefined) throw new UsageError(`--${misplaced.name} needs --project`);
      return plain.run(args, context);
    },
  };
  return command;
}
