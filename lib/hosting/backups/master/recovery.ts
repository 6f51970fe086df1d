import { type NamedMember, releaseOf } from "../../apps/mod.ts";
import { DEPLOYS_TAG } from "../../apps/protocol/mod.ts";
import { copyOn, named } from "../../apps/volumes/mod.ts";
import { backoffMs, isLive, type Millis } from "../../../base/core/mod.ts";
import { NO_RUNS, scheduleOf } from "../backups_table.ts";
import { LONGEST_RECOVERY_RETRY_MS, RECOVERY_RETRY_MS } from "../limits.ts";
import type { PendingPart, RepositoryAccess } from "../protocol/mod.ts";
import {
  historyOf,
  readManifest,
  reasonOf,
  type RecoveryOrder,
  releasePart,
  runsOf,
  volumePart,
} from "../repository/mod.ts";
import { storeRepository } from "./credentials.ts";
import { replaceVolume } from "./reading.ts";
import { agesOf } from "./run.ts";
import { type BackupsDependencies, membersOf, Session, write } from "./session.ts";
import type { Task } from "./tasks.ts";

/** Something that is left to fetch. */
interface Step extends PendingPart {
  fetch(task: Task): Promise<void>;
}

/**
 * Fetches what `muster restore --from` has not: first the secrets and certificates, then releases
 * and volumes. What is left follows from the records, so another master carries on.
 */
export class Recovery {
  /** From the restored node, until it is stored. */
  order: RecoveryOrder | undefined;
  readonly #dependencies: BackupsDependencies;
  /** The member that has fetched each application's releases. */
  readonly #fetched = new Map<string, string>();
  readonly #failures = new Map<string, { count: number; retryAt: Millis; problem: string }>();

