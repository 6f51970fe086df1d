/** Reads what `admin.py usage` prints. The script belongs to an application, so it is untrusted. */
import {
  array,
  expect,
  fieldsOf,
  integer,
  nullable,
  object,
  string,
} from "../../../base/core/shapes/mod.ts";
import type { ServerUsage } from "../protocol/mod.ts";
import { MEASURE_ITEMS } from "./limits.ts";

const count = integer(0);
const time = expect<number>("a duration", (value) => typeof value === "number" && value >= 0);
const strings = array(string, MEASURE_ITEMS);
const database = object({
  name: string,
  kind: string,
  owner: string,
  apps: strings,
  bytes: nullable(count),
  connections: count,
});
const query = object(
  { database: string, id: string, calls: integer(1), totalMs: time, maxMs: time },
  { text: string },
);
const server = object({
  connections: count,
  maxConnections: count,
  databases: array(database, MEASURE_ITEMS),
  queries: array(query, MEASURE_ITEMS),
  notes: strings,
});
const KNOWN_FIELDS = [database, query, server].flatMap((shape) => Object.keys(fieldsOf(shape)));

/**
 * Parses a report, or throws. Fields from newer scripts are dropped, because this version cannot
 * tell who may see them.
 */
export function readUsage(output: string): ServerUsage {
  // Given an array of keys, `JSON.stringify` omits all other keys, at every depth.
  const known = JSON.parse(JSON.stringify(JSON.parse(output), KNOWN_FIELDS));
  server(known, "usage");
  return known;
}

/** Removes the text of the queries, which may hold users' data, for a caller without `admin`. */
export function withoutQueryText(usage: ServerUsage): ServerUsage {
  return { ...usage, queries: usage.queries.map(({ text: _hidden, ...figures }) => figures) };
}
