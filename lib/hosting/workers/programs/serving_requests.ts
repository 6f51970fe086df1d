import { badRequest, ClusterError, listing } from "../../../base/core/mod.ts";
import { workerRange, WORKERS_RULE } from "../configuration/mod.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import type { ServingReply, ServingRequest } from "../system_services.ts";
import type { GroupView, LinesRead } from "../views.ts";
import type { WorkerLogs } from "./worker_logs.ts";

/** An operator's command for a program. */
export type ProgramOrder = "start" | "stop" | "restart" | "reload";

/** A program, as operators control it. */
export interface OperatedProgram {
  /** Starts, stops, restarts or reloads it; resolves when that is done. */
  order(order: ProgramOrder): Promise<void>;
  /**
   * Likewise, but a stop or start outlasts a restart of the node: see `StandingOrders.record`.
   *
   * @returns why the disk did not take the order, if so. It has taken effect all the same.
   */
  orderForGood(order: ProgramOrder, sharedAt?: number): Promise<string | void>;
  /** Sets the number of workers, or a range `"MIN..MAX"`. */
  scale(workers: number | string): void;
  /** Its status. */
  view(): ProgramView;
}

/** A node's programs, as operators control them. */
export interface OperatedPrograms {
  /** The status of all programs. */
  views(): Promise<ProgramView[]>;
  /** Their groups. */
  groups(): GroupView[];
  /** Finds a program by name, or throws. */
  find(name: string): OperatedProgram;
  /** A group's programs in dependency order; throws if there are none. */
  findGroup(name: string): OperatedProgram[];
}

/** The default number of lines for `logs`: one screen. */
const LINES = 20;

/** Serves a request. Throws `BAD_REQUEST` if it names no program here. */
export async function answerServing(
  programs: OperatedPrograms,
  logs: WorkerLogs,
  request: ServingRequest,
): Promise<ServingReply> {
  switch (request.op) {
    case "ps":
      return {
        ...listing("programs", await programs.views(), ({ program }) => program, request.after),
        groups: programs.groups(),
      };
    case "logs":
      return await readLogs(programs, logs, request);
    case "scale": {
      const program = programs.find(nameOf(request));
      const workers = Array.isArray(request.workers) ? request.workers.join("..") : request.workers;
      if (workerRange(workers) === undefined) {
        throw badRequest(`"workers" is ${JSON.stringify(workers)}: ${WORKERS_RULE}`);
      }
      program.scale(workers as string);
      return { program: program.view() };
    }
    default: {
      const { op, group, sharedAt } = request;
      if (group !== undefined) {
        const found = programs.findGroup(group);
        await orderInTurn(found, op, sharedAt);
        return { programs: found.map((program) => program.view()) };
      }
      const program = programs.find(nameOf(request));
      await orderInTurn([program], op, sharedAt);
      return { program: program.view() };
    }
  }
}

async function orderInTurn(
  found: readonly OperatedProgram[],
  order: ProgramOrder,
  sharedAt: number | undefined,
): Promise<void> {
  let failure: string | void = undefined;
  // Dependencies start first and stop last.
  for (const program of order === "stop" ? found.toReversed() : found) {
    // Each write holds all orders so far, so only the last one counts.
    failure = await program.orderForGood(order, sharedAt);
  }
  if (typeof failure !== "string" || order === "restart") return;
  const message = `The ${order} took effect, but only until this node restarts. ${failure}`;
  throw new ClusterError("STORE_FAILED", message);
}

async function readLogs(
  programs: OperatedPrograms,
  logs: WorkerLogs,
  { program: name, worker, after, lines = LINES, waitMs = 0 }: ServingRequest & { op: "logs" },
): Promise<LinesRead> {
  const program = name === undefined ? undefined : programs.find(name).view().program;
  const wanted = { program, worker, after, lines };
  const read = logs.read(wanted);
  if (read.lines.length > 0 || waitMs === 0) return read;
  await logs.news(read.next, waitMs);
  return logs.read({ ...wanted, after: read.next });
}

function nameOf({ program }: { readonly program?: string }): string {
  if (program !== undefined) return program;
  throw badRequest('It needs the name of a "program"');
}
