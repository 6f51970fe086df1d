import { isLive, type Millis, type NodeId } from "../../../base/core/mod.ts";
import type { SharedProgram } from "../../web/mod.ts";
import { MEMBER_RETURN_MS } from "./limits.ts";

/** A member's state, and for how long it has had it. */
export interface HostState {
  /** Absent if gossip has not named the member since this node started. */
  readonly state: string | undefined;
  /** For how long that has been so. */
  readonly forMs: Millis;
}

/** Marks the programs for which no worker can be expected, because all their hosts are down. */
export function withOutages(
  programs: readonly SharedProgram[],
  stateOf: (member: NodeId) => HostState,
): SharedProgram[] {
  return programs.map((program) => {
    const { hosts = [] } = program;
    const isDown = hosts.length > 0 && !hosts.map(stateOf).some(isExpected);
    return isDown ? { ...program, isDown } : program;
  });
}

function isExpected({ state = "", forMs }: HostState): boolean {
  return isLive(state) || (state !== "dead" && forMs < MEMBER_RETURN_MS);
}
