/**
 * An application's file, and the files of its releases.
 *
 * @module
 */
export * from "./application.ts";
export type * from "./release_store.ts";
