import { type AppRecord, releaseOf, rolloutOf } from "../../apps/mod.ts";
import { ClusterError, RESERVED_TAG_PREFIX } from "../../core/mod.ts";
import { CLUSTER_OWNER, type ExportedSecret } from "../../secrets/mod.ts";
import type { Saved } from "../member/mod.ts";
import type { BackedUpMember, Omission } from "../protocol/mod.ts";
import {
  type Manifest,
  MANIFEST_FILE,
  reasonOf,
  releasePart,
  type Run,
  STATE_FILE,
  TAG,
  tagged,
  tagsOf,
  volumePart,
} from "../repository/mod.ts";
import { type RecordedVolume, volumesOf } from "../status.ts";
import { membersOf, type Session } from "./session.ts";
import { openStateFile } from "./state_file.ts";

const IN_ETCD: Omission = {
  part: "keys",
  reason:
    "keys, leases, locks, policies, routes, roles and transaction decisions are in etcd, so " +
    "use etcdctl snapshot",
};
const IN_POSTGRES: Omission = {
  part: "queues",
  reason: "queues, jobs, workflows, schedules and cron runs are in PostgreSQL, so back that up",
};

/** Stores the parts of one run. Any but the state may fail, which makes the run partial. */
export class RunContents {
  readonly #session: Session;
  readonly #run: Pick<Run, "number" | "startedAt">;
  readonly #previous: Run | undefined;
  /** The snapshot of each part. */
  readonly #saved = new Map<string, string>();
  readonly #missed: Omission[] = [];
  readonly #notes: string[] = [];

  /** The releases of `previous` are reused, unless they have changed. */
  constructor(session: Session, run: Pick<Run, "number" | "startedAt">, previous: Run | undefined) {
    this.#session = session;
    this.#run = run;
    this.#previous = previous;
  }

  /** The state comes first, so a restore repeats a job rather than loses its effect. */
  async save(about: Pick<Manifest, "ancestors" | "everyMs" | "keep">): Promise<Manifest> {
    const session = this.#session;
    const { state, backends, certificates } = session.ground;
    const { apps, secrets } = await session.whenUnlocked(() => this.#saveState());
    const members = await this.#members();
    const live = apps.filter(({ live }) => live !== null);
    for (const record of live) {
      await this.#attempt(releasePart(record.name), (part) => this.#saveRelease(part, record));
    }
    for (const { name } of apps.filter(rolloutOf)) {
      this.#notes.push(`${name} was in a rollout: its volumes may be ahead of its live release`);
    }
    const volumes = apps.flatMap(volumesOf);
    const wanted = volumes.filter(({ leftOut }) => leftOut === undefined);
    await this.#saveVolumes(wanted);
    const manifest: Manifest = {
      ...{ format: 1, ...about, members, secrets, missed: this.#missed, notes: this.#notes },
      certificates: await certificates.store.export()
        .catch((error) => this.#miss("certificates", error) ?? null),
      releases: live.map((record) => (
        {
          app: record.name,
          release: Number(record.live?.release),
          files: String(releaseOf(record, record.live)?.files.id),
        }
      )),
      volumes: wanted.flatMap(({ app, name, volume: { id, holder } }) =>
        holder ? { app, name, id, holder } : []
      ),
      leftOut: volumes.flatMap(({ app, name, leftOut: reason }) =>
        reason ? { part: volumePart(app, name), reason } : []
      ).concat(state.log ? [] : IN_ETCD, backends.queues ? IN_POSTGRES : []),
    };
    await this.#saveManifest(manifest);
    return manifest;
  }

  async #saveState(): Promise<{ apps: readonly AppRecord[]; secrets: ExportedSecret[] }> {
    const { ground, restic, task } = this.#session;
    task.tell("state");
    const { bytes, apps } = await openStateFile(ground);
    // The versions that the state names are kept for a minute after they are replaced.
    const all = (await ground.secrets.writer.export()).filter(({ app }) => app !== CLUSTER_OWNER);
    this.#saved.set("state", await restic.store(STATE_FILE, this.#tags("state"), bytes));
    const secrets = all.flatMap(({ value, ...row }) =>
      value === undefined
        ? this.#miss(`secret:${row.app}/${row.name}`, "its value is corrupt") ?? []
        : { ...row, value }
    );
    return { apps, secrets };
  }

  async #members(): Promise<BackedUpMember[]> {
    const { ground, voters } = this.#session;
    const tidies = ![...ground.apps.records.values()].flatMap(volumesOf)
      .some(({ volume }) => volume.replacement);
    return await Promise.all(
      membersOf(ground).map(async ({ id, name, tags }) => {
        const described = voters.some((each) => each.id === id) &&
          await this.#session.ask({ id, name }, { op: "describe", tidies }).catch((error) =>
            void this.#notes.push(`Backups fail if ${name} becomes the master: ${reasonOf(error)}`)
          );
        if (described && described.versionProblem) {
          this.#notes.push(`On ${name}, ${described.versionProblem}`);
        }
        const own = Object.entries(tags).filter(([key]) => !key.startsWith(RESERVED_TAG_PREFIX));
        const packages = described ? described.packages : [];
        return { name, tags: Object.fromEntries(own), mayVote: ground.keys.mayVote(id), packages };
      }),
    );
  }

