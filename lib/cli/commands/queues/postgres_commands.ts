import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { commandOf, jobsText } from "./queue_access.ts";

/** The commands for queues on PostgreSQL. */
export const POSTGRES_COMMANDS: readonly Command[] = [
  {
    name: "queue schema",
    usage: ["queue schema"],
    summary: "print the SQL that creates or upgrades the PostgreSQL schema",
    details: "Nodes with --queues apply this SQL themselves if their database user has the " +
      "privileges.",
    examples: [["muster queue schema", "to review it, or to pipe it to psql"]],
    arguments: [0, 0],
    flags: [],
    async run(_args, { output }) {
      const { schemaScript } = await import("../../../messaging/queues/postgres/mod.ts");
      output.out(schemaScript());
      return EXIT.done;
    },
  },
  commandOf({
    usage: ["queue migrate"],
    summary: "move the embedded engine's queues and schedules to PostgreSQL",
    details: "Restart all members with --queues first. If it is interrupted, run it again. " +
      "The queues arrive paused.",
    examples: [["muster queue migrate", "then resume each queue"]],
    arguments: [0, 0],
    prepare: (_name, _args, context) => async (client) => {
      using progress = context.progress("migrated");
      const count = await client.migrate((count, all) =>
        progress.tell(count, all, jobsText(count))
      );
      return [{ count }, `migrated ${jobsText(count)}; next: muster queue resume QUEUE`];
    },
  }),
];
