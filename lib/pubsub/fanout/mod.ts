/**
 * The pure logic of events: names and matching (`topics.ts`), encoding (`batch.ts`), who gets an
 * event (`routes.ts`), what waits for a subscriber (`backlog.ts`), and the node's limit on all that
 * waits (`budget.ts`).
 *
 * @module
 */
export * from "./backlog.ts";
export * from "./batch.ts";
export * from "./budget.ts";
export * from "./fifo.ts";
export * from "./limits.ts";
export * from "./routes.ts";
export * from "./topics.ts";
