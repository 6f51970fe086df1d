/**
 * Runs an application's processes inside a container image: it chooses their user, mounts and
 * network, and seeds new volumes with the image's files, as Docker does.
 *
 * `services.json` can name an image in two ways. With `image`, the image is the whole application.
 * With `runtime`, it only replaces the host's system directories. `release.image` describes the
 * image in both cases, while `application.image` is set only in the first. In that case, a program
 * may also name an image of its own.
 */
import { posix } from "node:path";
import {
  type ForwardedPort,
  type ImageRoot,
  isLoopback,
  type Isolation,
  isWithin,
  type OwnNetwork,
  Semaphore,
  setNewest,
  sleep,
} from "../../../base/core/mod.ts";
import { portsPlanOf, type ProgramEntry } from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import {
  imageFor,
  keptPathsOf,
  programsOf,
  type UsedImage,
  usedImageFor,
  usedImagesOf,
  volumeMountsOf,
  type VolumeOptions,
} from "../config/mod.ts";
import { INSPECTED_IMAGES, SEED_ROOM_MS, SPARE_NODE_PORT } from "../limits.ts";
import { onlyPortOf, type ReleaseImage, stopSignalOf, throughEntrypoint } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import { removeMountPoints, syncFiles } from "../volumes/mod.ts";
import type { AppRelays } from "./app_relays.ts";
import type { AgentDependencies } from "./dependencies.ts";
import {
  copyFromImage,
  copyFromRelease,
  type ImageFiles,
  inspectImage,
  resolveInImage,
} from "./image_files.ts";
import { layoutOf, mountTargetsOf, type RealPaths } from "./image_mounts.ts";
import { processOptionsOf } from "./image_process.ts";
import { chooseUser, type ImageAccounts } from "./image_user.ts";

interface InspectedImage extends ImageAccounts {
  /** The paths of volumes at which the image has no files. */
  readonly empty: readonly string[];
  readonly realPaths: RealPaths;
}

/** How to copy the first files of a volume into a directory, and in which image. */
interface SeedCopier {
  readonly image: ReleaseImage;
  copy(files: ImageFiles, directory: string): Promise<void>;
}

/** The paths in an image that its inspection examines. */
interface InspectedPaths {
  /** Where its programs have volumes. */
  readonly mounted: readonly string[];
  /** Its `VOLUME` paths, except those that are `ephemeral` or covered by a mount. */
  readonly persistent: readonly string[];
  /** Where its programs have mounts. */
  readonly targets: readonly string[];
}

/** Puts one application's processes into the images of their releases. */
export class AppImages {
  readonly #dependencies: AgentDependencies;
  readonly #relays: AppRelays;
  /** An LRU cache of inspections, by `cacheKeyOf`. The least recently prepared comes first. */
  readonly #inspected = new Map<string, InspectedImage>();
  /** Serializes seeding. Otherwise, workers that start together would each copy the same files. */
  readonly #seeding = new Semaphore(1);

  constructor(dependencies: AgentDependencies, relays: AppRelays) {
    this.#dependencies = dependencies;
    this.#relays = relays;
  }

  /**
   * Inspects a release's unpacked images, and caches the results for `sandbox`, which is synchronous.
   * Throws if an image cannot run on this member.
   */
  async prepare(release: ReleaseContents, signal: AbortSignal): Promise<void> {
    const { image, application } = release;
    if (image === undefined) return;
    await this.#dependencies.processes.enableImages?.(application.image ? "image" : "runtime");
    if (application.names) await this.#dependencies.processes.enableImages?.("names");
    for (const used of usedImagesOf(release)) {
      const key = cacheKeyOf(release, used);
      const inspected = this.#inspected.get(key) ?? await this.#inspect(release, used, signal);
      setNewest(this.#inspected, key, inspected, INSPECTED_IMAGES);
      // `chooseUser` throws for an unknown user, which fails the deploy before its `migrate`
      // command changes data.
      for (const name of used.programs) chooseUser(inspected, entryOf(release, name).user);
    }
  }

  async #inspect(
    release: ReleaseContents,
    used: UsedImage<ReleaseImage>,
    signal: AbortSignal,
  ): Promise<InspectedImage> {
    const { image } = used;
    const { processes, images } = this.#dependencies;
    const { user, volumes, workingDir } = image.config;
    const layers = images.layersOf(image);
    const { mounted, persistent, targets } = inspectedPathsOf(release, used);
    const found = await inspectImage({ processes, layers, signal }, [...mounted, ...persistent]);
    const resolved = found.resolved.slice(0, mounted.length);
    // Each `VOLUME` must lie inside a mounted volume, or its data would be lost. The master has
    // checked the paths as written, but could not follow the image's symbolic links.
    for (const [at, target] of found.resolved.slice(mounted.length).entries()) {
      if (resolved.some((top) => isWithin(target, top))) continue;
      throw new Error(`its VOLUME ${persistent[at]} is a link to ${target}, which needs a volume`);
    }
    const owner = [...volumes, workingDir || "/"]
      .map((path) => images.ownerOf(image, path))
      .find((uid) => uid !== 0);
    const realPaths = await resolveInImage({ processes, layers, signal }, targets);
    for (const [at, path] of mounted.entries()) realPaths.set(path, resolved[at] ?? path);
    return { ...found, resolved, realPaths, user, owner };
  }

