import { badRequest, messageOf } from "../errors.ts";
import { isInteger, isJsonObject, isNonEmptyString, type JsonObject } from "../json/json.ts";
import { nearestOf } from "../text/text.ts";

/** Throws `BAD_REQUEST`, naming the field, unless the value is a valid `Value`. */
export interface Shape<Value = unknown> {
  /** Validates the value of a field. */
  (value: unknown, field: string): void;
  /** The JSON Schema (2020-12). It may accept more than the validator does. */
  readonly schema?: JsonObject;
  /** Never set: it only carries the type. */
  readonly type?: [Value];
}

/** The shapes of an object's fields. */
export type Fields<Value> = { [Name in keyof Value]: Shape<Value[Name]> };

/** The type that a shape accepts. */
export type TypeOf<Of> = Of extends Shape<infer Value> ? Value : never;

/** Makes a shape from a new function that throws for invalid values. */
export function shape<Value>(schema: JsonObject, check: Shape): Shape<Value> {
  return Object.assign(check, { schema }) as Shape<Value>;
}

/** Makes a shape from a predicate. `description` completes the sentence "It must be …". */
export function expect<Value = string>(
  description: string,
  isValid: (value: unknown) => boolean,
  schema: JsonObject = { type: "string" },
): Shape<Value> {
  return shape({ description, ...schema }, (value, field) => {
    if (!isValid(value)) throw badRequest(`"${field}" must be ${description}`);
  });
}

