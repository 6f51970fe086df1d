/**
 * Stands in for the scanners and old clients that reach every public port.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import { FAILING_HANDSHAKES, sendHandshake } from "../../support/failing_handshakes.ts";

const HANDSHAKES = Object.values(FAILING_HANDSHAKES);
/** The pause between the handshakes to one port. */
const PAUSE_MS = 200;

/** Sends failing handshakes to these ports of every host, whenever they are open. */
export class Scanner implements Disposable {
  readonly #targets: { host: string; port: number; sent: number }[];
  #isStopped = false;

  constructor(hosts: readonly string[], ports: readonly number[]) {
    this.#targets = hosts.flatMap((host) => ports.map((port) => ({ host, port, sent: 0 })));
    this.#targets.forEach(async (target) => {
      for (; !this.#isStopped; await delay(PAUSE_MS)) {
        const bytes = HANDSHAKES[target.sent % HANDSHAKES.length] as string;
        if (await sendHandshake(target, [bytes]) !== undefined) target.sent++;
      }
    });
  }

  /** The number of handshakes so far. Throws unless every port has had every kind. */
  count(): number {
    for (const { host, port, sent } of this.#targets) {
      assert(sent >= HANDSHAKES.length, `Only ${sent} handshakes reached ${host}:${port}`);
    }
    return this.#targets.reduce((sum, { sent }) => sum + sent, 0);
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }
}
