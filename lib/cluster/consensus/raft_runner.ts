import { type Clock, MachineRunner, type Millis } from "../../base/core/mod.ts";
import type { Consensus, ConsensusEffect, ConsensusInput } from "./raft/mod.ts";

const NO_INPUT: ConsensusInput = { type: "batch", inputs: [] };

/** What the runner needs of the Raft driver. */
export interface RaftDriver {
  perform(effect: ConsensusEffect): void;
  /** Called when this process has not run for that long. */
  stalled(stalledMs: Millis): void;
}

/** Runs Raft. If its timer is over a heartbeat late, Raft is told that this process was stalled. */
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
    // A late tick is put off for one turn of the event loop, so that the messages which arrived
    // during the stall are read before any timeout fires.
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
