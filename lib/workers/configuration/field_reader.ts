import { isInteger, isJsonObject, type JsonObject, nearestOf } from "../../core/mod.ts";

/** Characters of a value that are shown in an error. */
const SHOWN_CHARACTERS = 60;

/** What a person calls a field; of an empty one: all of them together. */
export type PlaceOf = (field: string) => string;

/** Fields of an object that stands in another, as `programs.greet`. */
export function within(place: string): PlaceOf {
  return (field) => field === "" ? place : `${place}.${field}`;
}

/**
 * Reads the fields of one object that a person wrote. What is wrong is told with its place, its
 * value and the rule; a field that nobody knows with the nearest that there is.
 */
export class FieldReader {
  /** How a person finds a field, as `programs.greet.workers`. */
  readonly placeOf: PlaceOf;
  readonly #fields: JsonObject;

  /**
   * Makes sure that the value is an object of known fields.
   *
   * @throws {TypeError} when it is not one.
   */
  constructor(placeOf: PlaceOf, value: unknown, known: readonly string[]) {
    this.placeOf = placeOf;
    if (!isJsonObject(value)) {
      throw new TypeError(`${placeOf("")} is ${shownValue(value)}: not an object`);
    }
    this.#fields = value;
    const unknown = Object.keys(value).find((field) => !known.includes(field));
    if (unknown === undefined) return;
    const nearest = nearestOf(unknown, known);
    throw new TypeError(
      `${this.placeOf(unknown)} is not a known field: ` +
        (nearest === undefined ? `there are ${known.join(", ")}` : `did you mean "${nearest}"?`),
    );
  }

  /** What stands there; `undefined` when nothing does. */
  value(field: string): unknown {
    return this.#fields[field];
  }

  /** Says that a field's value breaks a rule. */
  wrong(field: string, rule: string): TypeError {
    const value = this.value(field);
    const what = value === undefined ? "missing" : shownValue(value);
    return new TypeError(`${this.placeOf(field)} is ${what}: ${rule}`);
  }

  /** A whole number from `low` to `high`. */
  integer(field: string, low: number, high: number, unit: string, absent: number): number {
    const value = this.value(field);
    if (value === undefined) return absent;
    if (isInteger(value, low, high)) return value;
    throw this.wrong(field, `expected an integer from ${low} to ${high}, ${unit}`);
  }

  /** A text that is not empty. */
  text(field: string, what: string): string | undefined {
    const value = this.value(field);
    if (value === undefined || (typeof value === "string" && value !== "")) return value;
    throw this.wrong(field, `it is ${what}`);
  }

  /** True or false. */
  truth(field: string): boolean {
    const value = this.value(field) ?? false;
    if (typeof value === "boolean") return value;
    throw this.wrong(field, "expected true or false");
  }

  /** A list of texts that are not empty. */
  texts(field: string, what: string): string[] | undefined {
    const value = this.value(field);
    if (value === undefined) return undefined;
    const isList = Array.isArray(value) &&
      value.every((each) => typeof each === "string" && each !== "");
    if (isList) return value as string[];
    throw this.wrong(field, `expected an array of ${what}`);
  }
}

function shownValue(value: unknown): string {
  const text = JSON.stringify(value) ?? String(value);
  return text.length <= SHOWN_CHARACTERS ? text : `${text.slice(0, SHOWN_CHARACTERS)}…`;
}
