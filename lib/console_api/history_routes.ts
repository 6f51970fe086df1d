import type { Hono } from "npm:hono@5.0.3/tiny";
import { ClusterError } from "../base/core/mod.ts";
import {
  isRange,
  MARK_KINDS,
  type Range,
  RANGES,
  readMarks,
  readPoints,
} from "../monitoring/history/reading/mod.ts";
import { jsonAnswer } from "./answers.ts";
import type { History } from "./history.ts";
import type { WithCaller } from "./key_routes.ts";
import { HISTORY_MS } from "./limits.ts";
import { taking } from "./query_fields.ts";
import { USAGE_KINDS } from "./usage_series.ts";

/**
 * Adds the routes of the charts. With `?range=` they read what the members have stored, and
 * otherwise the `recent` samples. Those were taken with the node's own rights, so each route first
 * calls `info` to check that the caller has the permission `see`. *Marks* are the events shown on a
 * chart, such as deploys.
 */
export function addHistoryRoutes(app: Hono<WithCaller>, recent: History, now: () => number): void {
  app.get("/api/v1/history", taking("queue", "app", "range"), async ({ req, var: { caller } }) => {
    await caller.client.call({ service: "info", body: null });
    const { queue, app: name, range } = req.query();
    if (queue !== undefined && name !== undefined) {
      throw new ClusterError("BAD_REQUEST", "Give ?queue= or ?app=, not both");
    }
    if (range !== undefined) {
      const kind = ["queue", "app"].find((each) => req.query(each) !== undefined);
      const subject = kind === undefined ? "cluster" : `${kind} ${req.query(kind)}`;
      return jsonAnswer(await readPoints(caller, rangeOf(range), subject, now()));
    }
    const points = name === undefined ? recent.points(queue) : recent.pointsOfApp(name);
    return jsonAnswer({ points });
  });

  app.get("/api/v1/usage", taking(...USAGE_KINDS, "range"), async ({ req, var: { caller } }) => {
    await caller.client.call({ service: "info", body: null });
    const [kind, ...others] = USAGE_KINDS.filter((each) => req.query(each) !== undefined);
    if (kind === undefined || others.length > 0) {
      throw new ClusterError("BAD_REQUEST", "Give one of ?member=, ?app= and ?program=");
    }
    const subject = `${kind} ${req.query(kind)}` as const;
    const range = req.query("range");
    if (range !== undefined) {
      return jsonAnswer(await readPoints(caller, rangeOf(range), subject, now()));
    }
    recent.sampleUsageFor(HISTORY_MS);
    return jsonAnswer({ points: recent.pointsOfUsage(subject) });
  });

  app.get("/api/v1/marks", taking("range", "kind"), async ({ req, var: { caller } }) => {
    await caller.client.call({ service: "info", body: null });
    const { range = "7d", kind } = req.query();
    if (kind !== undefined && !MARK_KINDS.some((known) => known === kind)) {
      throw new ClusterError("BAD_REQUEST", `?kind= must be one of ${MARK_KINDS.join(", ")}`);
    }
    const found = await readMarks(caller, rangeOf(range));
    const marks = found.marks.filter((mark) => kind === undefined || mark.kind === kind);
    return jsonAnswer({ ...found, marks });
  });
}

function rangeOf(text: string): Range {
  if (isRange(text)) return text;
  throw new ClusterError("BAD_REQUEST", `?range= must be one of ${Object.keys(RANGES).join(", ")}`);
}
