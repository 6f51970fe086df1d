/** A call's `meta`: an object beside the body, which nodes pass to the handler unread. */
import {
  ClusterError,
  HIGHEST_PRIORITY,
  isInteger,
  isJsonObject,
  type JsonObject,
  USUAL_PRIORITY,
} from "../core/mod.ts";

/** The `meta` of a `call`, or of a `reply` that forwards. */
export function metaOf({ meta }: JsonObject): JsonObject | undefined {
  return meta !== undefined && isJsonObject(meta) ? meta : undefined;
}

/** Whether a handler that ignores `meta` would misread the body. */
export function needsMeta({ meta }: { readonly meta?: JsonObject | undefined }): boolean {
  return meta !== undefined && meta["required"] === true;
}

/** Whether a call or forward asks its node to take it over: see `Handoffs`. */
export function isHandoff({ meta }: { readonly meta?: JsonObject | undefined }): boolean {
  return meta !== undefined && (meta["handoff"] === true || meta["handoff"] === "no-reply");
}

/** A call's place among those that wait for a service: see `PriorityQueue`. */
export function priorityOf({ meta }: { readonly meta?: JsonObject | undefined }): number {
  const priority = meta?.["priority"];
  return isInteger(priority, 1, HIGHEST_PRIORITY) ? priority : USUAL_PRIORITY;
}

/** The error for a call whose `meta` is required, where it would be ignored. */
export function metaIgnored(service: string): ClusterError {
  const reason = `"${service}" takes only plain JSON, which cannot represent this request`;
  return new ClusterError("NOT_SUPPORTED", reason, { details: { capability: "meta" } });
}
