/** Gives a new volume its first files: its `seed` directory's, or else an image's, as in Docker. */
import { posix } from "node:path";
import { type ImageUser, Semaphore, sleep } from "../../../base/core/mod.ts";
import {
  hasImageUsers,
  programsOf,
  type VolumeMount,
  volumeMountsOf,
  type VolumeOptions,
} from "../config/mod.ts";
import { SEED_ROOM_MS } from "../limits.ts";
import type { ReleaseImage } from "../protocol/mod.ts";
import { baseOf, type ReleaseContents } from "../records.ts";
import {
  changeOwner,
  removeMountPoints,
  syncFiles,
  takeFromRoot,
  type ToolSetting,
} from "../volumes/mod.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { copyFromImage, copyFromRelease, type ImageFiles, type Inspection } from "./image_files.ts";
import { resolveUser } from "./image_user.ts";

/** What is known about a program's image. Without `program`, it is the application's image. */
export interface PreparedImages {
  prepare(release: ReleaseContents, signal: AbortSignal): Promise<void>;
  inspectedFor(
    release: ReleaseContents,
    program?: string,
  ): Inspection & { readonly image: ReleaseImage };
  userOf(release: ReleaseContents, program?: string): ImageUser;
}

/** How to copy the first files of a volume into a directory, and in which image. */
interface SeedCopier {
  readonly image: ReleaseImage;
  copy(files: ImageFiles, directory: string): Promise<void>;
}

/** A volume as a program has it. Without `program`, it is that of hooks and commands. */
type VolumeUse = VolumeMount & { readonly program: string | undefined };

/** Seeds one application's volumes. */
export class VolumeSeeds {
  readonly #dependencies: AgentDependencies;
  readonly #images: PreparedImages;
  /** Serializes seeding. Otherwise, workers that start together would each copy the same files. */
  readonly #seeding = new Semaphore(1);

  constructor(dependencies: AgentDependencies, images: PreparedImages) {
    this.#dependencies = dependencies;
    this.#images = images;
  }

  /**
   * Fills a volume if it is new: copies the files to a scratch directory, which then replaces the
   * volume's. It skips applications without an image, and an operator's own mount (`source`).
   *
   * @param running the live release, if it keeps running: during `migrate`, or while two releases
   * overlap, as when a program is added. If it uses the volume, this throws, and advises a deploy
   * with neither, which seeds after the old programs have stopped.
   */
  async seed(
    release: ReleaseContents,
    name: string,
    signal: AbortSignal,
    running?: ReleaseContents,
  ): Promise<void> {
    const { image, application } = release;
    if (image === undefined || application.image === undefined) return;
    const options = application.volumes?.[name];
    if (options === undefined || options.source !== undefined) return;
    const place = { app: application.name, name };
    const { processes, images, volumes } = this.#dependencies;
    if (volumes.disk.isSeeded(place)) return;
    await this.#images.prepare(release, signal);
    const copier = await this.#copierOf(release, image, name, options);
    const tools = {
      processes,
      isIsolated: true,
      hasImageUsers: hasImageUsers(application),
      signal,
    };
    const writes = usesOf(release, name).filter((use) => !use.isReadOnly);
    // If root owns the top directory, this user gets it, so that it can create files there.
    const writer = this.#nonRootUserOf(release, writes, options);
    const fill = copier && (async (directory: string) => {
      if (Object.hasOwn(running?.application.volumes ?? {}, name)) {
        throw new Error(
          `the empty volume "${name}" cannot get its first files while the live release ` +
            'uses it: deploy once with the same programs and without "migrate", or run ' +
            "muster undeploy first",
        );
      }
      const layers = images.layersOf(copier.image, application.users);
      await this.#copy(copier, { ...tools, layers, directory });
      if (writer) await takeFromRoot({ ...tools, directory }, writer);
      // The copy can replace only an empty directory, so the mount points of earlier sandboxes go.
      const volume = volumes.disk.directoryOf(place);
      if ((await volumes.disk.files.list(volume)).length === 0) return;
      await removeMountPoints({ ...tools, directory: volume });
    });
    await this.#seeding.run(() => volumes.seed(place, fill));
    // With nothing to copy, the volume keeps its own empty directory, so the writer needs that one.
    if (writer === undefined || volumes.disk.isSeeded(place)) return;
    await takeFromRoot({ ...tools, directory: volumes.disk.directoryOf(place) }, writer);
  }

