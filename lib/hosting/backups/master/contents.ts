import { backupCommandOf } from "../../apps/config/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../../apps/mod.ts";
import { CLUSTER_VERSION, ClusterError, RESERVED_TAG_PREFIX } from "../../../base/core/mod.ts";
import { noteOnOldMember, PREVIOUS_MANIFEST_FORMAT } from "../../../base/previous_release/mod.ts";
import { CLUSTER_OWNER, type ExportedSecret } from "../../secrets/mod.ts";
import { CONCURRENT_COMMANDS } from "../limits.ts";
import type { JobResult, Saved } from "../jobs.ts";
import type { BackedUpMember, Omission } from "../protocol/mod.ts";
import {
  IMAGE_USERS_TAG,
  type Manifest,
  MANIFEST_FILE,
  MANIFEST_FORMAT,
  partReference,
  reasonOf,
  releasePart,
  type Run,
  TAG,
  tagsOf,
  tornReference,
  volumePart,
} from "../repository/mod.ts";
import { type RecordedVolume, volumesOf } from "../status.ts";
import { historyFields } from "./archives/mod.ts";
import { saveReleases } from "./releases.ts";
import { membersOf, type Session, wallTime, write } from "./session.ts";
import { openStateFile } from "./state_file.ts";
import { saveInTurn } from "./volume_queue.ts";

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

/** The fields of a manifest that are known before the volumes are stored. */
type Inventory = Omit<Manifest, "missed" | "notes">;

/** For each of some parts, its snapshot or its error. */
type Outcomes = JobResult<"save-moment">;

/** Stores the parts of one run. Any but the state may fail, which makes the run partial. */
export class RunContents {
  /** Whether it has missed a part of an application that had changed since the state was stored. */
  isOvertaken = false;
  readonly #session: Session;
  readonly #run: Pick<Run, "number" | "startedAt">;
  readonly #previous: Run | undefined;
  /** Whether the cluster can still roll back to the previous release, which must read this run. */
  readonly #mayRollBack: boolean;
  /** The snapshot of each part. */
  readonly #saved = new Map<string, string>();
  /** For each part that has no snapshot or a torn one, the reason. */
  readonly #missed = new Map<string, string>();
  readonly #leftOut: Omission[] = [];
  /** How many volumes the last interim manifest has. */
  #interimVolumes = 0;
  readonly #notes: string[] = [];
  /** The applications in the state that it has stored. */
  #apps: ReadonlyMap<string, AppRecord> = new Map();

  /** The releases of `previous` are reused, unless they have changed. */
  constructor(session: Session, run: Pick<Run, "number" | "startedAt">, previous: Run | undefined) {
    this.#session = session;
    this.#run = run;
    this.#previous = previous;
    this.#mayRollBack = session.dependencies.version.known < CLUSTER_VERSION;
  }

  /** The state comes first, so a restore repeats a job rather than loses its effect. */
  async save(
    about: Pick<Manifest, "ancestors" | "everyMs" | "keep" | "keepArchiveMs">,
  ): Promise<Manifest> {
    const session = this.#session;
    const { state, backends, certificates } = session.dependencies;
    const { apps, secrets } = await session.whenUnlocked(() => this.#saveState());
    this.#apps = new Map(apps.map((record) => [record.name, record]));
    await this.#discardFetched();
    const members = await this.#members();
    const live = apps.filter(({ live }) => live !== null);
    for (const record of live) {
      const part = releasePart(record.name);
      await this.#attempt(record.name, [part], async () => [await this.#saveRelease(part, record)]);
    }
    for (const { name } of apps.filter(rolloutOf)) {
      this.#notes.push(`${name} was in a rollout: its volumes may be ahead of its live release`);
    }
    const volumes = apps.flatMap(volumesOf);
    const wanted = volumes.filter(({ leftOut }) => leftOut === undefined);
    const inventory: Inventory = {
      format: this.#mayRollBack ? PREVIOUS_MANIFEST_FORMAT : MANIFEST_FORMAT,
      ...about,
      members,
      secrets,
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
      ).concat(this.#leftOut, state.log ? [] : IN_ETCD, backends.queues ? IN_POSTGRES : []),
    };
    await this.#saveVolumes(wanted, inventory);
    session.task.tell("manifest");
    return await this.#saveManifest(inventory);
  }

  async #saveState(): Promise<{ apps: readonly AppRecord[]; secrets: ExportedSecret[] }> {
    const { dependencies, restic, task } = this.#session;
    task.tell("state");
    const file = await openStateFile(dependencies);
    // The versions that the state names are kept for a minute after they are replaced.
    const all = (await dependencies.secrets.writer.export()).filter(({ app }) =>
      app !== CLUSTER_OWNER
    );
    const { snapshot, apps } = await file.store(restic, this.#tags("state"));
    this.#saved.set("state", snapshot);
    const secrets = all.flatMap(({ value, ...row }) =>
      value === undefined
        ? this.#miss(`secret:${row.app}/${row.name}`, "its value is corrupt") ?? []
        : { ...row, value }
    );
    return { apps, secrets };
  }

  /**
   * Has the members delete the downloads of failed restores, unless a restore is in progress.
   * Errors are ignored, since the next run asks again.
   */
  async #discardFetched(): Promise<void> {
    const { dependencies, voters } = this.#session;
    const volumes = [...dependencies.apps.records.values()].flatMap(volumesOf);
    if (volumes.some(({ volume }) => volume.replacement)) return;
    const job = { op: "discard-fetched" } as const;
    await Promise.allSettled(voters.map((each) => this.#session.ask(each, job)));
  }

  async #members(): Promise<BackedUpMember[]> {
    const { dependencies, voters } = this.#session;
    return await Promise.all(
      membersOf(dependencies).map(async ({ id, name, tags }) => {
        const described = voters.some((each) => each.id === id) &&
          await this.#session.ask({ id, name }, { op: "describe" }).catch((error) =>
            void this.#notes.push(`Backups fail if ${name} becomes the master: ${reasonOf(error)}`)
          );
        if (described && described.versionProblem) {
          this.#notes.push(`On ${name}, ${described.versionProblem}`);
        }
        const own = Object.entries(tags).filter(([key]) => !key.startsWith(RESERVED_TAG_PREFIX));
        const packages = described ? described.packages : [];
        return {
          name,
          tags: Object.fromEntries(own),
          mayVote: dependencies.keys.mayVote(id),
          packages,
          ...described && described.servers && { servers: described.servers },
        };
      }),
    );
  }

