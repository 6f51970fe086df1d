import { ClusterError } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { maySetUp } from "../config/mod.ts";
import { FIRST_START_MS } from "../limits.ts";
import type { ReleaseContents } from "../records.ts";
import {
  awaitSetup,
  beginSetup,
  kindOf,
  named,
  needsWholeSetup,
  setupStateOf,
  unfinishedRefusal,
  unfinishedWarning,
  type VolumePlace,
} from "../volumes/mod.ts";
import type { AppImages } from "./app_images.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Gives an application's first start on a volume more time, and records how it went. */
export class AppSetup {
  readonly #dependencies: AgentDependencies;
  readonly #images: AppImages;
  /** The release of the last first start. It keeps its timeout, as a change restarts workers. */
  #releaseId: string | undefined;
  /** Its programs with `tcp` that have yet to be ready. */
  #unready = new Set<string>();

  constructor(dependencies: AgentDependencies, images: AppImages) {
    this.#dependencies = dependencies;
    this.#images = images;
  }

  /** Must precede a release's trial. Throws if that must not start on what an earlier one left. */
  async begin(
    release: ReleaseContents,
    running: ReleaseContents | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk } = this.#dependencies.volumes;
    for (const place of placesOf(release)) {
      if (named(running?.application.volumes, place.name) !== undefined) continue;
      if (await disk.readSetup(place) === undefined) continue;
      const { programs } = release.application;
      this.#releaseId = release.id;
      this.#unready = new Set(Object.keys(programs).filter((name) => programs[name]?.["tcp"]));
      const state = await setupStateOf(disk, place);
      if (state === "new") {
        await this.#images.seedVolume(release, place.name, signal);
        await beginSetup(disk, place);
      } else if (state === "unfinished") this.#reportUnfinished(release, place);
    }
  }

  /** Keeps what others write from being blamed on a start that changed nothing. */
  async forgetIfUnchanged(release: ReleaseContents): Promise<void> {
    const { disk } = this.#dependencies.volumes;
    for (const place of placesOf(release)) {
      if (await setupStateOf(disk, place) === "new") await awaitSetup(disk, place);
    }
  }

  /** A database that is ready may get clients' data, even if its release then fails its trial. */
  noteReady(release: ReleaseContents, program: string): void {
    if (release.id !== this.#releaseId || !this.#unready.delete(program)) return;
    // The end of the trial tries again.
    if (this.#unready.size === 0) this.finish(release).catch(() => {});
  }

  /** Records that a release's programs have started. */
  async finish(release: ReleaseContents): Promise<void> {
    for (const place of placesOf(release)) await this.#dependencies.volumes.disk.endSetup(place);
  }

  /** A program's supervision options, with time for a first setup if it may need that. */
  supervisionOf(
    { id, application }: ReleaseContents,
    { name, supervision }: ProgramPlan,
  ): ProgramPlan["supervision"] {
    const isFirst = id === this.#releaseId && maySetUp(application, name);
    return isFirst ? { ...supervision, startTimeoutMs: FIRST_START_MS } : supervision;
  }

  /** The master checks that too, but is not asked when a member catches up after a crash. */
  #reportUnfinished({ application, number }: ReleaseContents, place: VolumePlace): void {
    const here = this.#dependencies.node.self.name;
    if (needsWholeSetup(application) && !named(application.volumes, place.name)?.perMember) {
      throw new ClusterError("UNAVAILABLE", unfinishedRefusal(place, here), { retryable: false });
    }
    const { app } = place;
    const text = unfinishedWarning(place, here);
    this.#dependencies.log({ app, release: number, source: "volumes", level: "warning", text });
  }
}

/** A mount is the operator's, and a program with `copies` tracks its own setup. */
function placesOf({ application: { name: app, volumes = {} } }: ReleaseContents): VolumePlace[] {
  return Object.entries(volumes)
    .filter(([, options]) => ["single", "perMember"].includes(kindOf(options)))
    .map(([name]) => ({ app, name }));
}
