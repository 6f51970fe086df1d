/**
 * Composable request validators, each with a TypeScript type and a JSON Schema (`shapes.ts`), and
 * the row type of the tables in which services declare their operations (`operation.ts`).
 *
 * @module
 */
export * from "./operation.ts";
export * from "./shapes.ts";
