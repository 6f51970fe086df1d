import type { Hono } from "npm:hono@5.0.3/tiny";
import { type AskedMember, askMembers, clusterPrograms } from "../client/surveys/mod.ts";
import {
  CALL_TIMEOUT_MAX_MS,
  type Clock,
  ClusterError,
  type ErrorCode,
  isJsonObject,
  type Json,
} from "../core/mod.ts";
import { fullName } from "../wire/mod.ts";
import { jsonAnswer } from "./answers.ts";
import type { Caller } from "./client_pool.ts";
import type { WithCaller } from "./key_routes.ts";
import { REPLY_LINES } from "./limits.ts";
import { taking } from "./query_fields.ts";
import { jsonOf, restOf } from "./request_body.ts";
import { quoted } from "./request_guard.ts";

const SERVING = "muster.serving";
const PROGRAM = "/api/v1/programs/:program";

/** Adds the routes that debug and operate services: logs, recent errors, reload, restart, scale. */
export function addProgramRoutes(app: Hono<WithCaller>, clock: Clock): void {
  app.get(`${PROGRAM}/logs`, taking("node"), async ({ req, var: { caller } }) => {
    const body = { op: "logs", program: req.param("program"), lines: REPLY_LINES };
    const node = req.query("node");
    const { members } = await membersRunning(caller, body.program, node);
    return jsonAnswer(await merged(caller, SERVING, body, "lines", members));
  });

  app.get("/api/v1/errors/*", taking(), async ({ req, var: { caller } }) => {
    const body = { service: restOf(req.url, "/api/v1/errors/") };
    return jsonAnswer(await merged(caller, "muster.errors", body, "errors"));
  });

  for (const op of ["reload", "restart", "scale"] as const) {
    app.post(`${PROGRAM}/${op}`, taking("node"), async ({ req, var: { caller } }) => {
      const fields = await jsonOf(req.raw, clock) ?? {};
      const known = op === "scale" ? "workers" : "";
      if (!isJsonObject(fields) || Object.keys(fields).join() !== known) {
        const expected = op === "scale" ? '{"workers":4} or {"workers":"1..8"}' : "empty";
        throw new ClusterError("BAD_REQUEST", `The body must be ${expected}`);
      }
      const body = { ...fields, op, program: req.param("program") };
      const found = await membersRunning(caller, body.program, req.query("node"));
      // One member at a time: a reload that fails leaves the others on the old code.
      for (const [index, { id: node, name }] of found.members.entries()) {
        await caller.client.call({ service: SERVING, node, body, timeoutMs: CALL_TIMEOUT_MAX_MS })
          .catch((cause: ClusterError) => {
            const names = found.members.map((member) => member.name);
            if (names.length === 1) throw cause;
            const done = index === 0
              ? ""
              : `succeeded on ${names.slice(0, index).join(", ")}, then `;
            const rest = names.slice(index + 1).join(", ");
            const message = `The ${op} ${done}failed on ${name}: ${cause.message}` +
              (rest === "" ? "" : `; not touched: ${rest}`);
            const partial = op === "reload" ? "RELOAD_FAILED" : "HANDLER_FAILED";
            throw new ClusterError(index === 0 ? cause.code as ErrorCode : partial, message, {
              cause,
              details: cause.details ?? {},
            });
          });
      }
      return jsonAnswer(found);
    });
  }
}

async function membersRunning(
  caller: Caller,
  name: string,
  node: string | undefined,
): Promise<{ members: AskedMember[]; silent: readonly object[] }> {
  const { programs, silent } = await clusterPrograms(caller, node);
  const wanted = fullName(name, programs.map(({ program }) => program));
  const members = programs.filter(({ program }) => program === wanted).map(({ member }) => member);
  if (members.length > 0) return { members, silent };
  throw silent[0]?.error ??
    new ClusterError("UNKNOWN_SERVICE", `No member runs a program ${quoted(name)}`);
}

/** Merges a list in the members' replies by time, and keeps the newest entries. */
async function merged(
  caller: Caller,
  service: string,
  body: Json,
  field: string,
  only?: readonly AskedMember[],
): Promise<object> {
  const { answers, silent } = await askMembers(caller, undefined, async ({ id }, timeoutMs) => {
    if (only?.some((member) => member.id === id) === false) return [];
    const reply = await caller.client.call({ service, node: id, body, timeoutMs });
    return (reply as Record<string, { at: number }[]>)[field] ?? [];
  });
  const refusal = silent.find(({ error }) => error.code === "FORBIDDEN");
  if (refusal !== undefined) throw refusal.error;
  const entries = answers.flatMap(({ member, answer }) =>
    answer.map((each) => ({ ...each, member }))
  );
  return { [field]: entries.sort((a, b) => a.at - b.at).slice(-REPLY_LINES), silent };
}
