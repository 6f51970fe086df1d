/**
 * Finds the programs whose hosts are all down, so that the proxy can fail their requests instead of
 * holding them for a worker that will not come.
 */
import { isLive, type Millis, type NodeId } from "../../../base/core/mod.ts";
import type { SharedProgram } from "../../web/mod.ts";
import { MEMBER_RETURN_MS } from "./limits.ts";

/** A member's state, and for how long it has had it. */
export interface HostState {
  /** The membership state, like `alive`. Absent if this node has not heard of the member yet. */
  readonly state: string | undefined;
  /** The time since the state last changed or, without a state, since this node started. */
  readonly forMs: Millis;
}

/** Marks the programs for which no worker can be expected, because all their hosts are down. */
export function withOutages(
  programs: readonly SharedProgram[],
  stateOf: (member: NodeId) => HostState,
): SharedProgram[] {
  return programs.map((program) => {
    const { hosts = [] } = program;
    const isDown = hosts.length > 0 && !hosts.map(stateOf).some(isUpOrExpectedBack);
    return isDown ? { ...program, isDown } : program;
  });
}

/**
 * A member that left gracefully or is still unknown may be restarting, so it gets a grace period.
 */
function isUpOrExpectedBack({ state = "", forMs }: HostState): boolean {
  return isLive(state) || (state !== "dead" && forMs < MEMBER_RETURN_MS);
}
