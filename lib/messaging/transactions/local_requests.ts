import { type Clock, type Json, type Millis, RenewedMap } from "../../base/core/mod.ts";
import { DeadlineSweep, timedOut } from "../../base/rpc/mod.ts";
import { failureOf } from "../../base/wire/mod.ts";

interface Running {
  readonly service: string;
  readonly timeoutMs: Millis;
  readonly deadline: Millis;
}

type Requests = RenewedMap<(error: Error) => void, Running>;

/**
 * A node's requests to its own coordinator, participants and resources. They time out and fail as
 * calls do, but nothing is validated or copied: neither side may change what it passes or gets.
 */
export class LocalRequests {
  readonly #clock: Clock;
  /** By the function that fails each. */
  readonly #running: Requests = new RenewedMap();
  readonly #sweep: DeadlineSweep<Requests>;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sweep = new DeadlineSweep(clock, (_, now) => this.#expire(now));
  }

  /** Waits for the reply of a handler of `service`. */
  replyOf(service: string, reply: Promise<unknown>, timeoutMs: Millis): Promise<Json> {
    const { promise, resolve, reject } = Promise.withResolvers<Json>();
    const deadline = this.#clock.now() + timeoutMs;
    this.#running.set(reject, { service, timeoutMs, deadline });
    this.#sweep.watch(this.#running, deadline);
    reply.then((value) => {
      this.#running.delete(reject);
      resolve((value ?? null) as Json);
    }, (error) => {
      this.#running.delete(reject);
      reject(failureOf(`Service "${service}"`, error));
    });
    return promise;
  }

  /** Fails the requests to a service now. */
  abandon(service: string, reason: () => Error): void {
    for (const [reject, running] of this.#running) {
      if (running.service === service) reject(reason());
    }
  }

  stop(): void {
    this.#sweep.stop();
  }

  #expire(now: Millis): Millis {
    let earliest = Infinity;
    for (const [reject, { service, timeoutMs, deadline }] of this.#running) {
      if (deadline > now) earliest = Math.min(earliest, deadline);
      else {
        this.#running.delete(reject);
        reject(timedOut(service, Math.ceil(timeoutMs), { name: undefined }));
      }
    }
    return earliest;
  }
}
