import { onAbort } from "../base/core/mod.ts";
import { SIGN_IN_SECRET_BYTES } from "./limits.ts";

/**
 * Admits browsers to a local console. Links end up in histories and scrollback, so a link carries
 * only a one-use code. The credential that the code buys means nothing to the cluster.
 */
export class SignIn {
  readonly #credential: string = newSecret();
  /** The unused codes, each with its callback. */
  readonly #codes = new Map<string, () => void>();

  /** Creates a code. `onUsed` is called when a browser redeems it; `signal` revokes it. */
  issue(onUsed: () => void, signal?: AbortSignal): string {
    const code = newSecret();
    this.#codes.set(code, onUsed);
    onAbort(signal, () => this.#codes.delete(code));
    return code;
  }

  /** Exchanges a code for the credential; `undefined` if it is wrong, used or revoked. */
  redeem(shown: string): string | undefined {
    for (const [code, onUsed] of this.#codes) {
      if (!isSame(shown, code)) continue;
      this.#codes.delete(code);
      onUsed();
      return this.#credential;
    }
    return undefined;
  }

  /** Whether this is the credential. */
  accepts(shown: string): boolean {
    return isSame(shown, this.#credential);
  }
}

function newSecret(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(SIGN_IN_SECRET_BYTES));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Compares in constant time. `node:crypto` would cost every node with `--http` megabytes. */
function isSame(shown: string, secret: string): boolean {
  let difference = shown.length ^ secret.length;
  for (let at = 0; at < secret.length; at++) {
    difference |= shown.charCodeAt(at) ^ secret.charCodeAt(at);
  }
  return difference === 0;
}
