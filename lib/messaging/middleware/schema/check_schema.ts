import {
  isInteger,
  isJsonObject,
  type JsonObject,
  MESSAGE_DEPTH,
  messageOf,
  nearestOf,
  nestingFault,
  parsePointer,
  valueAt,
} from "../../../base/core/mod.ts";
import { DURATION_FORMAT } from "./formats.ts";
import { unicodePattern } from "./pattern.ts";

/** Items of an array that must be unique: the validator compares every pair. */
const UNIQUE_ITEMS = 1_000;
const TYPES = ["array", "boolean", "integer", "null", "number", "object", "string"];

interface Rule {
  readonly expected: string;
  holds(value: unknown): boolean;
  /** Whether the value is a schema, or a collection of them. */
  readonly nests?: "one" | "many" | undefined;
}

function rule(
  names: string,
  expected: string,
  holds: Rule["holds"],
  nests?: Rule["nests"],
): [string, Rule][] {
  return names.split(" ").map((name) => [name, { expected, holds, nests }]);
}

const isAnything = (): boolean => true;
const isString = (value: unknown): boolean => typeof value === "string";
const isStrings = (value: unknown): boolean => Array.isArray(value) && value.every(isString);
const isList = (value: unknown): boolean => Array.isArray(value) && value.length > 0;

const KEYWORDS = new Map([
  ...rule("const", "", isAnything),
  ...rule("$ref", "a string", isString),
  // The validator's expression for "url" backtracks: 50 characters would block a member for hours.
  ...rule(
    "format",
    'a string other than "url": use "uri"',
    (value) => isString(value) && value !== "url",
  ),
  ...rule(
    "type",
    `one or more of ${TYPES.join(", ")}`,
    (value) =>
      isList([value].flat()) && [value].flat().every((type) => TYPES.includes(type as string)),
  ),
  ...rule("enum", "a non-empty array", isList),
  ...rule("required", "an array of strings", isStrings),
  ...rule(
    "dependentRequired",
    "an object of arrays of strings",
    (value) => isJsonObject(value) && Object.values(value).every(isStrings),
  ),
  ...rule("minimum maximum exclusiveMinimum exclusiveMaximum", "a number", Number.isFinite),
  ...rule("multipleOf", "a positive number", (value) => typeof value === "number" && value > 0),
  ...rule("minLength maxLength minItems maxItems", "an integer from 0", isInteger),
  ...rule("minProperties maxProperties minContains maxContains", "an integer from 0", isInteger),
  ...rule("uniqueItems", "true or false", (value) => typeof value === "boolean"),
  ...rule("pattern", "a regular expression", isString),
  ...rule("not if then else items additionalItems contains propertyNames", "", isAnything, "one"),
  ...rule("additionalProperties unevaluatedProperties unevaluatedItems", "", isAnything, "one"),
  ...rule("allOf anyOf oneOf", "a non-empty array of schemas", isList, "many"),
  ...rule("prefixItems", "an array of schemas", Array.isArray, "many"),
  ...rule(
    "properties patternProperties dependentSchemas $defs definitions",
    "an object",
    isJsonObject,
    "many",
  ),
]);
const ANNOTATION =
  /^(?:x-.*|\$(?:schema|id|comment)|id|title|description|markdownDescription|errorMessage|default|examples?|deprecated|discriminator|(?:read|write)Only|content(?:Encoding|MediaType|Schema))$/;
/** Keywords that pydantic leaves under its own names on unions and after validators. */
const PYDANTIC_BOUNDS = {
  gt: "exclusiveMinimum",
  ge: "minimum",
  lt: "exclusiveMaximum",
  le: "maximum",
};
/** Keywords whose schemas apply to the same value, so that a cycle of them never ends. */
const IN_PLACE = /^(?:not|if|then|else|(?:all|any|one)Of|dependentSchemas)$/;

/** Each subschema with its path, and those that it applies to the same value. */
type Graph = Map<unknown, { path: string; applies: unknown[] }>;

/**
 * Checks a JSON Schema, because the validator silently ignores what it does not understand.
 *
 * @returns a copy for the validator.
 * @throws {TypeError} with the path of the mistake, which starts with `place`.
 */
