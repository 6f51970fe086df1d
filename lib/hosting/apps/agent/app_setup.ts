/**
 * Tracks an application's first start on a new volume: its *setup*, during which a database
 * typically creates its files. That start gets a longer timeout. Its outcome is recorded beside the
 * volume, so that a later start can detect a half-finished setup: see `../volumes/first_start.ts`.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { isTcpServer, maySetUp } from "../config/mod.ts";
import { FIRST_START_MS } from "../limits.ts";
import type { ReleaseContents } from "../records.ts";
import {
  beginSetup,
  kindOf,
  markSetupPending,
  named,
  requiresFinishedSetup,
  setupStateOf,
  unfinishedRefusal,
  unfinishedWarning,
  type VolumePlace,
} from "../volumes/mod.ts";
import type { AppImages } from "./app_images.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Tracks the first starts of one application on this member. */
export class AppSetup {
  readonly #dependencies: AgentDependencies;
  readonly #images: AppImages;
  /** The last release that started on a new volume. */
  #setupReleaseId: string | undefined;
  /** That release's TCP servers, such as databases, that have not been ready yet. */
  #unreadyPrograms = new Set<string>();

  constructor(dependencies: AgentDependencies, images: AppImages) {
    this.#dependencies = dependencies;
    this.#images = images;
  }

  /**
   * Marks the setup of a release's new volumes as started. Call it before a rollout starts the
   * release's programs. Volumes that the `running` release uses are skipped.
   *
   * @throws {ClusterError} if a database image would start on the files of an unfinished setup.
   */
  async begin(
    release: ReleaseContents,
    running: ReleaseContents | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk } = this.#dependencies.volumes;
    for (const place of trackedVolumesOf(release)) {
      if (named(running?.application.volumes, place.name) !== undefined) continue;
      // A successful setup deletes the volume's setup file.
      if (await disk.readSetup(place) === undefined) continue;
      const { programs } = release.application;
      this.#setupReleaseId = release.id;
      this.#unreadyPrograms = new Set(
        Object.keys(programs).filter((name) => isTcpServer(programs[name] ?? {})),
      );
      const state = await setupStateOf(disk, place);
      if (state === "new") {
        await this.#images.seedVolume(release, place.name, signal);
        await beginSetup(disk, place);
      } else if (state === "unfinished") this.#reportUnfinished(release, place);
    }
  }

  /**
   * Clears the "started" mark of each volume that a start has left unchanged. Otherwise, files that
   * `migrate` or an operator adds later would look like an unfinished setup.
   */
  async forgetIfUnchanged(release: ReleaseContents): Promise<void> {
    const { disk } = this.#dependencies.volumes;
    for (const place of trackedVolumesOf(release)) {
      if (await setupStateOf(disk, place) === "new") await markSetupPending(disk, place);
    }
  }

  /**
   * Ends the setup as soon as all TCP servers are ready. From then on a database may hold
   * clients' data, so its volume must count as set up even if the rollout fails later.
   */
  noteReady(release: ReleaseContents, program: string): void {
    if (release.id !== this.#setupReleaseId) return;
    if (!this.#unreadyPrograms.has(program)) return;
    this.#unreadyPrograms.delete(program);
    // An error can be ignored: `finish` is called again once the whole release has started.
    if (this.#unreadyPrograms.size === 0) this.finish(release).catch(() => {});
  }

  /** Records that the setup of a release's volumes has succeeded. */
  async finish(release: ReleaseContents): Promise<void> {
    for (const place of trackedVolumesOf(release)) {
      await this.#dependencies.volumes.disk.endSetup(place);
    }
  }

  /** A program's supervision options, with the longer start timeout if it may set up a volume. */
  supervisionOf(
    { id, application }: ReleaseContents,
    { name, supervision }: ProgramPlan,
  ): ProgramPlan["supervision"] {
    const isFirst = id === this.#setupReleaseId && maySetUp(application, name);
    const startTimeoutMs = Math.max(supervision.startTimeoutMs, FIRST_START_MS);
    return isFirst ? { ...supervision, startTimeoutMs } : supervision;
  }

  /**
   * Refuses to start a database image on a half-initialized volume, and only warns for other
   * applications and `perMember` volumes. The master makes the same check before a rollout, but is
   * not asked when a member catches up after a crash.
   */
  #reportUnfinished({ application, number }: ReleaseContents, place: VolumePlace): void {
    const here = this.#dependencies.node.self.name;
    if (requiresFinishedSetup(application) && !named(application.volumes, place.name)?.perMember) {
      throw new ClusterError("UNAVAILABLE", unfinishedRefusal(place, here), { retryable: false });
    }
    const { app } = place;
    const text = unfinishedWarning(place, here);
    this.#dependencies.log({ app, release: number, source: "volumes", level: "warning", text });
  }
}

/**
 * The volumes whose setup Muster tracks. A `source` volume is a mount that the operator manages,
 * and a program with a replicated volume (`copies`) tracks its own setup.
 */
function trackedVolumesOf(
  { application: { name: app, volumes = {} } }: ReleaseContents,
): VolumePlace[] {
  return Object.entries(volumes)
    .filter(([, options]) => ["single", "perMember"].includes(kindOf(options)))
    .map(([name]) => ({ app, name }));
}
