import {
  type BackupRequest,
  BACKUPS_REQUEST_MS,
  BACKUPS_SERVICE,
  type TaskResults,
  type TaskView,
} from "../../../hosting/backups/protocol/mod.ts";
import { FailoverClient } from "../../../messaging/client/mod.ts";
import { ClusterError, isoTime } from "../../../base/core/mod.ts";
import { membersOf } from "../../access/with_client.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { TASK_POLL_MS } from "../../limits.ts";
import { formatBytes, sanitize } from "../../terminal/mod.ts";

/** The flags of a command that waits for a task. */
export const TASK_FLAGS: Command["flags"] = [
  CLUSTER_FLAG,
  JSON_FLAG,
  { ...TIMEOUT_FLAG, summary: "stop waiting after this long; the work goes on (no limit)" },
];

/** Starts a task on the master, shows its progress, and returns its result. */
export async function runTask<Op extends keyof TaskResults>(
  args: ParsedArguments,
  context: CommandContext,
  op: Op,
  fields: { [Name in Exclude<keyof BackupRequest<Op>, "op" | "task">]?: unknown } = {},
  signal?: AbortSignal,
): Promise<TaskResults[Op]> {
  const ports = context.ports();
  const withinMs = timeoutOf(args);
  const task = ports.ids.next();
  const endAt = ports.clock.now() + (withinMs ?? Infinity);
  const patience = { timeoutMs: Math.min(withinMs ?? Infinity, 2 * BACKUPS_REQUEST_MS) };
  await using client = await FailoverClient.connect(ports, membersOf(args), { withinMs });
  const ask = async (request: BackupRequest) =>
    await BACKUPS_SERVICE
      .call(request, (service, body) => client.askMaster(service, body, patience, TASK_POLL_MS))
      .catch(explained) as TaskView<TaskResults[Op]>;
  const check = op === "restore-volume" ? "muster volume list" : "muster status";
  const isReplay = op === "plan-restore" || op === "plan-replay" || op === "replay";
  let line = context.progress(op);
  try {
    signal?.throwIfAborted();
    let view = await ask(JSON.parse(JSON.stringify({ ...fields, op, task })));
    for (let shown = ""; view.progress !== undefined; view = await ask({ op: "follow", task })) {
      signal?.throwIfAborted();
      const { step, bytes, totalBytes } = view.progress;
      // Each step has its own estimate.
      if (step !== shown) {
        line[Symbol.dispose]();
        line = context.progress(sanitize(shown = step));
      }
      line.tell(bytes, totalBytes, bytes > 0 ? formatBytes(bytes) : "");
      if (ports.clock.now() < endAt) continue;
      const reason = isReplay
        ? `Timed out (${step}), so this step changed nothing`
        : `The work goes on (${step}): see ${check}`;
      throw new ClusterError("TIMEOUT", reason);
    }
    if (view.result !== undefined) return view.result;
    if (view.error?.code !== "NOT_MASTER") {
      throw ClusterError.from({ ...view.error, retryable: false });
    }
    const advice = isReplay
      ? "this step changed nothing: repeat the command"
      : `the outcome is unknown: check ${check} before you repeat it`;
    throw new ClusterError("FAILED", `The master changed meanwhile, so ${advice}`);
  } finally {
    line[Symbol.dispose]();
  }
}

/** The start of a run, as `--at` takes it. */
export function timeText(at: number): string {
  return isoTime(at).replace(".000Z", "Z");
}

function explained(error: unknown): never {
  if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
  throw new ClusterError(
    "NOT_SUPPORTED",
    "Backups need a secured cluster. muster backup FILE saves the state of any cluster",
  );
}
