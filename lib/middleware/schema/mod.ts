/**
 * JSON Schema: `check_schema.ts` checks a schema, and `validator.ts` checks requests against it.
 *
 * @module
 */
export * from "./check_schema.ts";
export * from "./validator.ts";
