/**
 * Composable request validators, each with a TypeScript type and a JSON Schema (`shapes.ts`). A
 * system service declares its operations with them in a table (`operation.ts`), which gives the
 * validation, the rights and a typed client (`service.ts`).
 *
 * @module
 */
export * from "./operation.ts";
export * from "./service.ts";
export * from "./shapes.ts";
