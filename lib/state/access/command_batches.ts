import { type Clock, ClusterError, isInDoubt, type Millis, type NodeId } from "../../core/mod.ts";
import { type Command, jsonBytes, type Outcome } from "../store/mod.ts";
import type { AnswerTo, ApplyAllRequest, ApplyRequest } from "./engine.ts";
import { sendInDoubt } from "./doubt.ts";
import { BYTES_TOGETHER, COMMANDS_TOGETHER, SINGLY_MS } from "./limits.ts";

/** Sends a request to a node, once; it rejects when there is no answer. */
export type SendCommands = <Request extends ApplyRequest | ApplyAllRequest>(
  node: NodeId,
  request: Request,
  timeoutMs: Millis,
) => Promise<AnswerTo<Request>>;

/** Commands that go together, and who waits for what comes of each. */
interface Batch {
  readonly node: NodeId;
  readonly timeoutMs: Millis;
  readonly commands: Command[];
  readonly waiting: PromiseWithResolvers<Outcome>[];
  bytes: number;
}

/**
 * Sends the commands of one turn in one request, so that they share what a request costs on its way
 * to the leader, and in it.
 *
 * Nothing waits for others to come: a single command goes as it is. Where many write at once the
 * answers come together, and with them the next commands, so that the busier a program is, the more
 * of them share a request.
 */
export class CommandBatches {
  readonly #clock: Pick<Clock, "now">;
  readonly #send: SendCommands;
  #open: Batch | undefined;
  #singlyUntil: Millis = -Infinity;

  /** Sends nothing yet. */
  constructor(clock: Pick<Clock, "now">, send: SendCommands) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Sends a command that has a number, with the others of this turn that have as much time. */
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

  /** Sends what waits for the end of the turn: what is asked next is not to overtake it. */
  flush(): void {
    const batch = this.#open;
    this.#open = undefined;
    if (batch === undefined) return;
    const isTogether = batch.commands.length > 1 && this.#clock.now() >= this.#singlyUntil;
    if (isTogether) void this.#sendTogether(batch);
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
      // One of them may be why, or a member of an earlier version, which knows no such request. Of
      // the others some may be done: by their numbers they are not done again.
      this.#singlyUntil = this.#clock.now() + SINGLY_MS;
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

/** Whether a request fails however often it is sent, for what is in it. */
function isRefused(error: unknown): boolean {
  return error instanceof ClusterError && !error.retryable;
}
