import {
  type Clock,
  type JsonObject,
  type Millis,
  setNewest,
  type Timer,
} from "../../base/core/mod.ts";
import { WRONG_TOKEN_HOSTS, WRONG_TOKENS_MS } from "./rules/mod.ts";

/** One host's recent invalid tokens. */
interface Guesser {
  /** The start of the counting window. */
  readonly since: Millis;
  count: number;
}

/**
 * Counts and reports invalid tokens. It adds no delay: 160 bits cannot be guessed, handshakes are
 * already throttled, and a penalty would lock out the host's other clients.
 */
export class WrongTokens {
  readonly #clock: Clock;
  readonly #warn: (message: string) => void;
  /** By host, least recent first. At most `WRONG_TOKEN_HOSTS`. */
  readonly #guessers = new Map<string, Guesser>();
  /** Invalid tokens not yet reported. */
  #untold = 0;
  #lastHost = "";
  #timer: Timer | undefined;

  /** `warn` is called for the first invalid token at once, and then once a minute. */
  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /** Records an invalid token. */
  note(host: string): void {
    const now = this.#clock.now();
    const known = this.#guessers.get(host);
    const guesser = known !== undefined && now - known.since < WRONG_TOKENS_MS
      ? known
      : { since: now, count: 0 };
    guesser.count++;
    setNewest(this.#guessers, host, guesser, WRONG_TOKEN_HOSTS);
    this.#untold++;
    this.#lastHost = host;
    if (this.#timer === undefined) this.#tell();
  }

  /** The last minute's count and most frequent host; empty if there were none. */
  status(): JsonObject {
    const now = this.#clock.now();
    const all = [...this.#guessers].filter(([, { since }]) => now - since < WRONG_TOKENS_MS);
    const [most] = all.toSorted(([, a], [, b]) => b.count - a.count);
    if (most === undefined) return {};
    const count = all.reduce((sum, [, guesser]) => sum + guesser.count, 0);
    return { wrongTokens: count, wrongTokensFrom: most[0] };
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #tell(): void {
    this.#timer = undefined;
    if (this.#untold === 0) return;
    const tokens = this.#untold === 1 ? "A wrong token was" : `${this.#untold} wrong tokens were`;
    const from = `${this.#untold === 1 ? "" : ", the last"} from ${this.#lastHost}`;
    this.#warn(`${tokens} presented${from}: a client has an old one, or somebody is guessing`);
    this.#untold = 0;
    this.#timer = this.#clock.setTimer(WRONG_TOKENS_MS, () => this.#tell());
  }
}
