import { ClusterError, isInDoubt, type Millis, type NodeId } from "../../../base/core/mod.ts";
import { type Command, jsonBytes, type Outcome } from "../store/mod.ts";
import type { AnswerTo, ApplyAllRequest, ApplyRequest } from "./engine.ts";
import { sendInDoubt } from "./doubt.ts";
import { BYTES_TOGETHER, COMMANDS_TOGETHER } from "./limits.ts";

/** Sends a request to a node once. Rejects if there is no reply. */
export type SendCommands = <Request extends ApplyRequest | ApplyAllRequest>(
  node: NodeId,
  request: Request,
  timeoutMs: Millis,
) => Promise<AnswerTo<Request>>;

/** Commands that share a request, with a promise for each outcome. */
interface Batch {
  readonly node: NodeId;
  readonly timeoutMs: Millis;
  readonly commands: Command[];
  readonly waiting: PromiseWithResolvers<Outcome>[];
  bytes: number;
}

/**
 * Sends the commands issued before the next microtask in one request, to share its overhead.
 *
 * Batching adds no delay, and a single command is sent as it is. Under load, replies arrive
 * together and trigger the next commands together, so batches grow with the load.
 */
export class CommandBatches {
  readonly #send: SendCommands;
  #open: Batch | undefined;

  constructor(send: SendCommands) {
    this.#send = send;
  }

  /** Adds a numbered command to the open batch, if that has the same node and timeout. */
  apply(node: NodeId, command: Command, timeoutMs: Millis): Promise<Outcome> {
    const bytes = command.type === "put" ? jsonBytes(command.value) ?? 0 : 0;
    const open = this.#open;
    if (
      open?.timeoutMs !== timeoutMs || open.node !== node || open.bytes + bytes > BYTES_TOGETHER
    ) this.flush();
    const batch = this.#open ??= this.#begin(node, timeoutMs);
    batch.bytes += bytes;
    const waiting = Promise.withResolvers<Outcome>();
    batch.commands.push(command);
    batch.waiting.push(waiting);
    if (batch.commands.length === COMMANDS_TOGETHER) this.flush();
    return waiting.promise;
  }

  /** Sends the open batch now, so that the next request cannot overtake it. */
  flush(): void {
    const batch = this.#open;
    this.#open = undefined;
    if (batch === undefined) return;
    if (batch.commands.length > 1) void this.#sendTogether(batch);
    else this.#sendSingly(batch);
  }

  #begin(node: NodeId, timeoutMs: Millis): Batch {
    const batch = { node, timeoutMs, commands: [], waiting: [], bytes: 0 };
    queueMicrotask(() => {
      if (this.#open === batch) this.flush();
    });
    return batch;
  }

  async #sendTogether(batch: Batch): Promise<void> {
    const { node, commands, timeoutMs, waiting } = batch;
    try {
      const { outcomes } = await this.#send(node, { op: "apply-all", commands }, timeoutMs);
      for (const [at, outcome] of outcomes.entries()) waiting[at]?.resolve(outcome);
    } catch (error) {
      if (!isRefused(error)) return waiting.forEach(({ reject }) => reject(error));
      // One invalid command must not fail the others. Resending is safe: sequence numbers
      // deduplicate the commands that were already applied.
      for (const [at, command] of commands.entries()) {
        const sent = sendInDoubt((doubt) => {
          doubt.isUnknown = isInDoubt(error);
          return this.#send(node, { op: "apply", command }, timeoutMs);
        });
        waiting[at]?.resolve(sent);
      }
    }
  }

  #sendSingly({ node, commands, timeoutMs, waiting }: Batch): void {
    for (const [at, command] of commands.entries()) {
      waiting[at]?.resolve(this.#send(node, { op: "apply", command }, timeoutMs));
    }
  }
}

/** Whether retrying the same request cannot succeed. */
function isRefused(error: unknown): boolean {
  return error instanceof ClusterError && !error.retryable;
}
