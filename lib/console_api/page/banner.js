// The sentence about the cluster's health, and what the loss of a host would do to applications.
import { useQuery } from "./api.js";
import { h } from "./libraries.js";
import { acceptsDeploys } from "./store.js";

/** @import { Query } from "./api.js" */
/** @import { AppList, AppView } from "../../hosting/apps/protocol/mod.ts" */
/** @import { ClusterHealth } from "../../messaging/client/surveys/mod.ts" */

/** Names that a sentence lists; the rest are counted. */
const NAMED = 3;
/** Milliseconds between looks at the applications, while the members stay the same. */
const APPS_MS = 5_000;

/** @param {{ health: ClusterHealth }} props It is only about the members and their quorum. */
export function Banner({ health }) {
  const asks = health.level !== "bad" && acceptsDeploys();
  const pace = { pauseMs: () => APPS_MS, version: `${health.alive} ${health.mayFail}` };
  /** @type {Query<AppList>} */
  const query = useQuery(asks && "apps", undefined, undefined, pace);
  const warnings = warningsOf(query, health);
  const isPending = asks && !query.data && health.level === "good";
  const level = warnings.length > 0 ? "doubtful" : isPending ? "neutral" : health.level;
  return h(
    "h2",
    { id: "health", class: `notice ${level}`, "data-level": level },
    health.sentence,
    warnings.map((warning) => h("b", null, warning)),
  );
}

/**
 * @param {Query<AppList>} query
 * @param {ClusterHealth} health
 */
function warningsOf({ data, error }, { mayFail }) {
  const apps = data?.apps ?? [];
  if (error || apps.some(({ live, risks }) => live !== null && risks === undefined)) {
    return ["It is not known whether the applications would survive the loss of a member"];
  }
  const warnings = [];
  // A program that runs nowhere has no risks, which must not read as safety.
  const absent = (/** @type {AppView} */ { placement }) =>
    placement.filter(({ wanted, missing }) => wanted > 0 && missing >= wanted);
  const down = apps.filter((app) =>
    app.isHeld || absent(app).some(({ unknown, starting }) => !unknown && !starting)
  );
  if (down.length > 0) warnings.push(`All or part of ${namesOf(down, "and")} is not running`);
  const unsure = apps.filter((app) => !down.includes(app) && absent(app).length > 0);
  if (unsure.length > 0) {
    warnings.push(`All or part of ${namesOf(unsure, "and")} is starting, or has not reported`);
  }
  // A first host needs no warning, unless the sentence about the quorum says that it may fail.
  const exposed = apps.filter((app) =>
    (!app.awaitsHosts || mayFail > 0) && vitalMembers(app).length > 0
  );
  if (exposed.length > 0) {
    const hosts = exposed.flatMap(vitalMembers);
    const isOneHost = new Set(hosts.map(({ id }) => id)).size === 1;
    const victims = namesOf(exposed, isOneHost ? "and" : "or");
    warnings.push(`All or part of ${victims} stops if ${namesOf(hosts, "or")} fails`);
  }
  return warnings;
}

/** @param {AppView} app */
function vitalMembers({ risks }) {
  return risks.filter(({ effect }) => effect === "stops").map(({ member }) => member);
}

/**
 * @param {readonly { name: string }[]} subjects
 * @param {string} conjunction
 */
function namesOf(subjects, conjunction) {
  const all = [...new Set(subjects.map(({ name }) => name))].sort();
  const names = all.length > NAMED + 1
    ? [...all.slice(0, NAMED), `${all.length - NAMED} others`]
    : all;
  const last = names.pop();
  return names.length === 0 ? last : `${names.join(", ")} ${conjunction} ${last}`;
}
