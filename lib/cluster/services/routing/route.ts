import {
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  parsedJson,
  parsePointer,
  type Random,
  SERVICE_NAME_CHARACTERS,
  valueAt,
} from "../../../base/core/mod.ts";
import { hashOf } from "./balancer.ts";

/** Tests a call's value, and its position from 0 to 100 among all calls. */
type Condition = (value: Json | undefined, position: number) => boolean;

/** Sends the callers of a service to its variants, `NAME@VARIANT`. The first match wins. */
export class Route {
  readonly #service: string;
  readonly #by: string[] | undefined;
  readonly #rules: [Condition, string][];
  readonly #fallback: string | undefined;
  #percent = 0;

  /** Throws `BAD_REQUEST`, naming what is wrong with the definition. */
  constructor(service: string, definition: unknown) {
    this.#service = service;
    const { by, rules = [], else: fallback } = this.#fields("it", definition, "by rules else");
    this.#by = parsePointer(by);
    if (by !== undefined && this.#by === undefined) {
      throw this.#invalid('"by" must be a JSON pointer, like "/region"');
    }
    if (!Array.isArray(rules) || (rules.length === 0 && fallback === undefined)) {
      throw this.#invalid('it needs an array of "rules", or "else"');
    }
    this.#rules = rules.map((rule, at) => {
      const place = `rules[${at}]`;
      const { to, ...test } = this.#fields(place, rule, "equals range percent to");
      return [this.#condition(place, test), this.#variant(`${place}.to`, to)];
    });
    this.#fallback = fallback === undefined ? undefined : this.#variant('"else"', fallback);
  }

  /** Whether it chooses by a value in the body. */
  get readsBody(): boolean {
    return this.#by !== undefined;
  }

  /**
   * The service to call. A percentage is sticky by the routed value, or else by the call's key.
   *
   * @throws {ClusterError} `NO_ROUTE`.
   */
  choose(body: Json, key: string | undefined, random: Random): string {
    const value = this.#by && valueAt(parsedJson(body), this.#by);
    const position = this.#percent === 0 ? 0 : 100 * this.#fraction(value ?? key, random);
    const chosen = this.#rules.find(([holds]) => holds(value, position))?.[1] ?? this.#fallback;
    if (chosen !== undefined) return chosen;
    const shown = JSON.stringify(value)?.slice(0, 64) ?? "this call";
    const reason = `No rule of the route of "${this.#service}" matches ${shown}`;
    throw new ClusterError("NO_ROUTE", `${reason}, and it has no "else"`);
  }

  #fraction(value: Json | undefined, random: Random): number {
    if (value === undefined) return random.next();
    // With the name, so that the same users are not the canaries of every service.
    return hashOf(JSON.stringify([this.#service, value]), 0) / 2 ** 32;
  }

  #condition(place: string, test: JsonObject): Condition {
    const { equals, range, percent } = test;
    if (Object.keys(test).length !== 1) {
      throw this.#invalid(`${place} needs exactly one of "equals", "range" and "percent"`);
    }
    if (percent !== undefined) {
      const share = typeof percent === "number" ? percent : NaN;
      // Rounded, so that 33.3, 33.3 and 33.4 make exactly 100.
      const end = this.#percent = Math.round((this.#percent + share) * 1e6) / 1e6;
      if (share >= 0 && end <= 100) return (_, at) => at < end;
      throw this.#invalid(`${place}.percent must be a number from 0; their sum is at most 100`);
    }
    if (this.#by === undefined) throw this.#invalid(`${place} compares a value, so it needs "by"`);
    if (range !== undefined) return this.#range(place, range);
    const wanted: unknown[] = [equals].flat();
    if (wanted.every((each) => each !== Object(each))) return (value) => wanted.includes(value);
    throw this.#invalid(`${place}.equals must be a scalar or an array of scalars`);
  }

  #range(place: string, range: unknown): Condition {
    const [from, below] = Array.isArray(range) && range.length === 2 ? range : [];
    const type = typeof (from ?? below);
    const isOfType = (value: unknown): value is number | string => [type].includes(typeof value);
    const isOrdered = from === null || below === null || (isOfType(below) && from < below);
    if (!isOrdered || (type !== "number" && type !== "string")) {
      throw this.#invalid(
        `${place}.range must be two ascending numbers or strings; one may be null`,
      );
    }
    return (value) =>
      isOfType(value) && (from === null || value >= from) && (below === null || value < below);
  }

  #variant(place: string, variant: unknown): string {
    if (variant === "") return this.#service;
    if (typeof variant === "string" && /^[^@\s\p{Cc}]+$/u.test(variant)) {
      const name = `${this.#service}@${variant}`;
      if (name.length <= SERVICE_NAME_CHARACTERS) return name;
    }
    throw this.#invalid(`${place} must be a variant, like "v2", or "" for the plain service`);
  }

  #fields(place: string, value: unknown, names: string): JsonObject {
    if (!isJsonObject(value)) throw this.#invalid(`${place} must be an object`);
    const known = names.split(" ");
    const unknown = Object.keys(value).find((name) => !known.includes(name))?.slice(0, 64);
    if (unknown === undefined) return value;
    throw this.#invalid(
      `${place} has the unknown field "${unknown}"; expected ${known.join(", ")}`,
    );
  }

  #invalid(reason: string): ClusterError {
    return new ClusterError("BAD_REQUEST", `Invalid route for "${this.#service}": ${reason}`);
  }
}