export function checkSchema(given: unknown, place: string): JsonObject | boolean {
  if (nestingFault(given, MESSAGE_DEPTH) !== undefined) {
    throw new TypeError(`${place} is nested too deeply, or has a key named "__proto__"`);
  }
  const root = JSON.parse(JSON.stringify(given) ?? "null");
  const graph: Graph = new Map();
  visit(root, place, graph);
  for (const [schema, { path, applies }] of graph) {
    const { $ref } = schema as { $ref?: string };
    if ($ref === undefined) continue;
    const tokens = pointerIn($ref);
    applies.push(tokens && valueAt(root, tokens));
    if (graph.has(applies.at(-1))) continue;
    throw new TypeError(`${path}/$ref must point into this schema, like "#/$defs/name": ${$ref}`);
  }
  for (const [schema, { path, applies }] of graph) {
    const reached = new Set(applies);
    for (const each of reached) graph.get(each)?.applies.forEach((next) => reached.add(next));
    if (reached.has(schema)) throw new TypeError(`${path} refers to itself without end`);
  }
  return root;
}

function pointerIn(reference: string): string[] | undefined {
  try {
    return reference.startsWith("#") ? parsePointer(decodeURI(reference.slice(1))) : undefined;
  } catch {
    return undefined;
  }
}

function visit(schema: unknown, path: string, graph: Graph): void {
  const applies: unknown[] = [];
  graph.set(schema, { path, applies });
  if (typeof schema === "boolean") return;
  if (!isJsonObject(schema)) {
    throw new TypeError(`${path} must be a schema: an object or a boolean`);
  }
  translate(schema, path);
  for (const [keyword, value] of Object.entries(schema)) {
    const known = KEYWORDS.get(keyword);
    const place = `${path}/${keyword}`;
    if (ANNOTATION.test(keyword)) delete schema[keyword];
    else if (known === undefined) {
      const nearest = nearestOf(keyword, [...KEYWORDS.keys()]);
      const hint = nearest === undefined ? "" : `: did you mean "${nearest}"?`;
      throw new TypeError(`${place} is not a supported keyword${hint}`);
    } else if (!known.holds(value)) throw new TypeError(`${place} must be ${known.expected}`);
    if (known?.nests === undefined) continue;
    const isOne = known.nests === "one" && !(keyword === "items" && Array.isArray(value));
    for (const [name, child] of Object.entries(isOne ? [value] : value as object)) {
      visit(child, isOne ? place : `${place}/${name}`, graph);
      if (IN_PLACE.test(keyword)) applies.push(child);
    }
  }
  if (schema["uniqueItems"] === true) boundUniqueness(schema, path);
}

/** Rewrites what schema libraries emit into what the validator understands. */
function translate(schema: JsonObject, path: string): void {
  const { pattern, patternProperties, format, items, exclusiveMinimum, exclusiveMaximum } = schema;
  if ("nullable" in schema || exclusiveMinimum === true || exclusiveMaximum === true) {
    const found = "nullable" in schema ? '"nullable"' : "a boolean exclusive bound";
    throw new TypeError(
      `${path} has ${found}, as in OpenAPI 3.0 or draft 4: export draft 7 or 2020-12 instead`,
    );
  }
  if ("additionalItems" in schema && !Array.isArray(items)) {
    throw new TypeError(`${path}/additionalItems needs an array as "items"`);
  }
  for (const [name, keyword] of Object.entries(PYDANTIC_BOUNDS)) {
    const bound = schema[name];
    if (typeof bound !== "number" || keyword in schema) continue;
    schema[keyword] = bound;
    delete schema[name];
  }
  if (format === "duration") schema["format"] = DURATION_FORMAT;
  if (typeof pattern === "string") schema["pattern"] = patternAt(`${path}/pattern`, pattern);
  if (!isJsonObject(patternProperties)) return;
  const translated: JsonObject = Object.create(null);
  for (const [key, child] of Object.entries(patternProperties)) {
    let pattern = patternAt(`${path}/patternProperties/${key}`, key);
    // Two spellings of one pattern must both apply.
    while (pattern in translated) pattern += "(?:)";
    translated[pattern] = child;
  }
  schema["patternProperties"] = { ...translated };
}

function patternAt(place: string, source: string): string {
  try {
    return unicodePattern(source);
  } catch (error) {
    throw new TypeError(`${place} must be a regular expression: ${messageOf(error)}`);
  }
}

/** The validator would compare all pairs even in an array that is too long. */
function boundUniqueness(schema: JsonObject, path: string): void {
  const { maxItems, allOf = [] } = schema;
  if (!isInteger(maxItems, 0, UNIQUE_ITEMS)) {
    throw new TypeError(`${path}/uniqueItems needs a "maxItems" of at most ${UNIQUE_ITEMS}`);
  }
  delete schema["uniqueItems"];
  schema["allOf"] = [...allOf as unknown[], { if: { maxItems }, then: { uniqueItems: true } }];
}
