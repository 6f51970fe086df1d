import { setImmediate } from "node:timers";
import { ClusterError, type Json, type JsonObject } from "../../../lib/base/core/mod.ts";
import type {
  AskOptions,
  Command,
  OutcomeOf,
  StateEngine,
  WatchOutcome,
  WatchRequest,
} from "../../../lib/cluster/state/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A state that answers when, and what, the test says. */
export class ScriptedState implements StateEngine {
  readonly clock = new ManualClock();
  readonly asked: {
    type: string;
    body: JsonObject;
    at: number;
    options: AskOptions;
    answer: (result: Json | ClusterError) => void;
  }[] = [];

  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>> {
    return this.#ask({ op: "apply", command: command as unknown as Json }, options);
  }

  watch(question: WatchRequest, options?: AskOptions): Promise<WatchOutcome> {
    return this.#ask(question as unknown as JsonObject, options);
  }

  get(): never {
    throw new Error("nobody reads here");
  }

  list(): never {
    throw new Error("nobody reads here");
  }

  status(): JsonObject {
    return {};
  }

  #ask(body: JsonObject, options: AskOptions = {}): Promise<never> {
    const { type } = (body["command"] ?? { type: body["op"] }) as { type: string };
    return new Promise((resolve, reject) => {
      const answer = (result: Json | ClusterError) => {
        if (result instanceof ClusterError) reject(result);
        else {resolve(
            { ok: true, revision: 1, ...result as JsonObject, result } as never,
          );}
      };
      this.asked.push({ type, body, at: this.clock.now(), options, answer });
    });
  }

  /** Answers what was asked last, and lets the asker go on. */
  async answer(result: Json | ClusterError): Promise<void> {
    this.asked.at(-1)?.answer(result);
    await turn();
  }
}

/** Lets everything that was promised go on. */
export function turn(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
