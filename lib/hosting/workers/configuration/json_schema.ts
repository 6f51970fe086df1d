import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import type { Field, FieldTable } from "./field.ts";

/** A field's default in words, in Markdown; `undefined` if there is nothing to say. */
export function describeDefault(field: Field): string | undefined {
  const code = (value: unknown) => `\`${JSON.stringify(value)}\``;
  // An empty array or object says no more than that the field is optional.
  if (field.default === undefined || /^(\[\]|\{\})$/.test(JSON.stringify(field.default))) {
    return field.whenAbsent;
  }
  const { daemon, web } = field.defaultFor ?? {};
  return [
    code(field.default),
    daemon !== undefined &&
    `${code(daemon)} for a daemon${daemon === web ? " or web program" : ""}`,
    web !== undefined && web !== daemon && `${code(web)} for a web program`,
  ].filter(Boolean).join("; ");
}

/** The JSON Schema (draft 7, which editors support best) of an object with these fields. */
export function objectSchema(table: FieldTable): JsonObject {
  const fields = Object.entries(table);
  // A file for `--services` is valid without an application's fields.
  const required = fields.filter(([, field]) =>
    field.isRequired && !field.isApplicationOnly && !field.alternative
  );
  const choices = fields.flatMap(([name, { alternative }]) =>
    alternative
      ? {
        anyOf: [name, alternative].map((each) => ({
          properties: { [each]: true },
          required: [each],
        })),
      }
      : []
  );
  return {
    type: "object",
    properties: Object.fromEntries(fields.map(([name, field]) => [name, fieldSchema(field)])),
    ...required.length > 0 && { required: required.map(([name]) => name) },
    ...choices.length > 0 && { allOf: choices },
    additionalProperties: false,
  };
}

function fieldSchema(field: Field): JsonObject {
  const { schema, fields, each, names } = field;
  const nested = fields && objectSchema(fields);
  const own = {
    ...each === undefined && nested,
    ...schema,
    ...each === "item" && { items: { ...nested, ...schema.items } },
    ...each === "value" && { additionalProperties: nested },
    ...names && { propertyNames: names.schema },
  };
  const absent = describeDefault(field);
  const description = [
    field.description,
    absent !== undefined && `Default: ${absent}.`,
    field.isApplicationOnly && "Only for a deployed application.",
    field.isInPlace && "A deploy changes it without a restart.",
  ].filter(Boolean).join(" ");
  return {
    description,
    ...field.default !== undefined && { default: field.default },
    ...own,
  } as JsonObject;
}

/** The schema of a JSON Merge Patch: outside arrays, any field may be absent or `null`. */
export function patchSchema(schema: JsonObject): JsonObject {
  const { required: _required, allOf: _choices, minProperties: _fewest, ...kept } = schema;
  const { properties, additionalProperties: values, anyOf } = kept;
  if (isJsonObject(properties)) {
    const fields = Object.entries(properties).map(([name, field]) => [name, removable(field)]);
    kept["properties"] = Object.fromEntries(fields);
  }
  if (isJsonObject(values)) kept["additionalProperties"] = removable(values);
  if (Array.isArray(anyOf)) kept["anyOf"] = (anyOf as JsonObject[]).map(patchSchema);
  return kept;
}

function removable(field: unknown): JsonObject {
  const { description, default: _default, ...schema } = patchSchema(field as JsonObject);
  return { ...description !== undefined && { description }, anyOf: [schema, { type: "null" }] };
}
