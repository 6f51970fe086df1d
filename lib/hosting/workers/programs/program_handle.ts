import { ClusterError } from "../../../base/core/mod.ts";
import { workerRange, WORKERS_RULE } from "../configuration/mod.ts";
import type { ServedProgram } from "../program_options.ts";
import { doneEvent } from "./program_view.ts";
import type { ProgramHost, RunningProgram } from "./running_program.ts";
import type { OperatedProgram } from "./serving_requests.ts";

/** What a handle asks of the owner of its program's versions. */
export interface ProgramOwner {
  /** The current version; `undefined` once the program has been removed. */
  latest(): RunningProgram | undefined;
  /** Ends an operator's stop. Throws `UNAVAILABLE` if the program has been removed. */
  resume(stoppedBy: RunningProgram["stoppedBy"]): Promise<void>;
  /** Replaces its workers. */
  replace(order: "reload" | "restart"): Promise<void>;
}

/**
 * The object through which a program gets *orders*: start, stop, restart or reload. A deploy
 * replaces the `RunningProgram` (a *version*), so each call looks up the current one.
 * `orderForGood` also stores the order, so that it outlasts a restart of the node.
 */
export function programHandle(
  last: RunningProgram,
  host: ProgramHost,
  owner: ProgramOwner,
): ServedProgram & OperatedProgram {
  const { name } = last.plan;
  const { versionsOf, settled, node, processes, orders } = host;
  const current = () => last = owner.latest() ?? last;
  const order: OperatedProgram["order"] = async (order) => {
    const { idle, stoppedBy, plan } = current();
    if (order === "stop") {
      // Stop every version, so that the program stays stopped whichever one a deploy keeps.
      const token = Symbol();
      await Promise.all(versionsOf(name).map((version) => version.stop(token)));
    } else if (order === "start" || (order === "restart" && idle === "stopped")) {
      // A deploy in progress does not test a stopped program, so start it only after that ends.
      if (idle === "stopped") await settled(plan);
      await owner.resume(stoppedBy);
    } else {
      await owner.replace(order);
      // If the old workers had filled the disk, the new ones got a small writable image layer in
      // memory. Now that the disk has room again, a second replacement gives them a normal one.
      if (processes.leftInMemory?.().has(name)) await owner.replace(order);
    }
    // Workers and groups log their own starts. A program is `waiting` while its group, which runs
    // on only one member at a time, is elsewhere, and the order has then done nothing here.
    if (order !== "start" && idle !== "waiting") node.events.emit(doneEvent(name, order));
  };
  const orderForGood: OperatedProgram["orderForGood"] = async (given, sharedAt) => {
    const stored = given === "reload" ? undefined : orders.record(name, given === "stop", sharedAt);
    // A slow disk must not delay the stop, only its answer.
    await order(given).finally(() => stored);
    return await stored;
  };
  return {
    order,
    orderForGood,
    view: () => current().view(),
    status: () => current().view(),
    scale(given) {
      const workers = workerRange(given);
      if (!workers) throw new TypeError(`workers is ${JSON.stringify(given)}: ${WORKERS_RULE}`);
      if (current().plan.isSingleton && workers[1] > 1) {
        throw new ClusterError("BAD_REQUEST", `${name} is a singleton, so it has one worker`);
      }
      if (current().plan.tcp?.primary && workers[1] > 1) {
        throw new ClusterError("BAD_REQUEST", `${name} has one worker for each copy`);
      }
      for (const version of versionsOf(name)) version.scale(workers);
    },
    reload: () => order("reload"),
    restart: async () => void await orderForGood("restart"),
    // Not stored: the code that has started the program does so again when the node restarts.
    stop: () => order("stop"),
  };
}
