import {
  DEPLOYS_TAG,
  DISK_SERVICE,
  type DiskReport,
  type DiskRequest,
} from "../../../hosting/apps/protocol/mod.ts";
import type { FailoverClient } from "../../../messaging/client/mod.ts";
import { askEach } from "../../../messaging/client/surveys/mod.ts";
import { ClusterError, findOnlyMember, isLive, type Millis } from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import { type MemberView, readMembersView } from "../../../base/wire/mod.ts";
import { DISK_REQUEST_MS } from "./limits.ts";

type DiskReply<Op> = Op extends "usage" ? DiskReport : boolean;

/** What the members have answered, in the order of their names. */
export interface DiskAnswers<Reply> {
  /** The members that have served the request. */
  readonly done: readonly { readonly id: string; readonly name: string; readonly reply: Reply }[];
  /** The others, including those that are down. */
  readonly failed: readonly {
    readonly id: string;
    readonly name: string;
    readonly error: string;
  }[];
}

/**
 * Sends a request to each member with `--deploys`, or only to `node`. It needs no quorum.
 *
 * @throws {ClusterError} `FORBIDDEN` if the token lacks the right.
 *
 * @internal
 */
export async function askDisks<Op extends DiskRequest["op"]>(
  client: Pick<FailoverClient, "call" | "request">,
  request: DiskRequest & { op: Op },
  node?: string,
  timeoutMs: Millis = DISK_REQUEST_MS,
): Promise<DiskAnswers<DiskReply<Op>>> {
  const { members } = readMembersView(await client.request({ type: "members" }, { timeoutMs }));
  const chosen = node === undefined ? members.filter(runsApps) : [findOnlyMember(members, node)];
  const { answers, silent } = await askEach({ timeoutMs }, chosen, async ({ id, state }) => {
    if (!isLive(state)) throw new ClusterError("UNREACHABLE", "it is down");
    const send: Send = (service, body) => client.call({ service, node: id, body, timeoutMs });
    return await DISK_SERVICE.call<Op>(request, send)
      .catch((error) => Promise.reject(explained(ClusterError.from(error))));
  });
  const refusal = silent.find(({ error }) => error.code === "FORBIDDEN");
  if (refusal !== undefined && answers.length === 0) throw refusal.error;
  return {
    done: answers.map(({ member, answer }) => ({ ...member, reply: answer as DiskReply<Op> })),
    failed: silent.map(({ member, error }) => ({ ...member, error: error.message }))
      .sort((a, b) => a.name.localeCompare(b.name)),
  };
}

function runsApps({ tags, removed, superseded }: MemberView): boolean {
  return DEPLOYS_TAG in tags && !removed && !superseded;
}

function explained(error: ClusterError): ClusterError {
  if (error.code === "NOT_SUPPORTED") {
    return new ClusterError(error.code, "without --deploys, it stores only the cluster's state");
  }
  if (error.code !== "TIMEOUT") return error;
  return new ClusterError("TIMEOUT", "it did not answer in time; try again, or raise --timeout");
}
