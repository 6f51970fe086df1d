import {
  BLOCKED_TAG,
  formatAge,
  type Millis,
  type NodeId,
  RESERVED_TAG_PREFIX,
} from "../../../base/core/mod.ts";
import type { MembersView, MemberView } from "../../../base/wire/mod.ts";
import { QUORUM_READ_MS, WAN_QUORUM_READ_MS } from "./limits.ts";

/** Failed members that the summary names; the rest are counted. */
const NAMED = 3;

/** A cluster's health, derived from its member list. */
export interface ClusterHealth {
  /** `bad`: writes are impossible; `doubtful`: some member is not alive; `good`: all are alive. */
  readonly level: "good" | "doubtful" | "bad";
  /** A one-sentence summary. Member names in it are not sanitized. */
  readonly sentence: string;
  /** Members that are alive or suspect. */
  readonly alive: number;
  /** Members that are alive or dead, and stopped voters. */
  readonly members: number;
  /** How many more voters may fail before writes become impossible. */
  readonly mayFail: number;
  /** The master, unless there is none. */
  readonly master: NodeId | null;
}

/** Assesses a cluster for `members`, `top` and the web console. `now` is in Unix milliseconds. */
export function clusterHealth(view: MembersView, now: number): ClusterHealth {
  const members = view.members.filter(({ state, role, superseded, removed }) =>
    state !== "guest" && (state !== "left" || role === "voter") && superseded !== true &&
    removed !== true
  );
  const living = members.filter(isLiving);
  const voters = members.filter(({ role }) => role === "voter" || role === "master");
  const majority = Math.floor(voters.length / 2) + 1;
  const stalled = voters.filter((voter) => isLiving(voter) && BLOCKED_TAG in voter.tags);
  // With the etcd backend there are no voters, so any member may fail.
  const spare = (view.stateIn === undefined ? voters.filter(isLiving).length : living.length) -
    stalled.length - majority;
  const master = living.find(({ id }) => id === view.master);
  const gone = members.filter((member) => member.state !== "alive");
  const isBad = master === undefined || spare < 0;
  const parts = [
    livingText(members, living, gone),
    ...stalled.map(({ name }) => `the disk of ${name} is stalled`),
  ];
  if (master === undefined) {
    parts.push(
      view.stateIn === undefined
        ? "there is no master, and nothing can be written"
        : `there is no master: one will be elected within seconds if ${view.stateIn} answers`,
    );
  } else parts.push(masterText(master, view, now));
  if (!isBad) parts.push(spareText(view, members, voters, spare));
  else if (master !== undefined) {
    parts.push(stalled.length > 0 ? "nothing can be written" : "a majority of the voters is gone");
  }
  return {
    level: isBad ? "bad" : gone.length + stalled.length > 0 ? "doubtful" : "good",
    sentence: parts.join("; "),
    alive: living.length,
    members: members.length,
    mayFail: isBad ? 0 : spare,
    master: master?.id ?? null,
  };
}

function isLiving({ state }: MemberView): boolean {
  return state === "alive" || state === "suspect";
}

function livingText(
  members: readonly MemberView[],
  living: readonly MemberView[],
  gone: readonly MemberView[],
): string {
  if (members.length === 0) return "The node has not joined a cluster yet";
  if (members.length === 1 && gone.length === 0) return "The only member is alive";
  if (gone.length === 0) return `All ${members.length} members are alive`;
  const named = gone.slice(0, NAMED).map(({ name, state }) =>
    `${name} is ${state === "left" ? "stopped" : state}`
  );
  const more = gone.length - named.length;
  const rest = more === 0 ? "" : `, and ${more} more ${more === 1 ? "is" : "are"} suspect or dead`;
  const are = living.length === 1 ? "is" : "are";
  return `${living.length} of ${members.length} members ${are} alive: ${named.join(", ")}${rest}`;
}

function masterText({ name }: MemberView, { masterSince }: MembersView, now: number): string {
  const since = masterSince === undefined ? NaN : Date.parse(masterSince);
  return Number.isNaN(since)
    ? `${name} is the master`
    : `${name} has been the master for ${formatAge(now - since)}`;
}

function spareText(
  { stateIn }: MembersView,
  members: readonly MemberView[],
  voters: readonly MemberView[],
  spare: number,
): string {
  const [only] = voters;
  if (stateIn !== undefined) return `the state is in ${stateIn}`;
  // A member may be the only home of an application, which a member list does not show.
  const hasDeploys = members.some(({ tags }) => `${RESERVED_TAG_PREFIX}deploys` in tags);
  const count = spare === 1 ? "one" : spare;
  if (spare > 0) return `any ${count} may fail${hasDeploys ? " without losing the quorum" : ""}`;
  return voters.length === 1 && members.length > 1
    ? `without ${only?.name} nothing can be written`
    : members.length === 1
    ? "add two members to tolerate a failure"
    : "no other may fail";
}

/**
 * The timeout of the quorum read that `muster health` and `/readyz` use, for the timing `profile`
 * in a node's status.
 */
export function quorumReadMs(profile: unknown): Millis {
  return profile === "wan" ? WAN_QUORUM_READ_MS : QUORUM_READ_MS;
}

/** The time of a view by its own node's clock, or `fallback` if that node is too old to say. */
export function timeOfView({ time }: MembersView, fallback: number): number {
  const told = Date.parse(time ?? "");
  return Number.isNaN(told) ? fallback : told;
}
