import { ClusterError, lacksAdmin, type NodeId } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import { STREAM_TIMEOUT_MS } from "../../../base/streams/mod.ts";
import type { AppDependencies } from "../dependencies.ts";
import {
  type AppView,
  checkVotersIsolate,
  EXEC_SERVICE,
  type ExecRequest,
  type ExecResult,
  type TunnelResult,
} from "../protocol/mod.ts";
import { COMMAND_SERVICE, ISOLATED_COMMAND_SERVICE } from "../sync.ts";
import { chooseOnceReported } from "./choose_member.ts";

/**
 * Checks an operator's command, and connects its stream to the member that is to run it.
 *
 * @param show asks the master about an application. Without it, the command runs on this node.
 */
export async function relayCommand(
  node: HostNode,
  { membership, rpc }: Pick<AppDependencies, "membership" | "rpc">,
  show: ((app: string) => Promise<AppView>) | undefined,
  request: ExecRequest,
  { rights, principal, pipe, signal }: ServedCall,
): Promise<ExecResult | TunnelResult> {
  const { app, program, member, tunnel } = request;
  if (pipe === undefined) throw new ClusterError("BAD_REQUEST", `${EXEC_SERVICE.name} is a stream`);
  const isRestricted = lacksAdmin(rights);
  if (isRestricted && show !== undefined) checkMembers(await show(app));
  // With `admin`, a named member needs no master, so that commands can be run without a quorum.
  const { id, name } = member !== undefined
    ? membership.directory.findOnly(member)
    : show === undefined
    ? node.self
    : await chooseOnceReported(node.ports.clock, { program, self: node.id, signal }, () =>
      show(app));
  // The other member logs the command line, but it may not be trusted to.
  const action = `${tunnel ? `tunnel ${app}/${program}` : `exec ${app}`} on ${name}`;
  node.events.emit({ event: "action", principal: principal ?? null, request: action, status: 202 });
  const options = { principal, pipe, signal, timeoutMs: STREAM_TIMEOUT_MS };
  return await (isRestricted ? ISOLATED_COMMAND_SERVICE : COMMAND_SERVICE).call(
    request,
    (service, body) => rpc.client.call(id as NodeId, { service, body, ...options }),
  );
}

/** What a command leaves in a build cache or a shared volume can reach the other members. */
function checkMembers({ members, approved }: AppView): void {
  const known = members.map((member) => ({
    ...member,
    isTrusted: member.state !== "unapproved" && !approved.some(({ id }) => id === member.id),
    isPresent: member.state !== "away",
  }));
  checkVotersIsolate("A token without admin", known);
}
