import {
  type Address,
  ClusterError,
  formatAddress,
  isAddress,
  isInteger,
  isJsonObject,
  type Message,
  parseAddress,
} from "../../base/core/mod.ts";
import { type LogEnd, majority, RULES } from "../consensus/raft/mod.ts";
import type { SelfDescription } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { helloMessage, type LocalIdentity, resolveAll } from "../../base/transport/mod.ts";
import type { BootstrapPlan } from "./bootstrap_plan.ts";
import { type ForcedCluster, forceNewCluster, logEndIn, votersIn } from "./force_new_cluster.ts";
import { parseJoined } from "./join.ts";
import type { JoinAnswer } from "./join_machine.ts";
import { joinRound } from "./join_round.ts";
import type { KeptIdentity } from "./kept_identity.ts";
import { FORCE_ASK_MS, FORCE_ASKS } from "./limits.ts";

/**
 * Performs `--force-new-cluster`, if requested, after checking that the cluster is really lost.
 *
 * It refuses if the other members have a master or would form a quorum with this node. Forcing
 * would remove them and lose their writes, perhaps because of a flag left in a unit file or a
 * single partitioned node. It also refuses if a reachable member has a newer log.
 *
 * @throws {ClusterError} `BAD_REQUEST` in those cases, `REMOVED` if this node was removed from the
 * cluster, or what `forceNewCluster` throws.
 */
export async function forceWhereLost(
  { ports, store }: Pick<NodeContext, "ports" | "store">,
  { self, life, engine, queues }: Pick<LocalIdentity, "self" | "life" | "engine" | "queues">,
  { cluster, members }: Pick<KeptIdentity, "cluster" | "members">,
  { forceNewCluster: isForced, join }: Pick<BootstrapPlan, "forceNewCluster" | "join">,
  member: SelfDescription,
): Promise<ForcedCluster | undefined> {
  if (isForced !== true) return undefined;
  const { id } = self;
  const present = new Map([[id, self.name]]);
  const own = logEndIn(store);
  let latest = { end: own, who: "" };
  const hello = helloMessage({
    role: "member",
    channel: "control",
    cluster,
    node: self,
    engine,
    queues,
  });
  const ask = (address: string): Promise<JoinAnswer[]> =>
    joinRound(ports, {
      ...{ id, life, hello, addresses: [parseAddress(address)], otherwise: "ask-again" },
      request: () => ({ type: "join", id: 1, member }),
      admitted: (link, { node }, joined) => {
        const { leadership: { leader } } = parseJoined(joined, link);
        present.set(node.id, node.name);
        const end = parseLogEnd(joined);
        if (!RULES.isUpToDate(latest.end, end)) {
          latest = { end, who: `${node.name} (${node.address})` };
        }
        // The member may still name a dead master, or this node's previous process.
        const isGone = joined["masterAlive"] === false || leader === id;
        if (leader === undefined || isGone) throw noMaster();
        throw notLost(`has a master, according to ${node.name} (${node.address})`);
      },
      isOver: () => false,
      attempted: () => {},
    }, { withinMs: FORCE_ASK_MS });
  const named = await resolveAll(ports, join);
  const answers = await Promise.all(othersIn(members, named, self.address).map(ask));
  for (const answer of answers.flat()) {
    if (answer.outcome !== "refused") continue;
    if (answer.error.code === "REMOVED" || answer.error.code === "BAD_REQUEST") throw answer.error;
  }
  const voters = votersIn(store);
  const here = voters.filter((voter) => present.has(voter));
  if (voters.length > 1 && here.length >= majority(voters.length)) {
    const names = here.map((voter) => present.get(voter)).join(", ");
    throw notLost(`has ${here.length} of ${voters.length} voters here (${names}), which is enough`);
  }
  if (voters.length > 1 && latest.end !== own) throw hasLater(latest.who);
  return forceNewCluster(store, id);
}

/** The remembered and listed addresses of other members. */
function othersIn(members: readonly unknown[], join: readonly Address[], own: string): string[] {
  const remembered = members.map((member) => isJsonObject(member) ? member["address"] : undefined);
  const all = new Set([...remembered.filter(isAddress), ...join.map(formatAddress)]);
  all.delete(own);
  return [...all].slice(0, FORCE_ASKS);
}

function noMaster(): ClusterError {
  return new ClusterError("NO_QUORUM", "There is no master there either");
}

/** The log end in a `joined` reply; 0 if the member reported none. */
function parseLogEnd({ lastIndex, lastTerm }: Message): LogEnd {
  return isInteger(lastIndex) && isInteger(lastTerm)
    ? { lastIndex, lastTerm }
    : { lastIndex: 0, lastTerm: 0 };
}

function hasLater(who: string): ClusterError {
  return new ClusterError(
    "BAD_REQUEST",
    `${who} has newer writes than this node, which --force-new-cluster would lose: force that ` +
      "node instead, and start this one with an empty directory. To recover from this directory " +
      "anyway, stop that node first",
  );
}

function notLost(why: string): ClusterError {
  return new ClusterError(
    "BAD_REQUEST",
    "--force-new-cluster is for a cluster that has lost most of its voters, but this one " +
      `${why}: start this node without the flag. To recover from this directory anyway, stop ` +
      "the others first",
  );
}