  /** How to copy a volume's first files; `undefined` if there are none. */
  async #copierOf(
    release: ReleaseContents,
    image: ReleaseImage,
    name: string,
    volume: VolumeOptions,
  ): Promise<SeedCopier | undefined> {
    if (volume.seed === undefined) return this.#imageCopierOf(release, name);
    const { store, volumes: { disk } } = this.#dependencies;
    const stored = {
      app: release.application.name,
      release: baseOf(release),
      files: release.files,
    };
    const source = posix.join(await store.materialize(stored), volume.seed);
    const isEmpty = (await disk.files.list(source)).length === 0;
    // A release's files have no owners, so all go to one user, even one that only reads them.
    const owner = this.#nonRootUserOf(release, usesOf(release, name), volume);
    if (isEmpty && owner === undefined) return undefined;
    return {
      image,
      async copy(files, directory) {
        if (!isEmpty) await copyFromRelease(files, source, directory);
        if (owner !== undefined) {
          await changeOwner({ ...files, isIsolated: true, directory }, owner);
        }
      },
    };
  }

  /**
   * As in Docker, the first program to start whose image has files at the volume's path wins. If
   * none has any, and the application has `"users": "image"`, the last image with an empty
   * directory there gives the volume its owner and mode.
   */
  #imageCopierOf(release: ReleaseContents, name: string): SeedCopier | undefined {
    const sources = usesOf(release, name)
      .map(({ program, path }) => ({ ...this.#images.inspectedFor(release, program), path }));
    const lastEmpty = hasImageUsers(release.application)
      ? sources.findLast(({ existing, path }) => existing.includes(path))
      : undefined;
    const source = sources.find(({ filled, path }) => filled.includes(path)) ?? lastEmpty;
    if (source === undefined) return undefined;
    const { image, path } = source;
    return { image, copy: (files, directory) => copyFromImage(files, path, directory) };
  }

  /**
   * The user of the first of `uses` that does not start as root, or else the volume's `owner`
   * option. There is none without `"users": "image"`, since the node's user then owns every file.
   */
  #nonRootUserOf(
    release: ReleaseContents,
    uses: readonly VolumeUse[],
    { owner }: VolumeOptions,
  ): ImageUser | undefined {
    if (!hasImageUsers(release.application)) return undefined;
    return uses.map(({ program }) => this.#images.userOf(release, program))
      .find(({ uid }) => uid !== 0) ??
      (owner === undefined ? undefined : resolveUser({ user: owner, passwd: "", group: "" }).user);
  }

  /**
   * Copies a volume's first files, and syncs them. Fails once the copy takes disk space or inodes
   * that are reserved for the node.
   */
  async #copy({ copy }: SeedCopier, setting: ToolSetting & ImageFiles): Promise<void> {
    const { volumes: { disk: { files } }, node } = this.#dependencies;
    const { directory } = setting;
    const stopCopy = new AbortController();
    const signal = AbortSignal.any([setting.signal, stopCopy.signal]);
    const hasRoom = () =>
      (files.room(directory) ?? 0) >= 0 && (files.inodeRoom?.(directory) ?? 0) >= 0;
    const abortWhenDiskIsFull = async () => {
      while (!signal.aborted && hasRoom()) {
        await sleep(node.ports.clock, SEED_ROOM_MS, signal);
      }
      stopCopy.abort(new Error("the disk has no room for the first files of a volume"));
    };
    await Promise.all([
      abortWhenDiskIsFull(),
      copy({ ...setting, signal }, directory).finally(() => stopCopy.abort()),
    ]);
    if ((await files.list(directory)).length === 0) return;
    await syncFiles(setting);
  }
}

/** The processes that mount a volume, and where, in the order of their first start. */
function usesOf(release: ReleaseContents, volume: string): VolumeUse[] {
  return startOrderOf(release).flatMap((program) => {
    const mount = volumeMountsOf(release.application, program).find(({ name }) => name === volume);
    return mount === undefined ? [] : { ...mount, program };
  });
}

/** The processes in the order of their first start. `undefined` stands for hooks and commands. */
function startOrderOf({ application }: ReleaseContents): (string | undefined)[] {
  const programs = programsOf(application).filter(({ plan }) => !plan.static);
  const names = [
    ...programs.filter(({ isOnce }) => isOnce),
    ...programs.filter(({ isOnce }) => !isOnce),
  ].map(({ plan }) => plan.name);
  return application.migrate ? [undefined, ...names] : [...names, undefined];
}