  async #saveRelease(part: string, record: AppRecord): Promise<Saved> {
    const known = this.#previous?.parts.get(part);
    const request = { record, known, tags: this.#tags(part) };
    const { missed, leftOut, ...saved } = await saveReleases(this.#session, request);
    for (const { part, reason } of missed) this.#miss(part, reason);
    this.#leftOut.push(...leftOut);
    return saved;
  }

  async #saveVolumes(volumes: readonly RecordedVolume[], inventory: Inventory): Promise<void> {
    const { clock } = this.#session.dependencies.node.ports;
    // Each volume counts as missed until it is stored, so that an interim manifest is accurate.
    for (const each of volumes) this.#miss(partOf(each), "it was still being stored");
    let interim: Promise<void> | undefined;
    const onSlow = () => {
      // If this fails, the final manifest makes up for it or reports the same fault.
      interim ??= this.#saveInterim(volumes, inventory).catch(() => {})
        .finally(() => interim = undefined);
    };
    const byHolder = Map.groupBy(volumes, ({ volume }) => volume.holder?.id ?? "");
    await Promise.all([...byHolder.values()].map((own) => {
      const hasCommand = ({ options }: RecordedVolume) => Boolean(backupCommandOf(options));
      // An application's volumes without a command are stored together.
      const groups = Map.groupBy(own, (each) => hasCommand(each) ? partOf(each) : each.app);
      const queue = [...groups.values()].map((group) => {
        const [first] = group as [RecordedVolume];
        const save = (isConcurrent: boolean) =>
          this.#attempt(first.app, group.map(partOf), () => this.#saveGroup(group, isConcurrent));
        return { hasCommand: hasCommand(first), save };
      });
      return saveInTurn(clock, queue, CONCURRENT_COMMANDS, onSlow);
    }));
    await interim;
  }

