import { adviceFor, isJsonObject, nearestOf, withoutSecrets } from "../../../base/core/mod.ts";
import {
  conforms,
  type Field,
  type FieldTable,
  type ProgramKind,
  type ValueSchema,
} from "./field.ts";

/** Characters of a value that are shown in an error. */
const SHOWN_CHARACTERS = 60;

/** Maps Docker Compose's fields to ours, for hints that similar spelling would not find. */
const COMPOSE_FIELDS: ReadonlyMap<string, string> = new Map([
  ["services", "programs"],
  ["environment", "env"],
  ["ports", "http"],
  ["depends_on", "after"],
  ["working_dir", "cwd"],
]);

/** Names a field, such as `http.port`, in error messages. The empty path is the whole object. */
export type PlaceOf = (path: string) => string;

/** Names the fields at the top of a file. */
export function inFile(path: string): string {
  return path || "The file";
}

/** Names the fields of a nested object, such as `programs.greet`. */
export function within(parent: string, placeOf: PlaceOf = inFile): PlaceOf {
  return (path) => placeOf(path === "" ? parent : `${parent}.${path}`);
}

/**
 * Validates an object, and all that is nested in it, against a table of fields.
 *
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function checkFields<Values>(
  table: FieldTable<Values>,
  given: unknown,
  placeOf: PlaceOf,
  isApplication: boolean,
): asserts given is Values {
  if (!isJsonObject(given)) throw wrongValue(placeOf(""), given, "expected an object");
  const fields = Object.entries<Field>(table);
  const known = fields.filter(([, field]) => isApplication || !field.isApplicationOnly)
    .map(([name]) => name);
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const nearest = known.find((name) => name === COMPOSE_FIELDS.get(unknown)) ??
      nearestOf(unknown, known);
    const reason = Object.hasOwn(table, unknown)
      ? "is only for an application that muster deploy runs"
      : "is not a known field: " +
        (nearest === undefined ? `there are ${known.join(", ")}` : `did you mean "${nearest}"?`);
    throw new TypeError(`${placeOf(unknown)} ${reason}`);
  }
  for (const [name, field] of fields) {
    const value: unknown = given[name];
    const isReplaced = field.alternative !== undefined && given[field.alternative] !== undefined;
    if (value === undefined && (!field.isRequired || isReplaced)) continue;
    checkValue(field, value, placeOf(name));
    if (field.fields === undefined || typeof value !== "object" || value === null) continue;
    if (field.each === undefined) {
      // A field may take an array instead of its object.
      if (Array.isArray(value)) continue;
      checkFields(field.fields, value, within(name, placeOf), isApplication);
      continue;
    }
    for (const [key, each] of Object.entries(value)) {
      if (field.each === "item" && !isJsonObject(each)) continue;
      checkName(field, key);
      const path: string = field.each === "item" ? `${name}[${key}]` : `${name}.${key}`;
      checkFields(field.fields, each, within(path, placeOf), isApplication);
    }
  }
}

function checkValue(field: Field, value: unknown, place: string): void {
  const { schema, expected, hiddenValueAdvice: advice } = field;
  if (conforms(value, schema)) {
    const fault = field.fault?.(value as object);
    if (fault === undefined) return;
    throw wrongValue(place, value, fault + mistakeHint(field, value));
  }
  if (value === null && !field.isRequired) {
    throw wrongValue(place, value, `expected ${expected}; for the default, leave it out`);
  }
  const part = partAtFault(value, schema);
  const hint = part === undefined ? "" : `; check ${shown(part)}`;
  if (advice === undefined) {
    throw wrongValue(place, value, `expected ${expected}${hint}${mistakeHint(field, value)}`);
  }
  const isName = isJsonObject(value) && !String(part).includes("=");
  throw new TypeError(`${place} must be ${expected}: ${advice}${isName ? hint : ""}`);
}

function mistakeHint({ mistakes = [] }: Field, value: unknown): string {
  const strings = [value].flat().filter((each) => typeof each === "string");
  const advice = strings.map((each) => adviceFor(each, mistakes)).find(Boolean);
  return advice === undefined ? "" : `; ${advice}`;
}

/** The first invalid item or key, which an error may not show once the value is cut short. */
function partAtFault(value: unknown, schema: ValueSchema): unknown {
  const { items, additionalProperties } = schema;
  if (Array.isArray(value)) return items && value.find((item) => !conforms(item, items));
  if (!isJsonObject(value) || additionalProperties === undefined) return undefined;
  return Object.keys(value).find((key) => !conforms({ [key]: value[key] }, schema));
}

/** Throws a `TypeError` unless a field's object may have that key. */
export function checkName({ names }: Field, name: string): void {
  if (names === undefined || conforms(name, names.schema)) return;
  throw new TypeError(`${shown(name)} is not a valid ${names.noun}: expected ${names.expected}`);
}

/** An object that has passed {@linkcode checkFields}, for the rules that span several fields. */
export class FieldReader<Values> {
  /** The fields as they were written. */
  readonly given: Values;
  /** Names a field in error messages. */
  readonly placeOf: PlaceOf;
  readonly #table: FieldTable<Values>;

  /** Checks nothing. */
  constructor(table: FieldTable<Values>, given: Values, placeOf: PlaceOf) {
    this.#table = table;
    this.given = given;
    this.placeOf = placeOf;
  }

  /** The value of a field that has a default. */
  value<Name extends keyof Values>(name: Name, kind?: ProgramKind): NonNullable<Values[Name]> {
    const field = this.#table[name];
    const value = this.given[name] ?? (kind && field.defaultFor?.[kind]) ?? field.default;
    return value as NonNullable<Values[Name]>;
  }

  /** The error for a field that breaks a rule. */
  wrong(name: keyof Values & string, rule: string): TypeError {
    return wrongValue(this.placeOf(name), this.given[name], rule);
  }
}

function wrongValue(place: string, value: unknown, rule: string): TypeError {
  return new TypeError(`${place} is ${value === undefined ? "missing" : shown(value)}: ${rule}`);
}

function shown(value: unknown): string {
  // Secrets are masked before truncating, since a password in half a URL would not be recognized.
  const text = withoutSecrets(JSON.stringify(value) ?? String(value));
  return text.length <= SHOWN_CHARACTERS ? text : `${text.slice(0, SHOWN_CHARACTERS)}…`;
}
