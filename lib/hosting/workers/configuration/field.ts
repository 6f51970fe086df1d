/** The form of an entry in the table of fields, and the types that several entries share. */
import { isJsonObject, type Json, type Mistake } from "../../../base/core/mod.ts";

/** The JSON Schema keywords that {@linkcode conforms} enforces. */
export interface ValueSchema {
  /** The JSON types, such as `"string"` and `"integer"`. */
  readonly type?: string | readonly string[];
  /** The only values allowed. */
  readonly enum?: readonly Json[];
  /** The smallest number. */
  readonly minimum?: number;
  /** The largest number. */
  readonly maximum?: number;
  /** The fewest characters of a string. */
  readonly minLength?: number;
  /** The most characters of a string. */
  readonly maxLength?: number;
  /** A regular expression that a string must match. */
  readonly pattern?: string;
  /** The schema of an array's items. */
  readonly items?: ValueSchema;
  /** The fewest items of an array. */
  readonly minItems?: number;
  /** The most items of an array. */
  readonly maxItems?: number;
  /** The schema of an object's keys. */
  readonly propertyNames?: ValueSchema;
  /** The schema of an object's values. */
  readonly additionalProperties?: ValueSchema;
  /** The fewest keys of an object. */
  readonly minProperties?: number;
  /** The most keys of an object. */
  readonly maxProperties?: number;
}

/** A type with its bounds. */
export interface ValueType {
  /** What the reader and editors enforce. */
  readonly schema: ValueSchema;
  /** The same in words. It completes "expected …" in an error. */
  readonly expected: string;
}

/** The kinds of program that have defaults of their own. */
export type ProgramKind = "daemon" | "web";

/** One field of `services.json`. */
export interface Field<Value = unknown> extends ValueType {
  /** One sentence for the reference page and editors, in Markdown. */
  readonly description: string;
  /** Whether it must be given. */
  readonly isRequired?: true;
  /** A field that may be given in its place, although it is required. */
  readonly alternative?: string;
  /** Its value when it is absent. */
  readonly default?: Value;
  /** Replaces `default` for some kinds of program. */
  readonly defaultFor?: { readonly [Kind in ProgramKind]?: Value };
  /** What its absence means, if no value says so. */
  readonly whenAbsent?: string;
  /** Whether `--services` and `serve()` refuse it, and so everything in it. */
  readonly isApplicationOnly?: true;
  /** Set if no process sees it, so that a deploy applies it, and all in it, without a restart. */
  readonly isInPlace?: true;
  /** The flag of `muster serve` that sets it. */
  readonly flag?: string;
  /** Set if errors must not show its value. They give this advice instead. */
  readonly hiddenValueAdvice?: string;
  /** Explains why a string, or one in an array, is invalid. It refuses nothing by itself. */
  readonly mistakes?: readonly Mistake[];
  /** The fields of the object that it holds, or with `each`, of every such object. */
  readonly fields?: FieldTable;
  /** Set if it holds several objects: as an array's items, or as an object's values. */
  readonly each?: "item" | "value";
  /** The type of an object's keys, and what they name. */
  readonly names?: ValueType & { readonly noun: string };
  /** Says why a value of the right type is invalid, for a rule that JSON Schema cannot express. */
  fault?(value: NonNullable<Value>): string | undefined;
}

/** The fields of an object, by name. It does not compile unless it covers `Values`. */
export type FieldTable<Values = Record<string, unknown>> = {
  readonly [Name in keyof Required<Values>]: Field<Values[Name]>;
};

/** A field with its place in the file. */
export interface ListedField {
  /** Such as `programs.*.http.port`. `*` stands for any name, and `[]` for any item. */
  readonly path: string;
  /** Its entry in the table. */
  readonly field: Field;
  /** Whether it, or a field that contains it, is only for deployed applications. */
  readonly isApplicationOnly: boolean;
}

