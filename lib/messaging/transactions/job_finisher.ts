import { ClusterError, type Millis, type Ports, Semaphore } from "../../base/core/mod.ts";
import type { JobDatabase, JobMarker } from "../queues/protocol/mod.ts";
import { attemptGid, jobPart, jobPartIn } from "./attempt_ids.ts";
import { parseGid, TX_BATCH } from "./protocol/mod.ts";
import type { Resource } from "./resource_keeper.ts";

/** Fences at once. They can wait for locks, and must leave connections for other statements. */
const FENCES = 2;

/**
 * Learns the outcome of one-phase jobs from one resource. An attempt inserts its gid first and its
 * job's marker last, so once a row with that gid is committed, the attempt has ended for good.
 */
export class JobFinisher implements JobDatabase {
  readonly #resource: Resource;
  readonly #ids: Ports["ids"];
  readonly #fences = new Semaphore(FENCES);

  constructor(resource: Resource, ids: Ports["ids"]) {
    this.#resource = resource;
    this.#ids = ids;
  }

  committed({ jobs }: { jobs: string[] }): Promise<string[]> {
    return this.#resource.jobs.committed(jobs);
  }

  async fence({ job, token }: { job: string; token: string }): Promise<JobMarker | null> {
    if (this.#fences.waiting >= TX_BATCH) {
      throw new ClusterError("OVERLOADED", "too many jobs are in doubt");
    }
    const gid = attemptGid(job, token);
    return await this.#fences.run(async () => {
      await this.#resource.endSession(gid);
      // A commit can be visible before it is durable. A row that is always new flushes it.
      await this.#resource.jobs.insertTombstones([gid, attemptGid(job, this.#ids.next())]);
      return await this.#resource.jobs.marker(job);
    });
  }

  /** The lost deliveries are unknown, but one that was told to commit has a session by now. */
  async recover({ jobs }: { jobs: string[] }): Promise<string[]> {
    const parts = new Set(jobs.map(jobPart));
    for (const gid of await this.#resource.sessions()) {
      if (!parts.has(jobPartIn(parseGid(gid)?.id ?? ""))) continue;
      await this.#resource.endSession(gid);
      await this.#resource.jobs.insertTombstones([gid]);
    }
    return await this.committed({ jobs });
  }

  prune({ epochs, ageMs }: { epochs: string[]; ageMs: Millis }): Promise<boolean> {
    return this.#resource.jobs.prune(epochs, ageMs);
  }
}