/** Why a value does not have a shape; `undefined` if it has. */
export function faultOf(check: Shape, value: unknown, field: string): string | undefined {
  try {
    check(value, field);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** Any string. */
export const string: Shape<string> = expect("a string", (value) => typeof value === "string");

/** A string of 1 to `maxLength` UTF-16 units. */
export function nonEmptyString(maxLength: number): Shape<string> {
  const isValid = (value: unknown) => isNonEmptyString(value, maxLength);
  const schema = { type: "string", minLength: 1, maxLength };
  return expect(`a string of 1 to ${maxLength} characters`, isValid, schema);
}

/** Any finite number. */
export const number: Shape<number> = /* @__PURE__ */ expect("a number", Number.isFinite, {
  type: "number",
});

/** Any value: one that is ignored, that another shape checks later, or that a voter vouches for. */
export function unchecked<Value>(): Shape<Value> {
  return shape({}, () => {});
}

/** A string that matches a regular expression without flags. */
export function matching(description: string, pattern: RegExp): Shape<string> {
  const isValid = (value: unknown) => typeof value === "string" && pattern.test(value);
  return expect(description, isValid, { type: "string", pattern: pattern.source });
}

/** `true` or `false`. */
export const boolean: Shape<boolean> = expect(
  "true or false",
  (value) => typeof value === "boolean",
  { type: "boolean" },
);

/** An integer in an inclusive range. */
export function integer(minimum: number, maximum: number = Number.MAX_SAFE_INTEGER): Shape<number> {
  const isValid = (value: unknown) => isInteger(value, minimum, maximum);
  const schema = { type: "integer", minimum, maximum };
  return expect(`an integer from ${minimum} to ${maximum}`, isValid, schema);
}

/** One of these strings. */
export function oneOf<Choice extends string>(...choices: Choice[]): Shape<Choice> {
  const isValid = (value: unknown) => choices.includes(value as Choice);
  return expect(`one of ${choices.join(", ")}`, isValid, { type: "string", enum: choices });
}

/** That shape, or `null`. */
export function nullable<Value>(check: Shape<Value>): Shape<Value | null> {
  const schema = { anyOf: [check.schema ?? {}, { type: "null" }] };
  return shape(schema, (value, field) => value === null ? undefined : check(value, field));
}

/** An array of at most `maxItems` items. */
export function array<Item>(check: Shape<Item>, maxItems: number): Shape<Item[]> {
  return shape({ type: "array", items: check.schema ?? {}, maxItems }, (value, field) => {
    if (!Array.isArray(value) || value.length > maxItems) {
      throw badRequest(`"${field}" must be an array of at most ${maxItems} items`);
    }
    for (const item of value) check(item, field);
  });
}

/** An object without unknown fields. A field that is `undefined` counts as absent. */
export function object<Required, Optional = Record<never, never>>(
  required: Fields<Required>,
  optional?: Fields<Optional>,
): Shape<NoInfer<Required & Partial<Optional>>> {
  const checks = new Map<string, Shape>(Object.entries({ ...required, ...optional }));
  const names = Object.keys(required);
  const properties: Record<string, JsonObject> = {};
  for (const [name, { schema = {} }] of checks) properties[name] = schema;
  const schema = { type: "object", properties, required: names, additionalProperties: false };
  return shape(schema, (value, field) => {
    if (!isJsonObject(value)) throw badRequest(`Expected an object in "${field}"`);
    for (const name in value) {
      const check = checks.get(name);
      if (check === undefined) {
        const shown = name.slice(0, 64);
        throw badRequest(
          `Unknown field "${shown}" in "${field}"${suggestion(shown, checks.keys())}`,
        );
      }
      if (value[name] !== undefined) check(value[name], name);
    }
    for (const name of names) {
      if (value[name] === undefined) throw badRequest(`"${name}" is missing in "${field}"`);
    }
  });
}

/** An object whose unknown fields are ignored. */
export function openObject<Required, Optional = Record<never, never>>(
  required: Fields<Required>,
  optional?: Fields<Optional>,
): Shape<NoInfer<Required & Partial<Optional>>> {
  const checks: [string, Shape][] = Object.entries({ ...required, ...optional });
  const { additionalProperties: _closed, ...schema } = object(required, optional).schema ?? {};
  return shape(schema, (value, field) => {
    if (!isJsonObject(value)) throw badRequest(`Expected an object in "${field}"`);
    for (const [name, check] of checks) {
      if (value[name] !== undefined) check(value[name], name);
      else if (name in required) throw badRequest(`"${name}" is missing in "${field}"`);
    }
  });
}

/** An object with any field names, whose values have one shape. */
export function record<Value>(check: Shape<Value>): Shape<Record<string, Value>> {
  return shape({ type: "object", additionalProperties: check.schema ?? {} }, (value, field) => {
    if (!isJsonObject(value)) throw badRequest(`Expected an object in "${field}"`);
    for (const name in value) check(value[name], field);
  });
}

/** The JSON Schemas of an object's fields, by name. */
export function fieldsOf({ schema }: Shape): Record<string, JsonObject> {
  return (schema?.["properties"] ?? {}) as Record<string, JsonObject>;
}

/** An object that has at most one of two fields; if `isRequired`, exactly one. */
export function either<Value>(
  first: string,
  second: string,
  isRequired: boolean,
  check: Shape<Value>,
): Shape<Value> {
  const rule = isRequired
    ? { oneOf: [{ required: [first] }, { required: [second] }] }
    : { not: { required: [first, second] } };
  return shape({ ...check.schema, ...rule }, (value, field) => {
    check(value, field);
    const { [first]: a, [second]: b } = value as JsonObject;
    if (a === undefined ? isRequired && b === undefined : b !== undefined) {
      throw badRequest(`Give either "${first}" or "${second}"`);
    }
  });
}

/** That shape with a further rule, which gets a value of it and throws if the rule is broken. */
export function refined<Value>(check: Shape<Value>, rule: (value: Value) => void): Shape<Value> {
  return shape({ ...check.schema }, (value, field) => {
    check(value, field);
    rule(value as Value);
  });
}

/** An object whose other fields depend on the field `tag`. */
export function tagged<Tag extends string, Kinds>(
  tag: Tag,
  shapes: Fields<Kinds>,
): Shape<NoInfer<{ [Kind in keyof Kinds]: Record<Tag, Kind> & Kinds[Kind] }[keyof Kinds]>> {
  const kinds = shapes as Record<string, Shape>;
  const checkTag = oneOf(...Object.keys(kinds));
  const choices = Object.entries(kinds).map(([kind, { schema }]) => ({
    ...schema,
    properties: { [tag]: { const: kind }, ...schema?.["properties"] as JsonObject },
    required: [tag, ...schema?.["required"] as string[] ?? []],
  }));
  return shape({ oneOf: choices }, (value, field) => {
    if (!isJsonObject(value)) throw badRequest(`Expected an object in "${field}"`);
    const { [tag]: kind, ...fields } = value;
    checkTag(kind, tag);
    kinds[kind as string]?.(fields, kind as string);
  });
}

/** The end of an error message that names the nearest known word; empty if none is near. */
export function suggestion(typed: string, known: Iterable<string>): string {
  const nearest = nearestOf(typed, [...known]);
  return nearest === undefined ? "" : `; did you mean "${nearest}"?`;
}
