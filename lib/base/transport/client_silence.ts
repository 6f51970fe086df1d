import type { Clock, Timer } from "../core/mod.ts";
import type { Connection } from "./connection.ts";
import { CLIENT_CHECK_MS, CLIENT_SILENT_CHECKS } from "./limits.ts";

/**
 * Detects a client whose machine has vanished, long before its connection times out, so that its
 * work can go to others. Its event loop may only be blocked, so it is not disconnected.
 */
export class ClientSilence {
  readonly #connection: Connection;
  readonly #listeners = new Set<(isSilent: boolean) => void>();
  #receivedBytes = 0;
  #silentChecks = 0;
  #timer: Timer | undefined;

  /** A slot of the connection. It sets no timer while nothing watches. */
  constructor(connection: Connection) {
    this.#connection = connection;
    connection.onClosed.push(() => this.#timer?.cancel());
  }

  /** Calls `listener` after every check, until the returned function is called. */
  watch(clock: Clock, listener: (isSilent: boolean) => void): () => void {
    const { link, isOver } = this.#connection;
    // A user who types lines by hand answers no pings.
    if (link.traffic === undefined || link.mode === "lines" || isOver) return () => {};
    this.#listeners.add(listener);
    this.#timer ??= clock.setTimer(CLIENT_CHECK_MS, () => this.#check(clock));
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #check(clock: Clock): void {
    this.#timer = clock.setTimer(CLIENT_CHECK_MS, () => this.#check(clock));
    const before = this.#receivedBytes;
    this.#receivedBytes = this.#connection.link.traffic?.receivedBytes ?? 0;
    this.#silentChecks = this.#receivedBytes > before ? 0 : this.#silentChecks + 1;
    if (this.#silentChecks === CLIENT_SILENT_CHECKS / 2) this.#connection.send({ type: "ping" });
    for (const listener of this.#listeners) listener(this.#silentChecks >= CLIENT_SILENT_CHECKS);
  }
}
