/**
 * Converts a Compose project to applications.
 *
 * @module
 */
export type * from "./conversion.ts";
