// What needs an operator's attention, each with the view that explains it.
import { url } from "./api.js";
import { box, link, toneOf } from "./components.js";
import { plural } from "./format.js";
import { members, store } from "./store.js";

/** @import { AppView } from "../../apps/protocol/mod.ts" */
/** @import { QueueInfo } from "../../queues/protocol/mod.ts" */
/** @import { TxSummary } from "../../transactions/protocol/mod.ts" */

/** @typedef {{ tone: string, route?: string, text: string }} Problem */

/** The age in milliseconds at which a decided but unfinished transaction is reported. */
const STUCK_MS = 30_000;
/** The tab of an application that explains each kind of problem. */
const TABS = {
  rollout: "releases",
  member: "",
  placement: "placement",
  cron: "cron",
  volume: "volumes",
  certificate: "",
  note: "releases",
};

/** @param {Problem[]} problems Failures come first. */
export function problemList(problems) {
  return problems.toSorted((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"))
    .map(({ tone, route, text }) => box(`item dot ${tone}`, route ? link(route, text) : text));
}

/**
 * @param {AppView} app
 * @returns {Problem[]}
 */
export function appProblems({ name, problems }) {
  return problems?.map(({ kind, level, message }) => ({
    tone: level,
    route: url`apps/${name}` + (TABS[kind] ? `/${TABS[kind]}` : ""),
    text: message,
  })) ?? [{
    tone: "doubtful",
    route: url`apps/${name}/releases`,
    text: "The master's version is too old to report problems",
  }];
}

/**
 * @param {readonly AppView[]} apps Their own problems already name some crash loops.
 * @returns {Problem[]}
 */
export function memberProblems(apps) {
  /** @type {(id: string, program: string) => boolean} */
  const isNamed = (id, program) =>
    apps.some((app) =>
      app.problems && program.startsWith(`${app.name}/`) &&
      app.members.some((each) => each.id === id && each.state === "current" && each.problem)
    );
  const lost = members().filter(({ state }) => state !== "alive").map(({ id, name, state }) => ({
    tone: toneOf(state),
    route: url`members/${id}`,
    text: `${name} is ${state === "left" ? "stopped" : state}`,
  }));
  const looping = members().flatMap(({ id, name, numbers }) =>
    (numbers?.crashLooping ?? []).filter((program) => !isNamed(id, program)).map((program) => ({
      tone: "bad",
      route: url`services/${program}`,
      text: `${program} is crash-looping on ${name}`,
    }))
  );
  const unserved = (store.numbers?.web ?? []).filter(({ proxiesDown }) => proxiesDown > 0)
    .map(({ program, proxiesDown }) => ({
      tone: "bad",
      route: url`services/${program}`,
      text: `The proxy of ${program} is down on ${plural(proxiesDown, "member")}`,
    }));
  const failed = (store.numbers?.web ?? [])
    .filter(({ program, failing }) =>
      failing > 0 && !members().some(({ id }) => isNamed(id, program))
    )
    .map(({ program, failing }) => ({
      tone: "bad",
      route: url`services/${program}`,
      text: `${program} has failed its latest requests with 5xx on ${plural(failing, "member")}`,
    }));
  return [...lost, ...looping, ...unserved, ...failed];
}

/**
 * @param {QueueInfo} queue
 * @returns {Problem[]}
 */
export function queueProblems({ name, counts: { dead, ready }, paused, problem, consumers }) {
  const route = url`queues/${name}`;
  const text = `${name} has ${plural(dead, "dead job")}`;
  const found = dead > 0 ? [{ tone: "bad", route: `${route}/dead`, text }] : [];
  if (problem) found.push({ tone: "bad", route, text: `${name}: ${problem}` });
  else if (paused) found.push({ tone: "doubtful", route, text: `${name} is paused` });
  else if (ready > 0 && consumers === 0) {
    const text = `${name} has ${plural(ready, "ready job")} and no consumer`;
    found.push({ tone: "doubtful", route, text });
  }
  return found;
}

/**
 * @param {readonly TxSummary[]} open
 * @returns {Problem[]}
 */
export function transactionProblems(open) {
  const { length } = open.filter(({ state, ageMs }) =>
    toneOf(state) === "bad" || (state !== "active" && ageMs > STUCK_MS)
  );
  const text = plural(length, "stuck transaction");
  return length > 0 ? [{ tone: "bad", route: "transactions", text }] : [];
}
