/**
 * The service through which a member's stored logs are read (`pages.ts`), and the times that users
 * give for a search (`log_time.ts`).
 *
 * @module
 */
export * from "./log_time.ts";
export * from "./pages.ts";