  /**
   * Adds the program's image, if it has one, to the `base` sandbox. Call `prepare` first.
   *
   * @param program absent for a command or a hook, like `migrate`, that belongs to no program.
   * @param isWorker whether the process is the one that listens on the program's port.
   */
  sandbox(
    release: ReleaseContents,
    base: Isolation,
    program?: string,
    isWorker = false,
  ): Isolation {
    const { application } = release;
    if ((application.image ?? application.runtime) === undefined) return base;
    const used = usedImageFor(release, program);
    const inspected = used && this.#inspected.get(cacheKeyOf(release, used));
    if (used === undefined || inspected === undefined) throw new Error("its image is not here");
    const { image, image: { config } } = used;
    const entry = entryOf(release, program);
    const { user, home } = chooseUser(inspected, entry.user);
    const layers = this.#dependencies.images.layersOf(image);
    const owner = program === undefined ? application.name : `${application.name}/${program}`;
    const root: ImageRoot = { layers, user, owner, env: { HOME: home, ...config.env } };
    if (application.image === undefined) return { ...base, image: root };
    const cwd = posix.resolve("/", config.workingDir, entry.cwd ?? ".");
    const listens = isWorker && (entry.http ?? entry.tcp ?? entry.listen) !== undefined;
    const listen = listens ? entry.listen ?? onlyPortOf(config) : undefined;
    const ownPorts = [...config.ports, listen, ...portsPlanOf(entry)?.numbers ?? []];
    const network = {
      ...this.#network(release, ownPorts, isWorker ? owner : undefined),
      ...listen !== undefined && { listen },
    };
    const { volumes, files } = layoutOf(
      application,
      program,
      inspected.realPaths,
      base.release,
    );
    // `base.volumes` has the directories in the order of the application's volumes.
    const names = Object.keys(application.volumes ?? {});
    const mounts = volumes.flatMap(({ name, path: to, isReadOnly }) => {
      const from = base.volumes[names.indexOf(name)];
      return from === undefined ? [] : { from, to, ...isReadOnly && { isReadOnly } };
    });
    // The host name is the same on every member, since some programs name their data after it.
    const hostname = application.name.replaceAll("_", "-");
    const options = processOptionsOf(application, { program, isWorker, listen });
    return { ...base, mounts, image: { ...root, ...options, cwd, files, hostname, network } };
  }

