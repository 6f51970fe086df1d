import type { NamedMember } from "../../apps/mod.ts";
import { ClusterError, isLive, retry, supersededOf } from "../../../base/core/mod.ts";
import type { Member } from "../../../cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import { CLUSTER_OWNER } from "../../secrets/mod.ts";
import type { AgreedTable } from "../../../cluster/state/mod.ts";
import { openStream } from "../../../base/streams/mod.ts";
import type { BackupRecord, BackupSettings, BackupsTable, BackupsWrite } from "../backups_table.ts";
import type { BackupsParts } from "../dependencies.ts";
import { decodeProgress, type ProgressChunk } from "../job_progress.ts";
import { LOCK_RETRY_MS, PROGRESS_MS, REPOSITORY_LOCK_MS } from "../limits.ts";
import { BACKUP_JOBS_SERVICE, type Job, type JobResult } from "../jobs.ts";
import type { RepositoryAccess } from "../protocol/mod.ts";
import { isFault, Restic, type ResticHost } from "../repository/mod.ts";
import type { Archiving } from "./archiving.ts";
import type { Task } from "./tasks.ts";

/** What the master works with. */
export interface BackupsDependencies extends BackupsParts {
  readonly node: NodeContext;
  readonly table: AgreedTable<BackupsTable, BackupsWrite>;
  /** This cluster's id. */
  readonly cluster: string;
  /** Aborted when this node is no longer the master. */
  readonly over: AbortSignal;
  /** The ids of the volumes that a run is storing now, and since when. */
  readonly saving: Map<string, number>;
  readonly archives: Archiving;
  host(): Promise<ResticHost>;
}

/** The stored repository. */
export interface Stored {
  readonly settings: BackupSettings;
  readonly access: RepositoryAccess;
  /** Whether it was stored before `ca --rotate --stolen`. */
  readonly isExposed: boolean;
}

/** Changes the table. Tasks write one at a time, so only another master can interfere. */
export async function write(
  { table, over }: BackupsDependencies,
  fields: Partial<BackupRecord>,
): Promise<void> {
  const { revision: base } = await table.read();
  over.throwIfAborted();
  await table.propose({ type: "backups-write", base, fields });
}

/** The master's time, in whole Unix milliseconds. */
export function wallTime({ node }: BackupsDependencies): number {
  return Math.floor(node.ports.clock.wallTime());
}

/** Decrypts the repository's credentials. */
export async function storedRepository({ table, secrets }: BackupsDependencies): Promise<Stored> {
  const { settings } = (await table.read()).record;
  const { value, isExposed = false } = (await secrets.writer.export())
    .find(({ app, name }) => app === CLUSTER_OWNER && name === settings?.secret) ?? {};
  if (settings && value) return { settings, access: JSON.parse(value), isExposed };
  throw new ClusterError("BAD_REQUEST", "No repository is set up: run muster backups setup");
}

/** The members that have not been removed or replaced. */
export function membersOf({ membership }: BackupsDependencies): Member[] {
  const all = membership.members();
  const replaced = supersededOf(all);
  return all.filter(({ id, removed }) => !removed && !replaced.has(id));
}

/** One task's access to a repository, here and through the other members. */
export class Session {
  readonly dependencies: BackupsDependencies;
  readonly task: Task;
  readonly restic: Restic;
  readonly #access: RepositoryAccess;

  private constructor(
    dependencies: BackupsDependencies,
    task: Task,
    access: RepositoryAccess,
    restic: Restic,
  ) {
    this.dependencies = dependencies;
    this.task = task;
    this.restic = restic;
    this.#access = access;
  }

  /** By default, for the stored repository. */
  static async open(
    dependencies: BackupsDependencies,
    task: Task,
    given?: RepositoryAccess,
  ): Promise<Session> {
    const access = given ?? (await storedRepository(dependencies)).access;
    return new Session(
      dependencies,
      task,
      access,
      new Restic(await dependencies.host(), access, task.signal),
    );
  }

  /** The members that may vote, and are up. */
  get voters(): Member[] {
    return membersOf(this.dependencies)
      .filter(({ id, state }) => isLive(state) && this.dependencies.keys.mayVote(id));
  }

  /**
   * Has a member do a job, whose transfer is shown as `step`. An error names the member.
   *
   * @param onReplay called with each report of the phase `replay`.
   */
  async ask<Given extends Job>(
    { id, name }: NamedMember,
    job: Given,
    step?: string,
    onReplay?: () => void,
  ): Promise<JobResult<Given["op"]>> {
    const { keys, rpc, node: { ports: { clock } } } = this.dependencies;
    const { signal, tell } = this.task;
    try {
      if (keys.isCompromised) throw new Error("the compromised CA is still being replaced");
      if (!keys.mayVote(id)) throw new Error("only a member that may vote can use the repository");
      const request = { ...job as Job, access: this.#access };
      await using stream = openStream({ signal }, (all) => {
        // Without a clock, a stream to this member itself would get no credit.
        all.pipe.watchIdle(clock, BACKUP_JOBS_SERVICE.name);
        return BACKUP_JOBS_SERVICE.call(
          request,
          (service, body) => rpc.client.call(id, { service, body, ...all }),
        );
      });
      for await (const chunk of stream) {
        const progress = decodeProgress(chunk as ProgressChunk);
        if (progress.phase === "replay") onReplay?.();
        else if (step) tell(step, progress.bytes, progress.totalBytes);
      }
      return await stream.result as JobResult<Given["op"]>;
    } catch (error) {
      signal.throwIfAborted();
      const { message, details: { fault } = {} } = ClusterError.from(error);
      throw new ClusterError("FAILED", `on ${name}, ${message}`, {
        details: { fault: fault ?? null },
      });
    }
  }

  /**
   * Repeats work while the repository is locked. Only the machine of a killed restic can tell that
   * its lock is stale, so all are asked.
   */
  whenUnlocked<Result>(work: () => Promise<Result>, waitMs = REPOSITORY_LOCK_MS): Promise<Result> {
    const { clock } = this.dependencies.node.ports;
    let giveUpAt: number | undefined;
    return retry(clock, async (failures) => {
      if (failures > 0) {
        giveUpAt ??= clock.now() + waitMs;
        await Promise.allSettled(this.voters.map((each) => this.ask(each, { op: "unlock" })));
      }
      return await work();
    }, {
      pauseMs: PROGRESS_MS,
      longestPauseMs: LOCK_RETRY_MS,
      signals: [this.task.signal],
      shouldRetry: (error) => {
        if (!isFault(error, "locked")) return false;
        this.task.tell("waiting for a lock on the repository");
        return clock.now() < (giveUpAt ?? Infinity);
      },
    });
  }
}
