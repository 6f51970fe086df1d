import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isInDoubt,
  isoTime,
  type JsonObject,
} from "../../../base/core/mod.ts";
import { FailoverClient, remoteQueues } from "../../../messaging/client/mod.ts";
import { QueueClient } from "../../../messaging/queues/client/mod.ts";
import { membersOf } from "../../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { formatTable, jsonLine, paletteFor, sanitize } from "../../terminal/mod.ts";

/** What a command prints with `--json`, and without. */
export type Report = readonly [json: unknown, text: string];

/** What a command does once it is connected. */
export type Action = (client: QueueClient) => Promise<Report | void>;

/** A queue or schedule command. */
export interface QueueCommand
  extends Pick<Command, "summary" | "usage" | "details" | "examples" | "arguments"> {
  /** Its flags besides those of every client. */
  readonly flags?: readonly Flag[];
  /** Reads the arguments, before anything connects. `name` is the first of them. */
  prepare(name: string, args: ParsedArguments, context: CommandContext): Action | Promise<Action>;
}

/** Makes a command that connects, acts and prints. Its name is the start of its usage. */
export function commandOf({ prepare, flags = [], ...command }: QueueCommand): Command {
  return {
    ...command,
    name: (command.usage[0] as string).split(" ", 2).join(" "),
    flags: [...flags, ...CLIENT_FLAGS],
    async run(args, context) {
      const action = await prepare(args.positionals[0] ?? "", args, context);
      const report = await withQueues(args, context, action).catch((error) => {
        throw error instanceof ClusterError && error.code === "BAD_REQUEST"
          ? new UsageError(error.message)
          : error;
      });
      if (report !== undefined) {
        context.output.out(args.isOn("json") ? jsonLine(report[0]) : report[1]);
      }
      return EXIT.done;
    },
  };
}

/** Connects to the cluster in a command's flags, runs `use`, and disconnects. */
export async function withQueues<Result>(
  args: ParsedArguments,
  context: CommandContext,
  use: (client: QueueClient) => Promise<Result>,
): Promise<Result> {
  const ports = context.ports();
  const withinMs = timeoutOf(args);
  await using connection = await FailoverClient.connect(ports, membersOf(args), { withinMs });
  return await use(new QueueClient(ports, remoteQueues(connection), withinMs ?? CALL_TIMEOUT_MS));
}

/** A table that fits the terminal. Its cells may hold users' text. */
export function tableOf(
  { output }: CommandContext,
  header: string,
  rows: readonly (string | number)[][],
): string {
  const paint = paletteFor(output.isTerminal, output.columns);
  const numeric = (rows[0] ?? []).flatMap((cell, column) =>
    typeof cell === "number" ? [column] : []
  );
  const cells = rows.map((row) => row.map((cell) => sanitize(String(cell))));
  return formatTable(
    [header.split(" ").map((title) => paint("heading", title)), ...cells],
    numeric,
    { columns: paint.columns },
  );
}

/** The lines below a table that say why some of its rows are blocked. */
export function problemsText(rows: readonly { name: string; problem?: string }[]): string {
  return rows.map(({ name, problem }) => problem ? `\n${sanitize(`${name}: ${problem}`)}` : "")
    .join("");
}

/** Labelled values, leaving out the absent ones. A value may have several lines. */
export function fieldsOf(fields: JsonObject): string {
  return formatTable(
    Object.entries(fields).flatMap(([label, value]) =>
      value === undefined
        ? []
        : String(value).split("\n").map((line, index) => [index === 0 ? label : "", sanitize(line)])
    ),
  );
}

/** A time in UTC, to the second. */
export function timeText(at: number | null | undefined): string {
  return typeof at === "number" ? isoTime(at).replace(/\.\d+Z$/, "Z") : "-";
}

/** A number of jobs, in words. */
export function jobsText(count: number): string {
  return `${count} ${count === 1 ? "job" : "jobs"}`;
}

/** Rethrows the error of a deletion, unless an earlier attempt may be why nothing is there. */
export function unlessGone(error: unknown): null {
  const { code } = ClusterError.from(error);
  if (isInDoubt(error) && ["QUEUE_NOT_FOUND", "SCHEDULE_NOT_FOUND"].includes(code)) return null;
  throw error;
}
