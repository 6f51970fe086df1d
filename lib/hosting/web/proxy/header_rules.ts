import { variesByCoding } from "./accept_encoding.ts";

/** Rules never change these in the proxy's or a login service's answers, which depend on them. */
const ESSENTIAL = /^(?:content-type|location|retry-after|set-cookie|www-authenticate)$/i;
/** Nor these, or a cache might store the proxy's error page. */
const CACHING = /(?:cache|surrogate)-control$|expires$/i;

/** The `headers` of a route, which replace or remove those of its responses. */
export class HeaderRules {
  /** In lower case. */
  readonly #names: ReadonlySet<string>;
  /** Alternating names and values. */
  readonly #added: readonly string[];

  constructor(rules: readonly (readonly [name: string, value: string | null])[]) {
    this.#names = new Set(rules.map(([name]) => name.toLowerCase()));
    this.#added = rules.flatMap(([name, value]) => value === null ? [] : [name, value]);
  }

  /** A response's headers, as alternating names and values, with the rules applied. */
  apply(headers: readonly string[]): string[] {
    const result: string[] = [];
    for (let at = 0; at < headers.length; at += 2) {
      const name = headers[at] as string;
      const value = headers[at + 1] as string;
      const key = name.toLowerCase();
      if (!this.#names.has(key)) result.push(name, value);
      // Without this, a cache would give a compressed body to clients that cannot decode it.
      else if (key === "vary" && variesByCoding(value)) result.push(name, "Accept-Encoding");
    }
    result.push(...this.#added);
    return result;
  }
}

/** The rules for a program's responses, and those for the answers in the proxy's own name. */
export interface SiteHeaders {
  readonly program: HeaderRules;
  readonly own: HeaderRules;
}

/** Builds the rules from a program's `http.headers`, where `null` removes a header. */
export function siteHeaders(headers: Readonly<Record<string, string | null>>): SiteHeaders {
  const rules = Object.entries(headers);
  return {
    program: new HeaderRules(rules),
    own: new HeaderRules(rules.filter(([name]) => !ESSENTIAL.test(name) && !CACHING.test(name))),
  };
}
