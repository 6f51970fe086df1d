/**
 * Rehearsals: membership machines in the simulated world (`lib/base/simulation`), to preview how a
 * cluster reacts to faults. Pure: a seed gives the same run on any machine.
 *
 *     faults ──► Rehearsal ──inputs──► MemberProcess: Membership, a clock of its own
 *                  │   ▲                    │
 *                  │   └─ MessageNetwork ◄──┘ effects
 *                  ▼
 *               Timeline ──► summarize, plot
 *
 * Time is in milliseconds since the cluster formed. A run starts with all members knowing each
 * other; the gossip for that is neither simulated in detail nor counted.
 *
 * Above two hundred, members are *light*: the machines are the same, but their rosters
 * (`LightRoster`) are copy-on-write over one `SharedView`. Ten thousand then form in two seconds.
 *
 * @module
 */
export { type ProfileName, PROFILES } from "../membership/swim/mod.ts";
export { type Fault, schedule } from "./fault.ts";
export { MemberProcess, processAddress, processId } from "./member_process.ts";
export { keptBytes, rehearsalBytes, type RehearsalSize } from "./memory.ts";
export { plot, type PlotOptions } from "./plot.ts";
export type { RehearsalOptions } from "./options.ts";
export { Rehearsal } from "./rehearsal.ts";
export { type Detection, summarize, type Summary } from "./summary.ts";
export { type Belief, type Mark, Timeline } from "./timeline.ts";
