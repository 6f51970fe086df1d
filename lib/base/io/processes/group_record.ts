import {
  isInteger,
  isJsonObject,
  messageOf,
  type Millis,
  STOP_SIGNALS,
  type StopSignal,
} from "../../core/mod.ts";
import { readWholeText } from "../../whole_files/mod.ts";
import { endGroup } from "./group_exit.ts";
import { type GroupSignals, groupSignals } from "./process_group.ts";
import { processTable } from "./process_table.ts";
import { TopDownStop } from "./top_down_stop.ts";

/** Milliseconds after a start at which the record is written again: wrappers fork late. */
const REFRESH_MS: readonly Millis[] = [250, 2_000, 10_000, 60_000];

/** A running process group, and how to stop it. */
export interface RunningGroup {
  /** How long its processes have between the stop signal and SIGKILL. */
  readonly stopTimeoutMs: Millis;
  /** The process id of its guard. */
  readonly guard: number | undefined;
  /** Its `stopSignal`, if it has one. */
  readonly signal: StopSignal | undefined;
  /** See `StopPolicy.isProcessOne`. */
  readonly isProcessOne: boolean | undefined;
}

/** A process group, as the file has it. */
interface RecordedGroup {
  readonly leader: number;
  readonly stopTimeoutMs: Millis;
  /** Its `stopSignal`, if it has one. */
  readonly signal?: unknown;
  readonly isProcessOne?: unknown;
  /** The identity of the node's process. */
  readonly owner: unknown;
  /** The identity of its guard. Absent without `sh`. */
  readonly guard?: unknown;
  /** The identities of the group's processes. */
  readonly members: readonly unknown[];
}

/**
 * Keeps a node's process groups in its data directory. After a crash, its next run waits until
 * their guards have stopped them, and stops those that have no guard.
 *
 * A group is signalled only if its guard still runs or a recorded process is still in it, each
 * known by pid and start time. The file needs no fsync: no process survives a crash of the machine.
 */
export class GroupRecord {
  readonly #path: string;
  readonly #warn: (message: string) => void;
  /** The running groups, by leader. */
  readonly #groups = new Map<number, RunningGroup>();
  #timers: ReturnType<typeof setTimeout>[] = [];
  #saved: Promise<boolean> = Promise.resolve(true);
  #isSaveQueued = false;
  #hasWarned = false;

  /** Keeps the record in that data directory. */
  constructor(directory: string, warn: (message: string) => void) {
    this.#path = `${directory}/muster.pids`;
    this.#warn = warn;
  }

  /** Ends the groups of the previous run. Never rejects. */
  async endOrphans(): Promise<void> {
    try {
      const recorded: unknown = JSON.parse(readWholeText(this.#path));
      const rows = await processTable();
      const running = new Set<unknown>(rows.map(({ identity }) => identity));
      const orphans = [recorded].flat().filter(isRecordedGroup).filter((
        { leader, owner, guard, members },
      ) =>
        // A copy of a data directory names the programs of a node that may still run.
        !running.has(owner) &&
        rows.some(({ group, identity }) =>
          group === leader && (running.has(guard) || members.includes(identity))
        )
      );
      await Promise.all(orphans.map(async (orphan) => {
        const { leader, stopTimeoutMs, guard } = orphan;
        const signals = groupSignals();
        if (signals === undefined) throw new Error("that needs the permission --allow-run=kill");
        this.#warn(`Stopping process group ${leader}, left over from this node's previous run`);
        if (!running.has(guard)) await sendStopSignal(signals, orphan);
        await endGroup(signals, leader, true, stopTimeoutMs);
      }));
      await this.#save();
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return;
      this.#warn(`Cannot stop the programs listed in ${this.#path}: ${messageOf(error)}`);
    }
  }

  /** Records a group. Resolves to whether the file has it. */
  add(leader: number, group: RunningGroup): Promise<boolean> {
    this.#groups.set(leader, group);
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers = REFRESH_MS.map((ms) => setTimeout(() => this.#save(), ms));
    return this.#save();
  }

  /** Forgets a group that is gone. A stale entry matches nothing, so only the last one writes. */
  async remove(leader: number): Promise<void> {
    this.#groups.delete(leader);
    if (this.#groups.size > 0) return;
    for (const timer of this.#timers) clearTimeout(timer);
    await this.#save();
  }

  #save(): Promise<boolean> {
    if (this.#isSaveQueued) return this.#saved;
    this.#isSaveQueued = true;
    return this.#saved = this.#saved.then(() => this.#write()).then(() => true, (error) => {
      if (this.#hasWarned || error instanceof Deno.errors.NotFound) return false;
      this.#hasWarned = true;
      this.#warn(`Cannot record programs, to stop them after a crash: ${messageOf(error)}`);
      return false;
    });
  }

  async #write(): Promise<void> {
    this.#isSaveQueued = false;
    if (this.#groups.size === 0) return await Deno.remove(this.#path);
    const rows = await processTable();
    const identities = new Map<number | undefined, string>(
      rows.map(({ pid, identity }) => [pid, identity]),
    );
    const byGroup = Map.groupBy(rows, ({ group }) => group);
    const owner = identities.get(Deno.pid);
    const groups = [...this.#groups].map(([leader, { guard, ...stop }]): RecordedGroup => {
      const members = byGroup.get(leader)?.map(({ identity }) => identity) ?? [];
      return { leader, ...stop, owner, guard: identities.get(guard), members };
    });
    await Deno.writeTextFile(`${this.#path}.new`, JSON.stringify(groups), { mode: 0o600 });
    await Deno.rename(`${this.#path}.new`, this.#path);
  }
}

/** A signal to the group of a process 1 would end its sandbox, and so kill it at once. */
async function sendStopSignal(signals: GroupSignals, group: RecordedGroup): Promise<void> {
  const signal = STOP_SIGNALS.find((each) => each === group.signal) ?? "SIGTERM";
  const isSent = group.isProcessOne === true &&
    await new TopDownStop(group.leader, signal).begin().catch(() => false);
  if (!isSent) await signals.send(group.leader, signal);
}

function isRecordedGroup(value: unknown): value is RecordedGroup {
  // To `kill`, group 0 is our own and group 1 is every process.
  return isJsonObject(value) && isInteger(value["leader"], 2) &&
    isInteger(value["stopTimeoutMs"]) && Array.isArray(value["members"]);
}