  /**
   * The sandbox's network, which reaches the Muster node and the private (`tcp`) ports that the
   * application has or uses. If the node's port is taken inside the sandbox, the node appears on a
   * spare port instead. That is safe because programs are told the node's port, whereas the image's
   * ports are fixed.
   *
   * @param worker the `APP/PROGRAM` that the sandbox is a worker of, if it is one.
   */
  #network(
    release: ReleaseContents,
    imagePorts: readonly (number | undefined)[],
    worker: string | undefined,
  ): OwnNetwork {
    const reachable = (): readonly ForwardedPort[] => {
      const node = this.#dependencies.nodeAddress();
      const relays = this.#relays.of(release);
      if (!isLoopback(node.host)) return relays;
      const taken = new Set([...imagePorts, ...relays.map(({ port }) => port)]);
      let inside = taken.has(node.port) ? SPARE_NODE_PORT : node.port;
      while (taken.has(inside)) inside++;
      return [...relays, { ...node, inside }];
    };
    if (release.application.names === undefined) return { reachable };
    const hosts = () => {
      const taken = [...imagePorts, ...reachable().map(({ port, inside = port }) => inside)];
      return this.#dependencies.nameRelays.hostsOf(release.application, worker, new Set(taken));
    };
    return { reachable, hosts };
  }

  /**
   * Fills each new volume with its `seed`, or else with what an image has at its path.
   *
   * @param running a release that keeps running meanwhile. Seeding replaces a volume's directory,
   * so it throws instead if that release uses the volume.
   */
  async seed(
    release: ReleaseContents,
    signal: AbortSignal,
    running?: ReleaseContents,
  ): Promise<void> {
    for (const name of Object.keys(release.application.volumes ?? {})) {
      await this.seedVolume(release, name, signal, running);
    }
  }

  /** Like `seed`, for the volume with this name. */
  async seedVolume(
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
    const { processes, volumes } = this.#dependencies;
    if (volumes.disk.isSeeded(place)) return;
    const copier = await this.#copierOf(release, image, name, options);
    const fill = copier && (async (directory: string) => {
      if (Object.hasOwn(running?.application.volumes ?? {}, name)) {
        throw new Error(
          `the empty volume "${name}" cannot get its first files while the live release ` +
            'uses it: deploy once with the same programs and without "migrate", or run ' +
            "muster undeploy first",
        );
      }
      await this.#copy(copier, directory, signal);
      // The copy can replace only a directory that has no entries at all.
      const volume = volumes.disk.directoryOf(place);
      if ((await volumes.disk.files.list(volume)).length === 0) return;
      await removeMountPoints({ processes, isIsolated: true, directory: volume, signal });
    });
    await this.#seeding.run(() => volumes.seed(place, fill));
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
    const stored = { app: release.application.name, release: release.number, files: release.files };
    const source = posix.join(await store.materialize(stored), volume.seed);
    const isEmpty = (await disk.files.list(source)).length === 0;
    if (isEmpty) return undefined;
    return { image, copy: (files, directory) => copyFromRelease(files, source, directory) };
  }

  /** As in Docker, the first program to start whose image has files at the volume's path wins. */
  #imageCopierOf(release: ReleaseContents, name: string): SeedCopier | undefined {
    for (const program of startOrderOf(release)) {
      const used = usedImageFor(release, program);
      const { path } = volumeMountsOf(release.application, program)
        .find((each) => each.name === name) ?? {};
      if (used === undefined || path === undefined) continue;
      if (this.#inspected.get(cacheKeyOf(release, used))?.empty.includes(path)) continue;
      return {
        image: used.image,
        copy: (files, directory) => copyFromImage(files, path, directory),
      };
    }
    return undefined;
  }

  /**
   * Copies a volume's first files, and syncs them. Fails once the copy takes disk space or inodes
   * that are reserved for the node.
   */
  async #copy(
    { image, copy }: SeedCopier,
    directory: string,
    callerSignal: AbortSignal,
  ): Promise<void> {
    const { processes, images, volumes: { disk: { files } }, node } = this.#dependencies;
    const stopCopy = new AbortController();
    const signal = AbortSignal.any([callerSignal, stopCopy.signal]);
    const hasRoom = () =>
      (files.room(directory) ?? 0) >= 0 && (files.inodeRoom?.(directory) ?? 0) >= 0;
    const abortWhenDiskIsFull = async () => {
      while (!signal.aborted && hasRoom()) {
        await sleep(node.ports.clock, SEED_ROOM_MS, signal);
      }
      stopCopy.abort(new Error("the disk has no room for the first files of a volume"));
    };
    const layers = images.layersOf(image);
    await Promise.all([
      abortWhenDiskIsFull(),
      copy({ processes, layers, signal }, directory).finally(() => stopCopy.abort()),
    ]);
    if ((await files.list(directory)).length === 0) return;
    await syncFiles({ processes, isIsolated: true, directory, signal: callerSignal });
  }
}

/** What a program or `migrate` runs: with `image`, its command passes through the entrypoint. */
export function commandIn(
  { image, application }: ReleaseContents,
  command: readonly string[],
): readonly string[] {
  return image && application.image ? throughEntrypoint(image.config, command) : command;
}

/** Applies the entrypoint, default command and stop signal of a program's image to its plan. */
export function withImageConfig(release: ReleaseContents, plan: ProgramPlan): ProgramPlan {
  const config = usedImageFor(release, plan.name)?.image.config;
  if (!config || !release.application.image || plan.static) return plan;
  const stopSignal = plan.stopSignal ?? stopSignalOf(config);
  const command = throughEntrypoint(config, plan.command, plan.entrypoint);
  return { ...plan, command, ...stopSignal && { stopSignal } };
}

/**
 * A program's entry in `services.json`. A hook or command without a program gets an entry with only
 * `user`, provided that all programs in the application's image agree on the user.
 */
function entryOf({ application }: ReleaseContents, program: string | undefined): ProgramEntry {
  if (program !== undefined) return application.programs[program] as ProgramEntry;
  const entries = imageFor(application)?.programs.map((name) => application.programs[name]);
  const [user, ...others] = new Set((entries as ProgramEntry[]).map(({ user }) => user));
  return user === undefined || others.length > 0 ? {} : { user };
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

function inspectedPathsOf(
  { application }: ReleaseContents,
  { image, programs }: UsedImage<ReleaseImage>,
): InspectedPaths {
  if (application.image === undefined) return { mounted: [], persistent: [], targets: [] };
  // Only hooks and commands run in an image that has no programs.
  const processes = programs.length > 0 ? programs : [undefined];
  const mounted = processes.flatMap((name) => volumeMountsOf(application, name));
  const kept = processes.flatMap((name) => keptPathsOf(application, name, image.config.volumes));
  return {
    mounted: [...new Set(mounted.map(({ path }) => path))],
    persistent: [...new Set(kept)],
    targets: mountTargetsOf(application, programs),
  };
}

function cacheKeyOf(release: ReleaseContents, used: UsedImage<ReleaseImage>): string {
  return JSON.stringify([used.image, inspectedPathsOf(release, used)]);
}
