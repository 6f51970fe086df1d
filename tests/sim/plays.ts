import { runSeed } from "../cluster/consensus/raft/simulation.ts";
import { AGREEMENT_SCENARIOS, playAgreement } from "./agreement_scenarios.ts";
import { CALLING_SCENARIOS, playCalling } from "./calling_scenarios.ts";
import { GROUP_SCENARIOS, playGroup } from "./group_scenarios.ts";
import { MACHINE_SCENARIOS, playMachines } from "./machine_scenarios.ts";
import { playPolicies, POLICY_SCENARIOS } from "./policy_scenarios.ts";
import { playQueues, QUEUE_SCENARIOS } from "./queue_scenarios.ts";
import { play, SCENARIOS } from "./scenarios.ts";
import { playServing, SERVING_SCENARIOS } from "./serving_scenarios.ts";
import { playWorkflows, WORKFLOW_SCENARIOS } from "./workflow_scenarios.ts";
import { EVENT_SCENARIOS } from "./event_scenarios.ts";

/** One scenario with one seed. */
export interface Run {
  readonly name: string;
  readonly seed: number;
  readonly nodes: number;
}

/** Scenarios that are played in one way. */
interface Group {
  /** What they are of, for people. */
  readonly title: string;
  readonly names: readonly string[];
  /** Plays one of them; gives the milliseconds that it simulated. */
  play(run: Run): Promise<number>;
}

/** Raft without a node round it. */
const CONSENSUS = "machines: consensus";

/** All that can be played. */
export const GROUPS: readonly Group[] = [
  {
    title: "Membership",
    names: Object.keys(SCENARIOS),
    play: async ({ name, seed, nodes }) => (await play(name, seed, nodes)).world.now,
  },
  {
    title: "Agreement",
    names: Object.keys(AGREEMENT_SCENARIOS),
    play: async ({ name, seed, nodes }) => (await playAgreement(name, seed, nodes)).world.now,
  },
  {
    title: "Programs that serve, on three nodes",
    names: Object.keys(SERVING_SCENARIOS),
    play: async ({ name, seed }) => (await playServing(name, seed)).cluster.world.now,
  },
  {
    title: "Programs that run on one member at a time, of five",
    names: Object.keys(GROUP_SCENARIOS),
    play: async ({ name, seed }) => (await playGroup(name, seed)).cluster.world.now,
  },
  {
    title: "Callers and handlers, on three to five nodes",
    names: Object.keys(CALLING_SCENARIOS),
    play: async ({ name, seed }) => (await playCalling(name, seed)).cluster.world.now,
  },
  {
    title: "Queues and schedules, on three durable nodes",
    names: Object.keys(QUEUE_SCENARIOS),
    play: ({ name, seed }) => playQueues(name, seed),
  },
  {
    title: "Workflows, on three durable nodes",
    names: WORKFLOW_SCENARIOS,
    play: ({ name, seed }) => playWorkflows(name, seed),
  },
  {
    title: "Events, on four nodes",
    names: Object.keys(EVENT_SCENARIOS),
    play: async ({ seed }) => (await EVENT_SCENARIOS["events under faults"](seed)).world.now,
  },
  {
    title: "Who is to be refused, on a secured cluster of five",
    names: Object.keys(POLICY_SCENARIOS),
    play: async ({ name, seed }) => (await playPolicies(name, seed)).world.now,
  },
  {
    title: "Membership's machine alone",
    names: Object.keys(MACHINE_SCENARIOS),
    play: ({ name, seed, nodes }) => Promise.resolve(playMachines(name, seed, nodes).now),
  },
  {
    title: "Consensus' machine alone, as many members as the seed says",
    names: [CONSENSUS],
    play({ seed }) {
      const { violation, simulatedMs } = runSeed({ seed, syncsInBackground: seed % 2 === 0 });
      return violation === undefined ? Promise.resolve(simulatedMs) : Promise.reject(violation);
    },
  },
];

/** Plays one run; gives the milliseconds that it simulated. */
export async function playRun(run: Run): Promise<number> {
  const group = GROUPS.find(({ names }) => names.includes(run.name));
  if (group === undefined) throw new RangeError(`There is no scenario "${run.name}"`);
  return await group.play(run);
}
