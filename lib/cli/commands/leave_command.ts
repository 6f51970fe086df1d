import type { Command } from "../command.ts";
import { LEAVE_WAIT_MS, STOPPED_POLL_MS } from "../limits.ts";
import { nameAndAddress } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import {
  CLUSTER_FLAG,
  FORCE_FLAG,
  JSON_FLAG,
  TIMEOUT_FLAG,
  timeoutOf,
} from "../arguments/flag_values.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { askedNodeOf, type ClusterAccess, withClient } from "../access/with_client.ts";
import { Client } from "../../messaging/client/mod.ts";
import {
  type Address,
  ClusterError,
  type JsonObject,
  LEAVING_SAY_MS,
  type Message,
  OUTCOME_UNKNOWN,
  REDIAL_MS,
  sleep,
} from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";

/** `muster leave`: makes the contacted node leave its cluster. */
export const leaveCommand: Command = {
  name: "leave",
  summary: "make a node finish its calls, leave the cluster and exit",
  usage: ["leave [--restart] [--clusterip HOST:PORT]"],
  flags: [
    {
      ...CLUSTER_FLAG,
      summary: "the node that leaves; only the first address is used (127.0.0.1:8001)",
    },
    { name: "restart", summary: "it will be started again: a voter with --data keeps its vote" },
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "how long to wait, like 500ms, 5s or 1m30s (1m)" },
    FORCE_FLAG,
  ],
  details:
    "It returns when the node has stopped and can be started again. If that takes longer than " +
    "--timeout, the exit code is 1, and the node goes on stopping.\n" +
    "A voter leaves once the others have a quorum without it. If some do not respond, it waits " +
    "until they do or are removed as dead. If that takes too long, it stays and names them. " +
    "With --force it leaves anyway, and writes fail until they return.\n" +
    "For a reboot or an upgrade use --restart, or send SIGTERM. A voter with --data, in a set " +
    "of three or more, then hands over leadership and stays a voter while it is down.",
  examples: [
    ["muster leave --clusterip 127.0.0.1:8002", "the node on port 8002 leaves"],
    ["muster leave --restart", "stop the one on port 8001 for maintenance"],
    ["muster leave --force", "the one on port 8001, even if others need its vote"],
  ],
  arguments: [0, 0],
  meansLocalNode: () => true,
  async run(args, context) {
    const force = args.isOn("force");
    const restart = args.isOn("restart");
    const request = { type: "leave", ...force && { force }, ...restart && { restart } };
    const asked = askedNodeOf(args);
    const waitMs = timeoutOf(args) ?? LEAVE_WAIT_MS;
    const leave = async (access: ClusterAccess) => {
      const { client, ask } = access;
      const over = new AbortController();
      let hasBegun = false;
      const stopped = client.target === client.node
        ? leaveDirectly(client, request, () => hasBegun = true)
        : ask(request).then(() => {
          hasBegun = true;
          return untilRefused(context, asked, over.signal);
        });
      const late = sleep(context.ports().clock, access.timeoutMs, over.signal).then(() => {
        const why = hasBegun
          ? "it is still finishing its calls, jobs and programs"
          : "it has not confirmed that it leaves";
        const message = `${nameAndAddress(client.target)} has not stopped within ${
          waitMs / 1_000
        } s`;
        throw new ClusterError("TIMEOUT", `${message}: ${why}`, OUTCOME_UNKNOWN);
      });
      await sayingWhy(context, ask, Promise.race([stopped, late])).finally(() => over.abort());
      return client.target;
    };
    const { id, name, address } = await withClient(
      args,
      context,
      leave,
      { wholeMs: waitMs },
      asked,
    );
    context.output.out(
      args.isOn("json")
        ? jsonLine({ id, name, address })
        : `${nameAndAddress({ name, address })} ${restart ? "stops for a restart" : "leaves"}`,
    );
    return EXIT.done;
  },
};

/**
 * The node replies when it starts leaving, sends an error if it must stay after all, and closes the
 * connection once it has stopped.
 */
async function leaveDirectly(client: Client, request: Message, begun: () => void): Promise<void> {
  const answers = client.stream(request);
  await answers.next();
  begun();
  try {
    await answers.next();
  } catch (error) {
    if (ClusterError.from(error).code !== "UNREACHABLE" || client.wasSilent) throw error;
  }
}

/** Through a relay there is no direct connection, so poll until the node's port refuses. */
async function untilRefused(
  context: CommandContext,
  node: readonly Address[],
  signal: AbortSignal,
): Promise<void> {
  const { clock, network } = context.ports();
  while (!signal.aborted) {
    try {
      await (await Client.connect({ clock, network }, node, REDIAL_MS, { signal })).close();
    } catch (error) {
      const tried = ClusterError.from(error).details?.["tried"] as { kind: string }[] | undefined;
      if (tried?.[0]?.kind === "refused") return;
    }
    await sleep(clock, STOPPED_POLL_MS, signal);
  }
}

/** Awaits `answer`. If that is slow, prints the node's status notes, which explain the delay. */
export async function sayingWhy<T>(
  context: Pick<CommandContext, "output" | "ports">,
  ask: (message: Message) => Promise<JsonObject>,
  answer: Promise<T>,
): Promise<T> {
  // Ask a little after the node has noted which members it is waiting for.
  const timer = context.ports().clock.setTimer(
    LEAVING_SAY_MS + LEAVING_SAY_MS / 2,
    () => void say(),
  );
  const say = async () => {
    try {
      const { notes } = await ask({ type: "status" });
      for (const note of Array.isArray(notes) ? notes : []) {
        context.output.err(sanitize(String(note)));
      }
    } catch {
      // `answer` will report the failure.
    }
  };
  try {
    return await answer;
  } finally {
    timer.cancel();
  }
}