  async #saveRelease(part: string, record: AppRecord): Promise<Saved> {
    const { files } = releaseOf(record, record.live) as AppRecord["releases"][number];
    const known = this.#previous?.parts.get(part);
    const kept = record.releases.filter(({ wasLive }) => wasLive).map((each) => each.files.id);
    const isKnown = known && tagged(known, "files")[0] === files.id &&
      kept.every((id) => tagged(known, "kept").includes(id));
    if (isKnown) return { snapshot: known.id };
    const tags = this.#tags(part, { files: files.id, kept, bytes: files.bytes });
    const job = { op: "save-release", app: record.name, files, tags } as const;
    const { driver } = await this.#session.ground.apps.onMaster();
    let failure: unknown = "no member that has its files is up";
    for (const host of driver.roster.hosts().filter((each) => each.isTrusted && each.isPresent)) {
      try {
        return await this.#session.ask(host, job, part);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Each member stores one at a time. */
  async #saveVolumes(volumes: readonly RecordedVolume[]): Promise<void> {
    const byHolder = Map.groupBy(volumes, ({ volume }) => volume.holder?.id);
    await Promise.all(
      byHolder.values().map(async (own) => {
        for (const each of own) {
          await this.#attempt(
            volumePart(each.app, each.name),
            (part) => this.#saveVolume(part, each),
          );
        }
      }),
    );
  }

  async #saveVolume(part: string, { app, name, volume, options }: RecordedVolume): Promise<Saved> {
    const { driver } = await this.#session.ground.apps.onMaster();
    const { id, epoch, holder, movingTo } = volume;
    const host = holder && driver.roster.host(holder.id);
    if (movingTo) throw new Error(`it is being moved to ${movingTo.name}`);
    if (!host?.isPresent) throw new Error(`it is on ${holder?.name}, which is down or gone`);
    const release = (await driver.read()).get(app)?.live?.release ?? 0;
    const tags = this.#tags(part, { volume: id, epoch, release });
    const job = { op: "save-volume", app, name, volume, options, tags } as const;
    return await this.#session.ask(host, job, part);
  }

  async #saveManifest(manifest: Manifest): Promise<void> {
    const { restic, task } = this.#session;
    const tags = this.#tags("manifest", {
      started: this.#run.startedAt,
      has: [...this.#saved].map(([part, snapshot]) => `${part}@${snapshot.slice(0, 16)}`),
      missed: this.#missed.map(({ part }) => part),
    });
    const bytes = new TextEncoder().encode(JSON.stringify(manifest));
    task.tell("manifest");
    await this.#session.whenUnlocked(() => restic.storeWhole(MANIFEST_FILE, tags, bytes));
  }

  async #attempt(part: string, save: (part: string) => Promise<Saved>): Promise<void> {
    try {
      const { snapshot, note } = await this.#session.whenUnlocked(() => save(part));
      this.#saved.set(part, snapshot);
      if (note !== undefined) this.#notes.push(reasonOf(`In ${part}, ${note}`));
    } catch (error) {
      this.#miss(part, ClusterError.from(error));
    }
  }

  #miss(part: string, error: unknown): undefined {
    this.#missed.push({ part, reason: reasonOf(error) });
  }

  #tags(part: string, more: Parameters<typeof tagsOf>[0] = {}): string[] {
    const { cluster } = this.#session.ground;
    return [TAG, ...tagsOf({ cluster, run: this.#run.number, part, ...more })];
  }
}