/** Every field of a table, each followed by those in it. */
export function listFields(table: FieldTable): ListedField[] {
  return Object.entries(table).flatMap(([name, field]) => {
    const isApplicationOnly = field.isApplicationOnly === true;
    const prefix = name + (field.each === undefined ? "" : field.each === "item" ? "[]" : ".*");
    const nested = listFields(field.fields ?? {}).map((inner) => ({
      ...inner,
      path: `${prefix}.${inner.path}`,
      isApplicationOnly: isApplicationOnly || inner.isApplicationOnly,
    }));
    return [{ path: name, field, isApplicationOnly }, ...nested];
  });
}

/** A value without the fields, at any depth, that its table marks with `isInPlace`. */
export function withoutInPlaceFields(table: FieldTable, value: unknown): Json {
  if (!isJsonObject(value)) return value as Json;
  const kept = Object.entries(value).flatMap(([name, given]) => {
    const { isInPlace, fields, each } = table[name] ?? {};
    if (isInPlace || given === undefined) return [];
    if (fields === undefined || !isJsonObject(given)) return [[name, given]];
    if (each !== "value") return [[name, withoutInPlaceFields(fields, given)]];
    const inner = Object.entries(given).map((
      [key, one],
    ) => [key, withoutInPlaceFields(fields, one)]);
    return [[name, Object.fromEntries(inner)]];
  });
  return Object.fromEntries(kept);
}

/** Whether a value is valid under a schema. */
export function conforms(value: unknown, schema: ValueSchema): boolean {
  const isWithin = (size: number, low = -Infinity, high = Infinity) => size >= low && size <= high;
  const { type, items, propertyNames = {}, additionalProperties, pattern = "" } = schema;
  if (type !== undefined && ![type].flat().some((each) => hasType(value, each))) return false;
  if (schema.enum?.includes(value as Json) === false) return false;
  if (typeof value === "number") return isWithin(value, schema.minimum, schema.maximum);
  if (typeof value === "string") {
    return isWithin(value.length, schema.minLength, schema.maxLength) &&
      new RegExp(pattern, "u").test(value);
  }
  if (Array.isArray(value)) {
    return isWithin(value.length, schema.minItems, schema.maxItems) &&
      (items === undefined || value.every((item) => conforms(item, items)));
  }
  const entries = isJsonObject(value) ? Object.entries(value) : undefined;
  return entries === undefined ||
    isWithin(entries.length, schema.minProperties, schema.maxProperties) &&
      entries.every(([key, each]) =>
        conforms(key, propertyNames) &&
        (additionalProperties === undefined || conforms(each, additionalProperties))
      );
}

function hasType(value: unknown, type: string): boolean {
  if (type === "integer") return Number.isInteger(value);
  return type === (value === null ? "null" : Array.isArray(value) ? "array" : typeof value);
}

/** `true` or `false`. */
export const BOOLEAN: ValueType = { schema: { type: "boolean" }, expected: "true or false" };

/** An integer in an inclusive range. */
export function integer(minimum: number, maximum: number = Number.MAX_SAFE_INTEGER): ValueType {
  const upTo = maximum === Number.MAX_SAFE_INTEGER ? "" : ` to ${maximum}`;
  return {
    schema: { type: "integer", minimum, maximum },
    expected: `an integer from ${minimum}${upTo}`,
  };
}

/** A duration in an inclusive range. */
export function milliseconds(minimum: number, maximum?: number): ValueType {
  const { schema, expected } = integer(minimum, maximum);
  return { schema, expected: `${expected}, in milliseconds` };
}

/** A non-empty string. */
export function string(expected: string, more: ValueSchema = {}): ValueType {
  return { schema: { type: "string", minLength: 1, ...more }, expected };
}

/** An array of non-empty strings. */
export function strings(what: string, more: ValueSchema = {}): ValueType {
  const items = string(what).schema;
  return { schema: { type: "array", items, ...more }, expected: `an array of ${what}` };
}

/** An object, which errors describe by an example. */
export function object(example: string): ValueType {
  return { schema: { type: "object" }, expected: `an object like ${example}` };
}

/** One of these strings. */
export function oneOf(...choices: string[]): ValueType {
  const expected = choices.map((each) => `"${each}"`).join(", ").replace(/, (?=[^,]+$)/, " or ");
  return { schema: { type: "string", enum: choices }, expected };
}
