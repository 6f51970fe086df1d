/**
 * Human-readable descriptions of cluster events, shared by the CLI and the web console.
 *
 * | owns                          | file              |
 * |-------------------------------|-------------------|
 * | an event's sentence and color | `event_text.ts`   |
 * | events across failovers       | `watch_events.ts` |
 *
 * @module
 */
export * from "./event_text.ts";
export * from "./watch_events.ts";
