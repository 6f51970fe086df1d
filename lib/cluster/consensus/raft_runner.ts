import { type Clock, MachineRunner, type Millis } from "../../base/core/mod.ts";
import type { Consensus, ConsensusEffect, ConsensusInput } from "./raft/mod.ts";

const NO_INPUT: ConsensusInput = { type: "batch", inputs: [] };

/** What the runner needs of the Raft driver. */
export interface RaftDriver {
  perform(effect: ConsensusEffect): void;
  /** Called when this process has not run for that long. */
  stalled(stalledMs: Millis): void;
}

/** Runs Raft, and tells it when this process was stalled: its timer is a heartbeat late. */
export function raftRunner(
  clock: Clock,
  consensus: Consensus,
  heartbeatMs: Millis,
  driver: RaftDriver,
): MachineRunner<ConsensusInput, ConsensusEffect> {
  let dueAt: Millis | undefined;
  let isTickDeferred = false;
  const handle = (now: Millis, input: ConsensusInput): ConsensusEffect[] => {
    const lateMs = now - (dueAt ?? now);
    const isStalled = lateMs > heartbeatMs;
    if (isStalled) driver.stalled(lateMs);
    // A late tick waits once for the next turn, by which the connections have been read.
    if (input.type === "tick") isTickDeferred = isStalled && !isTickDeferred;
    const given = input.type === "tick" && isTickDeferred ? NO_INPUT : input;
    const effects = consensus.handle(now, isStalled ? afterStall(lateMs, given) : given);
    // A follower wakes early, or it would not notice a stall that ends just after its timeout.
    const deadline = consensus.nextDeadline();
    dueAt = deadline && Math.max(now, Math.min(deadline, now + 2 * heartbeatMs));
    return effects;
  };
  const machine = { handle, nextDeadline: () => dueAt };
  return new MachineRunner(clock, machine, { type: "tick" }, driver.perform);
}

function afterStall(stalledMs: Millis, input: ConsensusInput): ConsensusInput {
  const inputs = input.type === "batch" ? input.inputs : [input];
  return { type: "batch", inputs: [{ type: "stalled", stalledMs }, ...inputs] };
}
