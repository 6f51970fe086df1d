import { isInteger, isJsonObject, messageOf, type Millis } from "../../core/mod.ts";
import { endGroup } from "./group_exit.ts";
import { groupSignals } from "./process_group.ts";
import { processTable } from "./process_table.ts";

/** Milliseconds after a start at which the record is written again: wrappers fork late. */
const REFRESH_MS: readonly Millis[] = [250, 2_000, 10_000, 60_000];

/** A process group, as the file has it. */
interface RecordedGroup {
  readonly leader: number;
  readonly stopTimeoutMs: Millis;
  /** The identity of the node's process. */
  readonly owner: unknown;
  /** The identities of the group's processes. */
  readonly members: readonly unknown[];
}

/**
 * Keeps a node's process groups in its data directory, so that it can end them after a crash.
 *
 * A group is signalled only if a recorded process, known by pid and start time, is still in it. The
 * file needs no fsync: no process survives a crash of the machine.
 */
export class GroupRecord {
  readonly #path: string;
  readonly #warn: (message: string) => void;
  /** The stop timeouts of the running groups, by leader. */
  readonly #groups = new Map<number, Millis>();
  #timers: ReturnType<typeof setTimeout>[] = [];
  #saved: Promise<void> = Promise.resolve();
  #isSaveQueued = false;
  #hasWarned = false;

  constructor(directory: string, warn: (message: string) => void) {
    this.#path = `${directory}/muster.pids`;
    this.#warn = warn;
  }

  /** Ends the groups of the previous run. Never rejects. */
  async endOrphans(): Promise<void> {
    try {
      const recorded: unknown = JSON.parse(Deno.readTextFileSync(this.#path));
      const rows = await processTable();
      const orphans = [recorded].flat().filter(isRecordedGroup).filter((
        { leader, owner, members },
      ) =>
        // A copy of a data directory names the programs of a node that may still run.
        !rows.some(({ identity }) => identity === owner) &&
        rows.some(({ group, identity }) => group === leader && members.includes(identity))
      );
      await Promise.all(orphans.map(({ leader, stopTimeoutMs }) => {
        const signals = groupSignals();
        if (signals === undefined) throw new Error("that needs the permission --allow-run=kill");
        this.#warn(`Stopping process group ${leader}, left over from this node's previous run`);
        return endGroup(signals, leader, false, stopTimeoutMs);
      }));
      await this.#save();
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return;
      this.#warn(`Cannot stop the programs listed in ${this.#path}: ${messageOf(error)}`);
    }
  }

  /** Records a group that was just started. */
  add(leader: number, stopTimeoutMs: Millis): void {
    this.#groups.set(leader, stopTimeoutMs);
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers = REFRESH_MS.map((ms) => setTimeout(() => this.#save(), ms));
    void this.#save();
  }

  /** Forgets a group that is gone. A stale entry matches nothing, so only the last one writes. */
  async remove(leader: number): Promise<void> {
    this.#groups.delete(leader);
    if (this.#groups.size > 0) return;
    for (const timer of this.#timers) clearTimeout(timer);
    await this.#save();
  }

  #save(): Promise<void> {
    if (this.#isSaveQueued) return this.#saved;
    this.#isSaveQueued = true;
    return this.#saved = this.#saved.then(() => this.#write()).catch((error) => {
      if (this.#hasWarned || error instanceof Deno.errors.NotFound) return;
      this.#hasWarned = true;
      this.#warn(`Cannot record programs, to stop them after a crash: ${messageOf(error)}`);
    });
  }

  async #write(): Promise<void> {
    this.#isSaveQueued = false;
    if (this.#groups.size === 0) return Deno.removeSync(this.#path);
    const rows = await processTable();
    const owner = rows.find(({ pid }) => pid === Deno.pid)?.identity;
    const groups = [...this.#groups].map(([leader, stopTimeoutMs]): RecordedGroup => {
      const members = rows.filter(({ group }) => group === leader).map(({ identity }) => identity);
      return { leader, stopTimeoutMs, owner, members };
    });
    Deno.writeTextFileSync(`${this.#path}.new`, JSON.stringify(groups), { mode: 0o600 });
    Deno.renameSync(`${this.#path}.new`, this.#path);
  }
}

function isRecordedGroup(value: unknown): value is RecordedGroup {
  // To `kill`, group 0 is our own and group 1 is every process.
  return isJsonObject(value) && isInteger(value["leader"], 2) &&
    isInteger(value["stopTimeoutMs"]) && Array.isArray(value["members"]);
}
