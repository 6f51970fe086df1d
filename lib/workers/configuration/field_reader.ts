import { isInteger, isJsonObject, type JsonObject, nearestOf } from "../../core/mod.ts";

/** Characters of a value that are shown in an error. */
const SHOWN_CHARACTERS = 60;

/** A field's name in error messages. The empty field stands for the whole object. */
export type PlaceOf = (field: string) => string;

/** Names the fields of a nested object, such as `programs.greet`. */
export function within(place: string): PlaceOf {
  return (field) => field === "" ? place : `${place}.${field}`;
}

/**
 * Reads and validates one configuration object. Errors give the field's path, its value and the
 * rule; an unknown field gets a suggestion.
 */
export class FieldReader {
  /** Names a field in error messages. */
  readonly placeOf: PlaceOf;
  readonly #fields: JsonObject;

  /** Throws a `TypeError` unless `value` is an object with only `known` fields. */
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

  /** A field as it was given. */
  value(field: string): unknown {
    return this.#fields[field];
  }

  /** The error for a field that breaks a rule. */
  wrong(field: string, rule: string): TypeError {
    const value = this.value(field);
    const what = value === undefined ? "missing" : shownValue(value);
    return new TypeError(`${this.placeOf(field)} is ${what}: ${rule}`);
  }

  /** An integer from `low` to `high`; `absent` is the default. */
  integer(field: string, low: number, high: number, unit: string, absent: number): number {
    const value = this.value(field);
    if (value === undefined) return absent;
    if (isInteger(value, low, high)) return value;
    throw this.wrong(field, `expected an integer from ${low} to ${high}, ${unit}`);
  }

  /** A non-empty string. */
  text(field: string, what: string): string | undefined {
    const value = this.value(field);
    if (value === undefined || (typeof value === "string" && value !== "")) return value;
    throw this.wrong(field, `it is ${what}`);
  }

  /** A boolean, false by default. */
  truth(field: string): boolean {
    const value = this.value(field) ?? false;
    if (typeof value === "boolean") return value;
    throw this.wrong(field, "expected true or false");
  }

  /** An array of non-empty strings. */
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
