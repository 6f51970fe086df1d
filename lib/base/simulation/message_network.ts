import { DIAL_MS } from "../core/mod.ts";
import type { SimProcess } from "./sim_process.ts";
import type { SimWorld } from "./sim_world.ts";
import { Stream } from "./stream.ts";

/** Carries single messages, with delay, duplication and loss, but without connection setup. */
export class MessageNetwork {
  readonly #world: SimWorld;
  /**
   * Streams by sender and receiver, dropped when a process ends. `undefined` means connected but
   * idle, which saves memory for nearly all pairs in a large cluster.
   */
  readonly #streams = new Map<SimProcess, Map<SimProcess, Stream<() => void> | undefined>>();

  /** Follows the world's conditions and cuts. */
  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** Carries one message. */
  carry(from: SimProcess, to: SimProcess, arrive: () => void): void {
    if (this.#world.conditions.transport === "links") return this.#streamTo(from, to).send(arrive);
    for (let copies = this.#isDuplicated() ? 2 : 1; copies > 0; copies--) {
      this.#world.signal(from.number, to.number, arrive);
    }
  }

  /** Whether two processes are connected, in either direction. */
  hasLink(a: SimProcess, b: SimProcess): boolean {
    return this.#streams.get(a)?.has(b) === true || this.#streams.get(b)?.has(a) === true;
  }

  /** Drops the connection between two processes. Messages in flight still arrive. */
  dropLink(a: SimProcess, b: SimProcess): void {
    this.#streams.get(a)?.delete(b);
    this.#streams.get(b)?.delete(a);
  }

  #streamTo(from: SimProcess, to: SimProcess): Stream<() => void> {
    const streams = this.#streamsOf(from);
    let stream = streams.get(to);
    const isMade = stream === undefined && streams.has(to);
    // A connection attempt times out and drops its queue. An established connection does not.
    const since = stream?.diallingSince;
    if (since !== undefined && this.#world.now - since > DIAL_MS) {
      stream?.close();
      stream = undefined;
    }
    if (stream !== undefined) return stream;
    const transit = () => this.#world.transit(from.number, to.number);
    const made = new Stream<() => void>(this.#world, transit, (arrive) => {
      if (made.isQuiet && streams.get(to) === made) streams.set(to, undefined);
      arrive();
    }, isMade);
    streams.set(to, made);
    return made;
  }

  #streamsOf(from: SimProcess): Map<SimProcess, Stream<() => void> | undefined> {
    let streams = this.#streams.get(from);
    if (streams === undefined) this.#streams.set(from, streams = new Map());
    return streams;
  }

  #isDuplicated(): boolean {
    const { random, conditions: { duplication } } = this.#world;
    return duplication > 0 && random.next() < duplication;
  }
}
