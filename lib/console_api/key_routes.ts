import type { Hono } from "npm:hono@5.0.3/tiny";
import { askState, entryView } from "../messaging/client/mod.ts";
import {
  type CarriedPaths,
  type Clock,
  ClusterError,
  type Json,
  type JsonObject,
  messageOf,
  type Millis,
  parseDuration,
  WATCH_POLL_MS,
} from "../base/core/mod.ts";
import { WHOLE_BODY } from "../base/rpc/mod.ts";
import {
  type CompareAndSetResult,
  type DeleteResult,
  KEY_VALUE_SERVICE,
  type KeyValue,
  type PutResult,
  type ReadRequest,
  type TransactionResult,
} from "../cluster/state/access/mod.ts";
import { answer, jsonAnswer } from "./answers.ts";
import type { Caller } from "./client_pool.ts";
import { booleanField, integerField, taking } from "./query_fields.ts";
import { jsonOf, restOf } from "./request_body.ts";

/** The Hono environment that gives routes the request's caller. */
export interface WithCaller {
  Variables: { caller: Caller };
}

const KEYS = "/api/v1/kv";
/** Where replies have stored values, which the routes only pass on. */
const VALUES: CarriedPaths = [
  "body.result.entry.value",
  "body.result.entries[].value",
  "body.events[].value",
];

/** Adds the key-value routes, which mirror `muster kv`. */
export function addKeyRoutes(app: Hono<WithCaller>, clock: Clock): void {
  app.get(
    KEYS,
    taking("prefix", "after", "limit", "revision", "stale"),
    async ({ req, var: { caller } }) => {
      const { prefix = "", after, limit } = req.query();
      const { revision, result } = await askState<{ entries: KeyValue[]; more: boolean }>(caller, {
        op: "list",
        prefix,
        ...readingOf(req.query()),
        ...(after === undefined ? {} : { after }),
        ...(limit === undefined ? {} : { limit: integerField("limit", limit) }),
      }, VALUES);
      return jsonAnswer({ revision, entries: result.entries.map(entryView), more: result.more });
    },
  );

  app.delete(KEYS, taking("prefix"), async ({ req, var: { caller } }) => {
    const { prefix = "" } = req.query();
    if (prefix === "") throw new ClusterError("BAD_REQUEST", "Missing ?prefix=PREFIX");
    if (expectedBy(req.raw.headers) !== undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "If-Match and If-None-Match apply to one key, not to a prefix",
      );
    }
    return await deleted(caller, { prefix });
  });

  app.get(`${KEYS}/*`, taking("revision", "stale", "wait"), async ({ req, var: { caller } }) => {
    const key = keyOf(req.url);
    const request = { op: "get", key, ...readingOf(req.query()) } as const;
    const read = () => askState<{ entry: KeyValue | null }>(caller, request, VALUES);
    const known = revisionIn(req.header("if-none-match"));
    const waitMs = waitIn(req.query("wait"));
    let { revision, result: { entry } } = await read();
    if (waitMs > 0 && known === (entry?.modRevision ?? 0)) {
      await changeOf(caller, key, revision + 1, waitMs, req.raw.signal);
      ({ result: { entry } } = await read());
    }
    // As in `muster kv get --json`, a missing key is `null` and not an error document.
    if (entry === null) return jsonAnswer(null, 404);
    const headers = { ETag: `"${entry.modRevision}"` };
    return known === entry.modRevision
      ? answer(null, "application/json", 304, headers)
      : jsonAnswer(entryView(entry), 200, headers);
  });

  app.put(`${KEYS}/*`, taking(), async ({ req, var: { caller } }) => {
    const key = keyOf(req.url);
    const expect = expectedBy(req.raw.headers);
    const value = await jsonOf(req.raw, clock, WHOLE_BODY);
    if (value === undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "Missing value: send any JSON as the body, including null",
      );
    }
    if (expect !== undefined) return await swapped(caller, key, expect, value);
    const { revision, result } = await askState<PutResult>(caller, {
      op: "apply",
      command: { type: "put", key, value },
    });
    const { createRevision, version } = result;
    const headers = { ETag: `"${revision}"` };
    return jsonAnswer({ key, revision, createRevision, version }, 200, headers);
  });

  app.delete(`${KEYS}/*`, taking(), async ({ req, var: { caller } }) => {
    const key = keyOf(req.url);
    const expect = expectedBy(req.raw.headers);
    if (expect === undefined) return await deleted(caller, { key });
    if (!("revision" in expect)) {
      throw new ClusterError("BAD_REQUEST", "A conditional DELETE needs If-Match");
    }
    const { revision, result } = await askState<TransactionResult>(caller, {
      op: "apply",
      command: {
        type: "transaction",
        if: [{ key, target: "modRevision", operator: "=", operand: expect.revision }],
        then: [{ type: "delete", key }],
      },
    });
    return jsonAnswer(
      { succeeded: result.succeeded, deleted: result.succeeded ? 1 : 0, revision },
      result.succeeded ? 200 : 412,
    );
  });
}

