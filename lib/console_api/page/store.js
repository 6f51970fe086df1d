// The state that all views share. The page renders again whenever it changes.

/** @import { MembersDocument, NumbersView } from "../../messaging/client/surveys/mod.ts" */
/** @import { Action as Right } from "../../base/core/mod.ts" */
/** @import { Action } from "./actions.js" */

/**
 * @typedef {object} Session
 * @property {string | null} principal
 * @property {string[]} rules
 * @property {{ id: string, name: string }} node
 * @property {string} version
 *
 * @typedef {object} ClusterEvent
 * @property {string} id
 * @property {string} event
 * @property {string} time
 * @property {string} text
 * @property {{ id: string }} [member]
 * @property {string} [program]
 *
 * @typedef {object} Store
 * @property {Session} [session]
 * @property {MembersDocument} [cluster]
 * @property {NumbersView} [numbers]
 * @property {MembersDocument["health"]} [health]
 * @property {ClusterEvent[]} events Newest first.
 * @property {number} clockOffsetMs How far the node's clock is ahead of the browser's.
 * @property {number} changes Counts finished actions, so that views reload their data.
 * @property {number} visits Counts the links followed to or from a filter, which reset the view.
 * @property {string} outage Why the data is stale; empty while it is live.
 * @property {{ error: string, retry: () => void } | null} [login] Set while a token is needed.
 * @property {Action | null} [pending] The action that awaits confirmation.
 * @property {{ tone: string, text: string, command: string } | null} [toast]
 */

/** @type {Store} */
export const store = { events: [], clockOffsetMs: 0, changes: 0, visits: 0, outage: "" };

/** @param {Partial<Store>} changes */
export function update(changes) {
  Object.assign(store, changes);
  dispatchEvent(new Event("storechange"));
}

/**
 * Whether the token has a right. This only disables controls: the node checks every request.
 *
 * @param {Right} right
 * @param {string} [name]
 */
export function may(right, name) {
  return (store.session?.rules ?? []).some((rule) => {
    const [action, ...rest] = rule.split(":");
    if (action !== right) return action === "admin" || (action === "deploy" && right === "see");
    const pattern = rest.join(":");
    return name === undefined ||
      (pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern);
  });
}

/**
 * The rights that the token lacks for something, as in "consume:mail or operate". It is empty if
 * the token has one of them.
 *
 * @param {readonly Right[]} rights
 * @param {string} [name] What the rights other than `operate` apply to.
 */
export function lacking(rights, name) {
  const nameFor = (/** @type {Right} */ right) => right === "operate" ? undefined : name;
  if (rights.some((right) => may(right, nameFor(right)))) return "";
  return rights.map((right) => nameFor(right) ? `${right}:${name}` : right).join(" or ");
}

/** The filter of the current view. It follows the route in the URL, as in `#state?prefix=a`. */
export function currentFilter() {
  return new URLSearchParams(/\?.*/.exec(location.hash)?.[0]);
}

/** @param {Record<string, string>} filter Empty values are left out. */
export function queryOf(filter) {
  return `${new URLSearchParams(Object.entries(filter).filter(([, value]) => value !== ""))}`;
}

/** @param {Record<string, string>} filter Replaces the current one, without a step in the history. */
export function setFilter(filter) {
  const query = queryOf(filter);
  history.replaceState(null, "", (location.hash.split("?")[0] ?? "") + (query && `?${query}`));
  update({});
}

/** The current members, with the metrics of those that answer. */
export function members() {
  const numbers = new Map(store.numbers?.members.map((each) => [each.member.id, each.numbers]));
  return (store.cluster?.members ?? []).filter(({ state }) => state !== "guest").map((member) => ({
    ...member,
    numbers: member.state === "dead" ? null : numbers.get(member.id),
  }));
}

/** Whether any member accepts deploys. */
export function acceptsDeploys() {
  return members().some(({ tags }) => "muster.deploys" in tags);
}

/** Whether the cluster is secured. */
export function isSecured() {
  return Boolean(store.session?.principal);
}
