// Shows the cluster's list of problems, each with a link to the view that explains it.
import { url, useQuery } from "./api.js";
import { box, link, when } from "./components.js";
import { h } from "./libraries.js";
import { members } from "./store.js";

/** @import { Pace, Query } from "./api.js" */
/** @import { Content } from "./libraries.js" */
/** @import { Problem, Health } from "../../monitoring/health/mod.ts" */

const SEVERITY_TONES = { critical: "bad", warning: "doubtful", advice: "neutral" };

/** @type {Record<string, string>} The tab of an application that explains a code. */
const TABS = {
  ROLLOUT_FAILED: "/releases",
  RELEASE_BEHIND: "/releases",
  APP_NOTE: "/releases",
  REPLICAS_MISSING: "/placement",
  SINGLE_POINT_OF_FAILURE: "/placement",
  CRON_FAILED: "/cron",
  CRON_BLOCKED: "/cron",
};

/**
 * @param {Pace<Health>} [pace]
 * @returns {Query<Health>}
 */
export function useProblems(pace) {
  return useQuery("problems", undefined, undefined, pace);
}

/**
 * An application's state, as `muster status` words it.
 *
 * @param {string} app
 * @param {Health | undefined} health
 */
export function stateBadge(app, health) {
  const state = health?.apps.find(({ name }) => name === app)?.state;
  const tone = state?.tone === "gone" ? "neutral" : state?.tone;
  return state && h("span", { class: `badge ${tone}`, "data-state": state.text }, state.text);
}

/**
 * An application's problems, and their causes.
 *
 * @param {string} app
 * @param {readonly Problem[]} problems
 */
export function problemsOf(app, problems = []) {
  const ids = new Set(
    problems.flatMap(({ id, cause, subject }) => subject.app === app ? [id, cause] : []),
  );
  return problems.filter(({ id }) => ids.has(id));
}

/**
 * What replaces an empty list of problems. While a report is missing, the list proves nothing.
 *
 * @param {Health["missing"]} missing
 * @param {string} allClear
 */
export function emptyState(missing, allClear) {
  // A console that has just been opened has no earlier counters to compare with.
  const unknown = missing.filter((source) => source !== "counters");
  if (unknown.length === 0) return box("empty", allClear);
  const reason = unknown.includes("master")
    ? "the master is new, and its reports are incomplete"
    : `some reports are missing: ${unknown.join(", ")}`;
  return box("empty", `${allClear} so far, but ${reason}`);
}

/**
 * One list item for each root cause, with the problems that it causes.
 *
 * @param {readonly Problem[]} problems
 * @param {(root: Problem) => Content} [labelOf] Shown before the command.
 */
export function problemList(problems, labelOf) {
  return problems.filter(({ cause }) => !cause).map((root) => {
    const effects = problems.filter(({ cause }) => cause === root.id);
    return box(
      `item dot ${SEVERITY_TONES[root.severity]}`,
      box(
        "problem",
        linkOf(root),
        effects.length > 0 && h("ul", null, effects.map((each) => h("li", null, linkOf(each)))),
        box(
          "next",
          labelOf?.(root),
          !root.message.includes(root.next) && h("code", null, root.next),
          root.severity !== "advice" && root.since !== null && when(root.since),
          root.planned && h("span", null, `planned: ${root.planned.kind}`),
        ),
      ),
    );
  });
}

/** @param {Problem} problem */
export function textOf({ message, detail }) {
  return detail ? `${message}: ${detail}` : message;
}

/** @param {Problem} problem */
function linkOf(problem) {
  const route = routeOf(problem);
  return route ? link(route, textOf(problem)) : textOf(problem);
}

/** @param {Problem} problem */
function routeOf({ code, subject: { kind, name, app } }) {
  if (app) return url`apps/${app}` + (kind === "volume" ? "/volumes" : TABS[code] ?? "");
  switch (kind) {
    case "member": {
      const member = members().find((each) => each.name === name);
      return member && url`members/${member.id}`;
    }
    case "program":
      return url`services/${name}`;
    case "queue":
      return url`queues/${name}` + (code === "DEAD_JOBS" ? "/dead" : "");
    case "backups":
      return "backups";
    case "channel":
      return "alerts";
    case "schedule":
      return "schedules";
    case "transactions":
      return "transactions";
    default:
      return undefined;
  }
}
