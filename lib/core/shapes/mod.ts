/**
 * Composable request validators, each with a TypeScript type and a JSON Schema (`shapes.ts`).
 *
 * @module
 */
export * from "./shapes.ts";
