/** The requests for a member's history. */
import {
  expect,
  oneOf,
  openObject,
  reply,
  singleService,
  string,
} from "../../base/core/shapes/mod.ts";
import { isMark, type Mark } from "./mark.ts";
import { type Range, RANGES, type Step } from "./series.ts";

/** The `steps` of a subject's metrics, or without a subject the `marks` (events on charts). */
export type HistoryReply = { readonly steps?: readonly Step[]; readonly marks?: readonly Mark[] };

/** Returns a member's history; `null` if it keeps none. */
export const HISTORY_SERVICE = singleService("muster.history", { from: "anyone" }, {
  request: openObject({ range: oneOf(...Object.keys(RANGES) as Range[]) }, { subject: string }),
  reply: reply<HistoryReply | null>(),
  rights: ["see"],
});

/** Takes a mark that only the voter which sends it knows of. */
export const MARK_SERVICE = singleService("muster.history-mark", { from: "member" }, {
  request: expect<Mark>("a mark", isMark, { type: "object" }),
  reply: reply<null>(),
});