  constructor(dependencies: BackupsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether the order has been stored, which is the first write to the table. */
  get hasBegun(): boolean {
    return this.#dependencies.table.copy.revision > 0;
  }

  get pending(): PendingPart[] {
    return this.#steps().map(({ fetch: _fetch, ...step }) => {
      const problem = step.problem ?? this.#failures.get(step.part)?.problem;
      return { ...step, ...problem && { problem } };
    });
  }

  /** The work that can be done now, if any. */
  next(): ((task: Task) => Promise<object>) | undefined {
    const { table, hold, node: { ports: { clock } } } = this.#dependencies;
    const steps = this.#steps();
    // Until programs start, only one member has a release, and may yet be lost.
    if (steps.length === 0 && table.copy.record.recovery !== null && !hold.isHeld) {
      return async () => await write(this.#dependencies, { recovery: null }) ?? {};
    }
    const step = steps.find(({ part, problem }) =>
      problem === undefined && clock.now() >= (this.#failures.get(part)?.retryAt ?? 0)
    );
    return step && (async (task) => {
      const count = this.#failures.get(step.part)?.count ?? 0;
      this.#failures.delete(step.part);
      task.tell(step.part);
      await step.fetch(task).catch((error) => {
        const pauseMs = backoffMs(RECOVERY_RETRY_MS, LONGEST_RECOVERY_RETRY_MS, count);
        const failure = { retryAt: clock.now() + pauseMs, problem: reasonOf(error) };
        this.#failures.set(step.part, { ...failure, count: count + 1 });
      });
      return {};
    });
  }

  /** Stores a waiting order with another address or other credentials, as when its own fail. */
  async beginWith(task: Task, given: RepositoryAccess): Promise<void> {
    await this.#dependencies.table.read();
    const { order, hasBegun } = this;
    if (order === undefined || hasBegun || !this.#dependencies.hold.isHeld) return;
    const { repository, password } = order.access;
    const kept = repository === given.repository ? order.access : password && { password };
    await this.#begin(task, { ...order, access: { ...kept, ...given } });
  }

  #steps(): Step[] {
    const { table: { copy: { record: { recovery } } }, hold } = this.#dependencies;
    if (!this.hasBegun && hold.isHeld) {
      const { order } = this;
      const problem = !order &&
        "waiting for the member on which muster restore --from has run. " +
          "After a restore from a file, there is nothing to wait for";
      const fetch = (task: Task) => this.#begin(task, order as RecoveryOrder);
      return [{ part: "secrets", ...problem && { problem }, fetch }];
    }
    if (recovery === null) return [];
    return [
      ...recovery.releases.flatMap((each) => this.#releaseStep(each) ?? []),
      ...recovery.volumes.flatMap((each) => this.#volumeStep(each) ?? []),
    ];
  }

  async #begin(task: Task, { access, ...recovery }: RecoveryOrder): Promise<void> {
    const dependencies = this.#dependencies;
    const session = await Session.open(dependencies, task, access);
    const { id } = await session.restic.identify();
    let problem = "the repository does not have that backup: restore a later one";
    const runs = runsOf(await session.restic.snapshots((skipped) => problem = skipped));
    const run = historyOf(runs, [recovery.from]).find(({ number }) => number === recovery.from.run);
    if (run === undefined) throw new Error(problem);
    const manifest = await readManifest(session.restic, run.manifest);
    const { secrets, certificates, ancestors } = manifest;
    if (!dependencies.hold.isHeld) {
      throw new Error("muster resume --force has given up the recovery");
    }
    await dependencies.secrets.writer.import(secrets);
    // The number of certificates that fit depends on the cluster's version.
    await dependencies.version.read();
    const omitted = certificates ? await dependencies.certificates.store.import(certificates) : 0;
    if (omitted > 0) {
      const message = `This cluster has no room for ${omitted} of the backup's certificates`;
      dependencies.node.events.emit({ event: "warning", code: "FAILED", message });
    }
    const lineage = [...ancestors, recovery.from];
    const fields = {
      ...NO_RUNS,
      ...agesOf(dependencies, historyOf(runs, lineage)),
      lineage,
      recovery,
    };
    await storeRepository(dependencies, access, { id, ...scheduleOf(manifest) }, fields);
  }

  /** One member fetches the files, and the others get them from it as in a deploy. */
  #releaseStep({ app, files, snapshot }: RecoveryOrder["releases"][number]): Step | undefined {
    const record = this.#dependencies.apps.records.get(app);
    const live = record && releaseOf(record, record.live)?.files;
    const hosts = this.#hosts();
    const isFetched = hosts.some(({ id }) => id === this.#fetched.get(app));
    if (record === undefined || live?.id !== files || isFetched) return undefined;
    const part = releasePart(app);
    const host = hosts[(this.#failures.get(part)?.count ?? 0) % hosts.length] as NamedMember;
    const releases = [live, ...record.releases.map(({ files }) => files)];
    const fetch = async (task: Task) => {
      const session = await Session.open(this.#dependencies, task);
      await session.ask(host, { op: "fetch-release", app, releases, snapshot }, part);
      this.#fetched.set(app, host.id);
    };
    const problem = hosts.length === 0 && "no member that may vote has --deploys";
    return { part, app, fetch, ...problem && { problem } };
  }

  #volumeStep(source: RecoveryOrder["volumes"][number]): Step | undefined {
    const { app, name, holder, member } = source;
    const { apps } = this.#dependencies;
    if (named(apps.records.get(app)?.volumes, name)?.holder?.id !== holder) return undefined;
    const host = this.#hosts().find((each) => each.name === member);
    const restore = `muster volume restore ${app}/${name} --to`;
    const fetch = async (task: Task) => {
      const { target } = await (await apps.onMaster()).restores.plan({ app, name }, host?.id);
      if (copyOn(target, { app, name })) {
        throw new Error(
          `${member} has files of it, which may be newer: run muster volume adopt ${app}/${name} ` +
            `${member} to use them, or ${restore} ${member}`,
        );
      }
      await replaceVolume(await Session.open(this.#dependencies, task), source, target);
    };
    const problem = !host &&
      `no member ${member} that may vote is up with --deploys: add it, or run ${restore} NODE`;
    return { part: volumePart(app, name), app, fetch, ...problem && { problem } };
  }

  #hosts(): NamedMember[] {
    return membersOf(this.#dependencies).filter(({ id, state, tags }) =>
      isLive(state) && DEPLOYS_TAG in tags && this.#dependencies.keys.mayVote(id)
    );
  }
}