  /** Makes the volumes that have been stored so far restorable, as a partial run. */
  async #saveInterim(volumes: readonly RecordedVolume[], inventory: Inventory): Promise<void> {
    const { dependencies } = this.#session;
    const stored = volumes.filter((each) => this.#saved.has(partOf(each)));
    if (stored.length === this.#interimVolumes) return;
    await this.#saveManifest(inventory, { interim: 1 });
    this.#interimVolumes = stored.length;
    const backedUpAt = { ...dependencies.table.copy.record.backedUpAt };
    const whole = stored.filter((each) => !this.#missed.has(partOf(each)));
    for (const { volume } of whole) backedUpAt[volume.id] = this.#run.startedAt;
    await write(dependencies, { backedUpAt });
  }

  async #saveGroup(group: readonly RecordedVolume[], isConcurrent: boolean): Promise<Outcomes> {
    const { dependencies } = this.#session;
    const { driver } = await dependencies.apps.onMaster();
    const [{ app, options, volume: { holder } }] = group as [RecordedVolume];
    const movingTo = group.find(({ volume }) => volume.movingTo)?.volume.movingTo;
    const host = holder && driver.roster.host(holder.id);
    if (movingTo) throw new Error(`it is being moved to ${movingTo.name}`);
    if (!host?.isPresent) throw new Error(`it is on ${holder?.name}, which is down or gone`);
    const record = (await driver.read()).get(app);
    // A later restore must not take a half-restored project for a whole one. It returns databases
    // to the time at which the run began, so that time counts too.
    if (record?.pause?.restore || this.#apps.get(app)?.pause?.restore) {
      throw new Error("its project is being restored");
    }
    const release = record?.live?.release ?? 0;
    const volumes = group.map(({ name, volume }) => {
      const format = volume.hasImageUsers ? IMAGE_USERS_TAG : TAG;
      const fields = { ...historyFields(volume), release };
      return { name, volume, tags: this.#tags(volumePart(app, name), fields, format) };
    });
    using saving = new DisposableStack();
    for (const { volume: { id } } of group) {
      dependencies.saving.set(id, wallTime(dependencies));
      saving.defer(() => dependencies.saving.delete(id));
    }
    const step = group.map(partOf).join(", ");
    const hasCommand = Boolean(backupCommandOf(options));
    const note = hasCommand ? undefined : noteOnOldMember(dependencies.membership.record(host.id));
    if (!hasCommand && !note) {
      const job = { op: "save-moment", app, volumes, mayRollBack: this.#mayRollBack } as const;
      const outcomes = await this.#session.ask(host, job, step);
      return outcomes.map((each) =>
        "error" in each ? { error: `on ${host.name}, ${each.error}` } : each
      );
    }
    const outcomes: Outcomes = [];
    for (const volume of volumes) {
      const job = { op: "save-volume", app, ...volume, options, isConcurrent } as const;
      outcomes.push({ ...note && { note }, ...await this.#session.ask(host, job, step) });
    }
    return outcomes;
  }

  async #saveManifest(inventory: Inventory, more: { interim?: 1 } = {}): Promise<Manifest> {
    const { restic } = this.#session;
    const missed = [...this.#missed].map(([part, reason]): Omission => (
      { part, reason, ...this.#saved.has(part) && { isTorn: true } }
    ));
    const manifest = { ...inventory, missed, notes: this.#notes };
    const tags = this.#tags("manifest", {
      started: this.#run.startedAt,
      has: [...this.#saved].map(([part, snapshot]) => partReference(part, snapshot)),
      missed: missed.map(({ part }) => part),
      torn: missed.filter(({ isTorn }) => isTorn).map(tornReference),
      ...more,
    });
    const bytes = new TextEncoder().encode(JSON.stringify(manifest));
    await this.#session.whenUnlocked(() => restic.storeWhole(MANIFEST_FILE, tags, bytes));
    return manifest;
  }

  /** Stores parts of `app`, and records the outcomes. Returns the first one's error message. */
  async #attempt(
    app: string,
    parts: readonly string[],
    save: () => Promise<Outcomes>,
  ): Promise<string | undefined> {
    const outcomes = await this.#session.whenUnlocked(save)
      .catch((error) => parts.map(() => ({ error: reasonOf(ClusterError.from(error)) })));
    for (const [at, outcome] of outcomes.entries()) {
      const part = parts[at] as string;
      if ("error" in outcome) {
        this.#miss(part, outcome.error);
        const current = this.#session.dependencies.apps.records.get(app);
        this.isOvertaken ||= layoutOf(current) !== layoutOf(this.#apps.get(app));
        continue;
      }
      const { snapshot, note, torn } = outcome;
      this.#saved.set(part, snapshot);
      if (torn === undefined) this.#missed.delete(part);
      else this.#miss(part, torn);
      if (note !== undefined) this.#notes.push(reasonOf(`In ${part}, ${note}`));
    }
    return this.#missed.get(parts[0] as string);
  }

  #miss(part: string, error: unknown): undefined {
    this.#missed.set(part, reasonOf(error));
  }

  #tags(part: string, more: Parameters<typeof tagsOf>[0] = {}, format = TAG): string[] {
    const { cluster } = this.#session.dependencies;
    return [format, ...tagsOf({ cluster, run: this.#run.number, part, ...more })];
  }
}

/** A string that changes when an application's parts come, go or move, or a pause begins. */
function layoutOf(record: AppRecord | undefined): string {
  const volumes = Object.values(record?.volumes ?? {}).map(({ id, epoch }) => [id, epoch]);
  return JSON.stringify([record?.live?.release, record?.pause?.id, volumes]);
}

function partOf({ app, name }: RecordedVolume): string {
  return volumePart(app, name);
}
