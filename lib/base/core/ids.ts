/** A node's id: a UUIDv7 (RFC 9562), new at each start unless it has a data directory. */
export type NodeId = string;

/** A cluster's id: a UUIDv7 that its first node generated. */
export type ClusterId = string;

const UUID_SHAPE = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;

/** Whether a received value is a UUIDv7 in lower case. */
export function isId(value: unknown): value is NodeId {
  return typeof value === "string" && UUID_SHAPE.test(value);
}

/** Generates ids: random in production, sequential in the simulator. */
export interface IdSource {
  /** A new id, greater than every id that this source made before. */
  next(): NodeId;
}
