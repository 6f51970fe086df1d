/**
 * JSON Schema: `check_schema.ts` checks a schema, and `validator.ts` checks requests against it.
 * `pattern.ts` and `formats.ts` deal with what zod and pydantic emit.
 *
 * @module
 */
export * from "./check_schema.ts";
export * from "./validator.ts";
