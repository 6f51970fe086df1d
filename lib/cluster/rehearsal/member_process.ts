import { GOSSIP_RECORDS, type Millis, type NodeId } from "../../base/core/mod.ts";
import {
  type Membership,
  type MembershipInput,
  type Profile,
  retransmitLimit,
} from "../membership/swim/mod.ts";
import { Alarm, type DriftingClock, SimProcess, type SimWorld } from "../../base/simulation/mod.ts";

/** One run of a simulated member: a membership machine with its own clock. */
export class MemberProcess extends SimProcess {
  /** Its node id, which changes with each restart. */
  readonly id: NodeId;
  /** Its state machine. */
  readonly machine: Membership;
  /** Its local clock. */
  readonly clock: DriftingClock;
  /** Fires at the machine's next deadline. */
  readonly alarm: Alarm;
  /** Messages sent, and their bytes as frames if `measuresBytes` is on. */
  readonly sent = { messages: 0, bytes: 0 };

  /** `ticked` is called when the machine's next deadline is due. */
  constructor(
    world: SimWorld,
    identity: { number: number; generation: number },
    parts: { machine: Membership; clock: DriftingClock },
    ticked: (process: MemberProcess) => void,
  ) {
    const { number, generation } = identity;
    super(world, number, generation);
    this.id = processId(number, generation);
    this.machine = parts.machine;
    this.clock = parts.clock;
    this.alarm = new Alarm(world, () => ticked(this));
  }
}

/** A member's node id. Later generations have greater ids, as with UUIDv7. */
export function processId(number: number, generation: number): NodeId {
  const last = (generation * 0x100_0000 + number).toString(16).padStart(12, "0");
  return `01900000-0000-7000-8000-${last}`;
}

/** A member's address, which is the same across restarts. */
export function processAddress(number: number): string {
  return `10.0.${number >> 8}.${number & 255}:8001`;
}

/** Probe periods until all light members have started probing. */
const LIGHT_PERIODS = 2;

/** How long the initial gossip takes to die down. Light members have none. */
export function formationMs(
  profile: Readonly<Profile>,
  nodes: number,
  isLight: boolean,
): Millis {
  if (isLight) return LIGHT_PERIODS * profile.probeIntervalMs;
  const rounds = nodes * retransmitLimit(profile, nodes) / (GOSSIP_RECORDS * profile.gossipFanout);
  return (rounds * 1.2 + 10) * profile.gossipIntervalMs + 2 * profile.probeIntervalMs;
}

/** Joins every member, giving it the records of all others. */
export function joinAll(
  processes: readonly MemberProcess[],
  input: (process: MemberProcess, input: MembershipInput) => void,
): void {
  const records = processes.map(({ machine }) => machine.selfRecord());
  for (const process of processes) {
    const members = records.filter((record) => record.id !== process.id);
    input(process, { type: "join", members });
  }
}
