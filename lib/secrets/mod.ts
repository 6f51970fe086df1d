/**
 * Secrets of deployed applications.
 *
 * @module
 */
export type * from "./app_secrets.ts";