async function deleted(
  caller: Caller,
  selector: { key: string } | { prefix: string },
): Promise<Response> {
  const command = { type: "delete", ...selector } as const;
  const { revision, result } = await askState<DeleteResult>(caller, { op: "apply", command });
  return jsonAnswer({ deleted: result.deleted, revision });
}

async function swapped(
  caller: Caller,
  key: string,
  expect: { revision: number } | { absent: true },
  value: Json,
): Promise<Response> {
  const { revision, result: { succeeded, entry } } = await askState<CompareAndSetResult>(caller, {
    op: "apply",
    command: { type: "cas", key, expect, value },
  }, VALUES);
  const view: JsonObject | null = entry === null ? null : entryView(entry);
  const headers = entry === null ? undefined : { ETag: `"${entry.modRevision}"` };
  return jsonAnswer({ succeeded, revision, entry: view }, succeeded ? 200 : 412, headers);
}

function keyOf(url: string): string {
  const key = restOf(url, `${KEYS}/`);
  if (key !== "") return key;
  throw new ClusterError("BAD_REQUEST", "Missing key after /api/v1/kv/");
}

/** `?revision=` and `?stale`, as fields of a request. */
function readingOf({ revision, stale }: Readonly<Record<string, string | undefined>>): ReadRequest {
  return {
    ...(revision === undefined ? {} : { revision: integerField("revision", revision) }),
    ...(booleanField("stale", stale) ? { stale: true } : {}),
  };
}

/** The precondition of `If-Match: REVISION` or `If-None-Match: *` (RFC 9110, 13.1). */
function expectedBy(headers: Headers): { revision: number } | { absent: true } | undefined {
  const match = headers.get("if-match");
  const noneMatch = headers.get("if-none-match");
  if (match === null && noneMatch === null) return undefined;
  if (match === null && noneMatch === "*") return { absent: true };
  const revision = revisionIn(match);
  if (revision !== undefined && noneMatch === null) return { revision };
  throw new ClusterError("BAD_REQUEST", "Use If-Match: REVISION, or If-None-Match: *");
}

/** The revision in an `ETag`. A compressing proxy may have made the tag weak. */
function revisionIn(tag: string | null | undefined): number | undefined {
  const [, revision] = /^(?:W\/)?"?(\d{1,16})"?$/.exec(tag ?? "") ?? [];
  return revision === undefined ? undefined : integerField("revision", revision);
}

/** The long-poll duration of `?wait=`; 0 if absent. */
function waitIn(text: string | undefined): Millis {
  if (text === undefined) return 0;
  try {
    return Math.min(parseDuration(text), WATCH_POLL_MS);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `?wait: ${messageOf(error)}`, { cause: error });
  }
}

/** Resolves when the key changes at or after `fromRevision`, or after `waitMs`. */
async function changeOf(
  { client, timeoutMs }: Caller,
  key: string,
  fromRevision: number,
  waitMs: Millis,
  signal: AbortSignal,
): Promise<void> {
  const body: Json = { op: "watch", key, fromRevision, waitMs };
  const wait = { service: KEY_VALUE_SERVICE, body, timeoutMs: timeoutMs + waitMs, signal };
  await client.call({ ...wait, carried: VALUES });
}
