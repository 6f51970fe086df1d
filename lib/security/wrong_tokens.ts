import type { Clock, JsonObject, Millis, Timer } from "../core/mod.ts";
import { WRONG_TOKEN_HOSTS, WRONG_TOKENS_MS } from "./rules/mod.ts";

/** What one host showed lately. */
interface Guesser {
  /** When the first of its wrong tokens came that are counted. */
  readonly since: Millis;
  count: number;
}

/**
 * Counts wrong tokens, and tells people of them.
 *
 * It keeps nobody waiting: a secret of 160 bits is not guessed, and each try takes a handshake, of
 * which strangers have so many in a second. To make a host wait for its wrong tokens would keep all
 * its other programs from the cluster.
 */
export class WrongTokens {
  readonly #clock: Clock;
  readonly #warn: (message: string) => void;
  /** By host, who showed the last wrong token last. At most `WRONG_TOKEN_HOSTS`. */
  readonly #guessers = new Map<string, Guesser>();
  /** Those that nobody has been told of yet. */
  #untold = 0;
  /** Where the last of them came from. */
  #lastHost = "";
  #timer: Timer | undefined;

  /** @param warn told of the first wrong token at once, and of those that follow once a minute. */
  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /** A token that came from there was wrong. */
  note(host: string): void {
    const now = this.#clock.now();
    const known = this.#guessers.get(host);
    const guesser = known !== undefined && now - known.since < WRONG_TOKENS_MS
      ? known
      : { since: now, count: 0 };
    guesser.count++;
    this.#guessers.delete(host);
    this.#guessers.set(host, guesser);
    const [oldest] = this.#guessers.keys();
    if (this.#guessers.size > WRONG_TOKEN_HOSTS) this.#guessers.delete(oldest as string);
    this.#untold++;
    this.#lastHost = host;
    if (this.#timer === undefined) this.#tell();
  }

  /** How many came within a minute, and from where most; nothing when there were none. */
  status(): JsonObject {
    const now = this.#clock.now();
    const all = [...this.#guessers].filter(([, { since }]) => now - since < WRONG_TOKENS_MS);
    const [most] = all.toSorted(([, a], [, b]) => b.count - a.count);
    if (most === undefined) return {};
    const count = all.reduce((sum, [, guesser]) => sum + guesser.count, 0);
    return { wrongTokens: count, wrongTokensFrom: most[0] };
  }

  /** Stops telling. */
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
