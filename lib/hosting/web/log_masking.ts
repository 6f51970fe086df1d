import { Masker } from "../../base/core/mod.ts";
import { LOG_FIELD_CHARACTERS } from "./limits.ts";

/** How often a field is decoded: a URL in a parameter, as in `?next=`, is encoded twice. */
const DECODINGS = 2;

/** Masks secrets in the proxy's log lines, however a client has percent-encoded them. */
export class LogMasker {
  readonly #masker: Masker;

  constructor(secrets: readonly string[]) {
    // Forms encode a space as `+`.
    this.#masker = new Masker(secrets.flatMap((each) => [each, each.replaceAll(" ", "+")]));
  }

  /** Masks the values of a line's `name=value` pairs. */
  mask(line: string): string {
    return line.replace(/=(\S+)/g, (_, value: string) => `=${this.#maskValue(value)}`);
  }

  #maskValue(value: string): string {
    // A value that the proxy has cut may end in a part of a secret. Masking only a part that does
    // match would let a reader of the log guess the secret character by character.
    const whole = value.length < LOG_FIELD_CHARACTERS
      ? value
      : `${value.slice(0, Math.max(value.lastIndexOf("?"), value.lastIndexOf("&")) + 1)}***`;
    let text = this.#masker.mask(whole);
    let shown = text;
    for (let count = 0; count < DECODINGS && text.includes("%"); count++) {
      const plain = decoded(text);
      text = this.#masker.mask(plain);
      if (text !== plain) shown = encodeURI(text);
    }
    return shown;
  }
}

/** Unlike `decodeURIComponent`, it accepts a stray `%` and invalid UTF-8. */
function decoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (run) => {
    const bytes = run.slice(1).split("%").map((hex) => parseInt(hex, 16));
    return new TextDecoder().decode(Uint8Array.from(bytes));
  });
}
