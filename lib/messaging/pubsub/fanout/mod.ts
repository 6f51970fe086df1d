/**
 * The pure logic of events: names and matching (`topics.ts`), encoding (`batch.ts`), routing
 * (`routes.ts`), subscribers' buffers (`backlog.ts`), and their shared limit (`budget.ts`).
 *
 * @module
 */
export * from "./backlog.ts";
export * from "./batch.ts";
export * from "./budget.ts";
export * from "./limits.ts";
export * from "./routes.ts";
export * from "./topics.ts";
