import { SESSION_RESULT_BYTES, SESSIONS_RESULT_BYTES } from "./limits.ts";
import { SESSION_RESULTS } from "../../../base/core/mod.ts";
import type { Outcome } from "./command_result.ts";

/** Outcomes beyond `SESSION_RESULTS` that trigger eviction, so that not every command does. */
const SLACK_RESULTS = 128;
/** Bytes of overhead counted for each stored outcome. */
const OUTCOME_BYTES = 128;

/** A command's outcome, stored for retries. */
export interface RememberedOutcome {
  /** The outcome. */
  readonly outcome: Outcome;
  /** Its size, counted against the limits. */
  readonly bytes: number;
}

/** A client that numbers its commands. */
export interface Session {
  /** Its id. */
  readonly id: number;
  /** Idle milliseconds until it expires. */
  readonly ttlMs: number;
  /** The client that owns it (see `Owned`); `undefined` for a member. */
  readonly owner: string | undefined;
  /** The log index of its latest command. An expiry with a lower one is ignored. */
  counter: number;
  /** Outcomes up to this sequence are discarded, and such commands are refused. */
  floor: number;
  /** Outcomes by sequence, in the order in which the commands were applied. */
  readonly results: Map<number, RememberedOutcome>;
  /** The size of `results`. */
  bytes: number;
}

/** The open sessions, with the outcomes of their latest commands. */
export class SessionTable {
  readonly #sessions = new Map<number, Session>();
  #bytes = 0;

  /** The number of sessions. */
  get size(): number {
    return this.#sessions.size;
  }

  /** The size of all results, counted against `STATE_BYTES`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** All sessions, in the order opened. */
  values(): Iterable<Session> {
    return this.#sessions.values();
  }

  /** Looks up a session. */
  get(id: number): Session | undefined {
    return this.#sessions.get(id);
  }

  /** Adds a session without results. */
  add(id: number, ttlMs: number, counter: number, floor = 0, owner?: string): Session {
    const session = { id, ttlMs, owner, counter, floor, results: new Map(), bytes: 0 };
    this.#sessions.set(id, session);
    return session;
  }

  /** Removes a session and its results. */
  remove(id: number): void {
    this.#bytes -= this.#sessions.get(id)?.bytes ?? 0;
    this.#sessions.delete(id);
  }

  /** Discards the outcomes below a sequence, which the client has received. */
  acknowledge(session: Session, below: number): void {
    session.floor = Math.max(session.floor, below - 1);
    for (const sequence of session.results.keys()) {
      // An out-of-order result may stay behind. It is below the floor, so it is never served.
      if (sequence > session.floor) break;
      this.#forget(session, sequence);
    }
  }

  /**
   * Stores an outcome, and drops the oldest ones when the session has too many. It may even drop
   * this one, if it alone is larger than the session's share.
   *
   * @param readBytes the size of the entries in the outcome.
   */
  remember(session: Session, sequence: number, outcome: Outcome, readBytes: number): void {
    this.load(session, sequence, { outcome, bytes: OUTCOME_BYTES + readBytes });
    const { results } = session;
    const limit = this.#bytes <= SESSIONS_RESULT_BYTES
      ? SESSION_RESULT_BYTES
      : Math.min(SESSION_RESULT_BYTES, SESSIONS_RESULT_BYTES / this.#sessions.size);
    if (session.bytes <= limit && results.size <= SESSION_RESULTS + SLACK_RESULTS) return;
    for (const oldest of [...results.keys()].sort((a, b) => a - b)) {
      if (session.bytes <= limit && results.size <= SESSION_RESULTS) return;
      this.#forget(session, oldest);
      session.floor = Math.max(session.floor, oldest);
    }
  }

  /** Stores a result without evicting any, as when loading a snapshot. */
  load(session: Session, sequence: number, remembered: RememberedOutcome): void {
    session.results.set(sequence, remembered);
    session.bytes += remembered.bytes;
    this.#bytes += remembered.bytes;
  }

  #forget(session: Session, sequence: number): void {
    const bytes = session.results.get(sequence)?.bytes ?? 0;
    session.results.delete(sequence);
    session.bytes -= bytes;
    this.#bytes -= bytes;
  }
}
