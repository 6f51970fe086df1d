/**
 * Serves the master's two-phase commit requests on a member: to vote, to apply a decision, or to
 * act on one of its databases. A `gid` identifies a branch, one participant's share of a
 * transaction.
 */
import { ClusterError, messageOf } from "../../base/core/mod.ts";
import type { LazyRoles } from "./lazy_roles.ts";
import type { MemberReply, MemberRequest } from "./envelopes.ts";
import { parseGid, possibleGids } from "./protocol/mod.ts";
import type { ResourceKeeper } from "./resource_keeper.ts";

interface Dependencies {
  readonly roles: LazyRoles;
  /** This node's databases, by resource name. */
  readonly keepers: () => ReadonlyMap<string, ResourceKeeper>;
}

/**
 * Passes a request to `host`, which tracks this node's branches, or to the database that it names.
 */
export async function serveAsMember(
  { roles, keepers }: Dependencies,
  request: MemberRequest,
): Promise<MemberReply> {
  const { host, finishers } = roles.loaded ?? await roles.load();
  if (request.op === "prepare") {
    return await host.prepare(request.gid).catch((cause) => {
      // A failed vote does not say which database refused, and most drivers drop the database's
      // hint. So the error lists every setting that is known to prevent two-phase commit.
      const obstacles = [...keepers().values()].flatMap((it) => it.twoPhaseObstacle ?? []);
      if (obstacles.length === 0) throw cause;
      const message = `${messageOf(cause)} (${obstacles.join("; ")})`;
      throw new ClusterError("TX_ABORTED", message, { cause });
    });
  }
  if (request.op === "staged") return await host.staged(request.gid);
  if (request.op === "tell") return await host.tell(request.gid, request.decision, request);
  const keeper = keepers().get(request.resource);
  const jobs = finishers.get(request.resource);
  if (keeper === undefined || jobs === undefined) {
    throw new ClusterError("UNAVAILABLE", `There is no resource "${request.resource}"`);
  }
  switch (request.op) {
    case "finish":
      return await keeper.finish(request.gid, request.decision);
    case "verify":
      return await keeper.verify(request.gid);
    case "committed":
      return await keeper.resource.committed(possibleGids(parseGid(request.gid)?.id as string));
    case "jobs-committed":
      return await jobs.committed(request);
    case "jobs-fingerprint":
      return await keeper.resource.jobs.fingerprint();
    case "jobs-fence":
      return await jobs.fence(request);
    case "jobs-recover":
      return await jobs.recover(request);
    case "jobs-prune":
      return await jobs.prune(request);
  }
}
