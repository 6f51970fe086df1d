/**
 * The logins that `muster login` saves, which `saved_clusters.ts` finds and reads. A node that
 * hides their file from its programs imports this, and not the rest of the client.
 *
 * @module
 */
export * from "./saved_clusters.ts";
