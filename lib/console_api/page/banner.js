// The sentence about the members and their quorum, and the first line of `muster status`.
import { h } from "./libraries.js";
import { useProblems } from "./problems.js";

/** @import { ClusterHealth } from "../../messaging/client/surveys/mod.ts" */

/** Milliseconds between looks at the problems, while the members stay the same. */
const VERDICT_MS = 5_000;
const WORST_FIRST = ["bad", "doubtful", "neutral", "good"];

/** @param {{ health: ClusterHealth }} props */
export function Banner({ health }) {
  const pace = { pauseMs: () => VERDICT_MS, version: `${health.alive} ${health.mayFail}` };
  const { data, error } = useProblems(pace);
  const verdict = error ? { text: "The problems are not known", tone: "doubtful" } : data?.verdict;
  const level = WORST_FIRST.find((each) =>
    [health.level, verdict?.tone ?? "neutral"].includes(each)
  );
  return h(
    "h2",
    { id: "health", class: `notice ${level}`, "data-level": level },
    health.sentence,
    verdict && h("b", null, verdict.text),
  );
}
