/**
 * Runs an application's processes inside a container image: it chooses their user, mounts and
 * network, and whether they are process 1.
 *
 * `services.json` can name an image in two ways. With `image`, the image is the whole application.
 * With `runtime`, it only replaces the host's system directories. `release.image` describes the
 * image in both cases, while `application.image` is set only in the first. In that case, a program
 * may also name an image of its own. With `"users": "image"`, processes and files have the image's
 * real users. Otherwise *one user* runs every process and owns every file.
 */
import { posix } from "node:path";
import {
  type ForwardedPort,
  type ImageRoot,
  type ImageUser,
  isLoopback,
  type Isolation,
  isWithin,
  type OwnNetwork,
  setNewest,
} from "../../../base/core/mod.ts";
import { portsPlanOf, type ProgramEntry } from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import {
  hasImageUsers,
  imageFor,
  keptPathsOf,
  limitsNetwork,
  type UsedImage,
  usedImageFor,
  usedImagesOf,
  volumeMountsOf,
} from "../config/mod.ts";
import { INSPECTED_IMAGES, SPARE_NODE_PORT } from "../limits.ts";
import { onlyPortOf, type ReleaseImage, stopSignalOf, throughEntrypoint } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import type { AppRelays } from "./app_relays.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { inspectImage, type Inspection, missingFromImage, resolveInImage } from "./image_files.ts";
import { layoutOf, mountTargetsOf, type RealPaths } from "./image_mounts.ts";
import { processOptionsOf, withImageCheck } from "./image_process.ts";
import { chooseUser, type ImageAccounts, resolveUser, writerOf } from "./image_user.ts";
import { findInitSystems, possibleInitOf } from "./init_systems.ts";
import { VolumeSeeds } from "./volume_seeds.ts";

/** The fields of programs that can also apply to hooks and commands. */
const SHARED_FIELDS = [
  "user",
  "userGroups",
  "directories",
  "processOne",
  "umask",
  "network",
] as const;

interface InspectedImage extends ImageAccounts, Inspection {
  readonly image: ReleaseImage;
  readonly realPaths: RealPaths;
  /** The commands that must be process 1. */
  readonly initSystems: readonly string[];
  /** The real paths of the `ephemeral` directories that the image lacks, for the sandbox to add. */
  readonly temporaryPaths: readonly string[];
}

/** The paths in an image that its inspection examines. */
interface InspectedPaths {
  /** Where its programs have volumes. */
  readonly mounted: readonly string[];
  /** Its `VOLUME` paths, except those that are `ephemeral` or covered by a mount. */
  readonly persistent: readonly string[];
  /** Where its programs have mounts or `directories`. */
  readonly targets: readonly string[];
  /** The commands that may be init systems. */
  readonly commands: readonly string[];
  /** The `ephemeral` paths to create. None with one user, who owns every parent and can do that. */
  readonly ephemeral: readonly string[];
}

/** Puts one application's processes into the images of their releases. */
export class AppImages {
  readonly #dependencies: AgentDependencies;
  readonly #relays: AppRelays;
  /** An LRU cache of inspections, by `cacheKeyOf`. The least recently prepared comes first. */
  readonly #inspected = new Map<string, InspectedImage>();
  readonly #seeds: VolumeSeeds;

  constructor(dependencies: AgentDependencies, relays: AppRelays) {
    this.#dependencies = dependencies;
    this.#relays = relays;
    this.#seeds = new VolumeSeeds(dependencies, {
      prepare: (release, signal) => this.prepare(release, signal),
      inspectedFor: (release, program) => this.#inspectedFor(release, program),
      userOf: (release, program) => this.#userOf(release, program).user,
    });
  }

  /**
   * Inspects a release's unpacked images, and caches the results for `sandbox`, which is
   * synchronous. Throws if an image cannot run on this member.
   */
  async prepare(release: ReleaseContents, signal: AbortSignal): Promise<void> {
    const { image, application } = release;
    if (image === undefined) return;
    await this.#dependencies.processes.enableImages?.(application.image ? "image" : "runtime");
    if (application.names || limitsNetwork(application)) {
      await this.#dependencies.processes.enableImages?.("names");
    }
    for (const used of usedImagesOf(release)) {
      const key = cacheKeyOf(release, used);
      const inspected = this.#inspected.get(key) ?? await this.#inspect(release, used, signal);
      setNewest(this.#inspected, key, inspected, INSPECTED_IMAGES);
      // An unknown user throws, which fails the deploy before its `migrate` command changes data.
      for (const name of used.programs) this.#userOf(release, name);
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
    const layers = images.layersOf(image, release.application.users);
    const files = { processes, layers, hasImageUsers: hasImageUsers(release.application), signal };
    const { mounted, persistent, targets, commands, ephemeral } = inspectedPathsOf(release, used);
    const found = await inspectImage(files, [...mounted, ...persistent]);
    const resolved = found.resolved.slice(0, mounted.length);
    // Each `VOLUME` must lie inside a mounted volume, or its data would be lost. The master has
    // checked the paths as written, but could not follow the image's symbolic links.
    for (const [at, target] of found.resolved.slice(mounted.length).entries()) {
      if (resolved.some((top) => isWithin(target, top))) continue;
      throw new Error(`its VOLUME ${persistent[at]} is a link to ${target}, which needs a volume`);
    }
    // With one user, the owner of a `VOLUME` or the `WORKDIR` suggests who that user should be.
    const hints = files.hasImageUsers ? [] : [...volumes, workingDir || "/"];
    const owner = hints.map((path) => images.ownerOf(image, path)).find((uid) => uid !== 0);
    const realPaths = await resolveInImage(files, targets);
    for (const [at, path] of mounted.entries()) realPaths.set(path, resolved[at] ?? path);
    const initSystems = await findInitSystems(files, commands);
    const temporaryPaths = await missingFromImage(files, ephemeral);
    return { ...found, image, resolved, realPaths, user, owner, initSystems, temporaryPaths };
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
    const { image, realPaths, temporaryPaths } = this.#inspectedFor(release, program);
    const { config } = image;
    const entry = entryOf(release, program);
    const { user, home } = this.#userOf(release, program);
    const layers = this.#dependencies.images.layersOf(image, application.users);
    const owner = program === undefined ? application.name : `${application.name}/${program}`;
    const env = { HOME: home, ...config.env };
    const { umask } = entry;
    const root: ImageRoot = {
      layers,
      user,
      owner,
      env,
      umask,
      temporaryPaths,
      takesCommands: isWorker,
    };
    if (application.image === undefined) return { ...base, image: root };
    const cwd = posix.resolve("/", config.workingDir, entry.cwd ?? ".");
    const listens = isWorker && (entry.http ?? entry.tcp ?? entry.listen) !== undefined;
    const listen = listens ? entry.listen ?? onlyPortOf(config) : undefined;
    const ownPorts = [...config.ports, listen, ...portsPlanOf(entry)?.numbers ?? []];
    const network = {
      ...this.#network(release, entry, ownPorts, isWorker ? owner : undefined),
      ...listen !== undefined && { listen },
    };
    const { volumes, files } = layoutOf(application, program, realPaths, base.release);
    // `base.volumes` has the directories in the order of the application's volumes.
    const names = Object.keys(application.volumes ?? {});
    const mounts = volumes.flatMap(({ name, path: to, isReadOnly }) => {
      const from = base.volumes[names.indexOf(name)];
      return from === undefined ? [] : { from, to, ...isReadOnly && { isReadOnly } };
    });
    // The host name is the same on every member, since some programs name their data after it.
    const hostname = entry.hostname ?? application.name.replaceAll("_", "-");
    const options = processOptionsOf(application, config, { program, isWorker, listen });
    const isProcessOne = this.#isProcessOne(release, program);
    const directories = Object.entries(entry.directories ?? {})
      .map(([path, access]) => ({ ...access, path: realPaths.get(path) ?? path }))
      .filter(({ path }) => ![...mounts, ...files].some(({ to }) => isWithin(path, to)));
    return {
      ...base,
      mounts,
      hasImageUsers: hasImageUsers(application),
      image: { ...root, ...options, cwd, files, directories, hostname, network, isProcessOne },
    };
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
    { network: { names: allowed, outbound = true } = {} }: ProgramEntry,
    imagePorts: readonly (number | undefined)[],
    worker: string | undefined,
  ): OwnNetwork {
    const { application } = release;
    const entries = Object.entries(application.names ?? {});
    const own = entries.filter(([name]) => allowed?.includes(name) ?? true);
    // Without any of a program's names, its private port is closed too.
    const hidden = new Set(entries.map(([, { program }]) => program))
      .difference(new Set(own.map(([, { program }]) => program)));
    const reachable = (): readonly ForwardedPort[] => {
      const node = this.#dependencies.nodeAddress();
      const relays = this.#relays.of(release).filter(({ program }) => !hidden.has(program));
      if (!isLoopback(node.host)) return relays;
      const taken = new Set([...imagePorts, ...relays.map(({ port }) => port)]);
      let inside = taken.has(node.port) ? SPARE_NODE_PORT : node.port;
      while (taken.has(inside)) inside++;
      return [...relays, { ...node, inside }];
    };
    const isClosed = !outbound;
    if (application.names === undefined) return { reachable, isClosed };
    const named = { ...application, names: Object.fromEntries(own) };
    const hosts = () => {
      const taken = [...imagePorts, ...reachable().map(({ port, inside = port }) => inside)];
      return this.#dependencies.nameRelays.hostsOf(named, worker, new Set(taken));
    };
    return { reachable, hosts, isClosed };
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
  seedVolume(...wanted: Parameters<VolumeSeeds["seed"]>): Promise<void> {
    return this.#seeds.seed(...wanted);
  }

  /** See `writerOf`, for a program and a path in its image. Call `prepare` first. */
  writerAt(release: ReleaseContents, program: string, path: string): ImageUser | undefined {
    const inspected = this.#inspectedFor(release, program);
    const owner = this.#dependencies.images.ownerOf(inspected.image, path);
    return writerOf(inspected, entryOf(release, program).user, owner);
  }

  #inspectedFor(release: ReleaseContents, program?: string): InspectedImage {
    const used = usedImageFor(release, program);
    const inspected = used && this.#inspected.get(cacheKeyOf(release, used));
    if (inspected === undefined) throw new Error("its image is not here");
    return inspected;
  }

  #userOf(release: ReleaseContents, program?: string): { user: ImageUser; home: string } {
    const accounts = this.#inspectedFor(release, program);
    const { user, userGroups } = entryOf(release, program);
    if (!hasImageUsers(release.application)) return chooseUser(accounts, user);
    return resolveUser(accounts, user, userGroups);
  }

  /**
   * Whether the program's own command, or else `migrate`, is process 1. Process 1 ignores the
   * signals that it does not handle. So with one user, only init systems, which cannot run
   * otherwise, are process 1 by default.
   */
  #isProcessOne(release: ReleaseContents, program: string | undefined): boolean {
    const { application } = release;
    const { processOne } = entryOf(release, program);
    if (processOne !== undefined) return processOne;
    if (hasImageUsers(application)) return true;
    const { image, initSystems } = this.#inspectedFor(release, program);
    return initSystems.includes(possibleInitOf(application, image.config, program) ?? "");
  }
}

/** What a program or `migrate` runs: with `image`, its command passes through the entrypoint. */
export function commandIn(
  { image, application }: ReleaseContents,
  command: readonly string[],
): readonly string[] {
  return image && application.image ? throughEntrypoint(image.config, command) : command;
}

/** Applies the entrypoint, command, check and stop signal of a program's image to its plan. */
export function withImageConfig(release: ReleaseContents, plan: ProgramPlan): ProgramPlan {
  const config = usedImageFor(release, plan.name)?.image.config;
  if (!config || !release.application.image || plan.static) return plan;
  const stopSignal = plan.stopSignal ?? stopSignalOf(config);
  const command = throughEntrypoint(config, plan.command, plan.entrypoint);
  const checked = withImageCheck(release.application, config, plan);
  return { ...checked, command, ...stopSignal && { stopSignal } };
}

/**
 * A program's entry in `services.json`. A hook or command without a program gets an entry with only
 * those of `SHARED_FIELDS` on which all programs in the application's image agree.
 */
function entryOf({ application }: ReleaseContents, program: string | undefined): ProgramEntry {
  if (program !== undefined) return application.programs[program] as ProgramEntry;
  const [first, ...others] = (imageFor(application)?.programs ?? [])
    .map((name) => application.programs[name] as ProgramEntry);
  const agreed = SHARED_FIELDS.filter((field) =>
    others.every((other) => JSON.stringify(other[field]) === JSON.stringify(first?.[field]))
  );
  return Object.fromEntries(agreed.map((field) => [field, first?.[field]]));
}

function inspectedPathsOf(
  release: ReleaseContents,
  { image, programs }: UsedImage<ReleaseImage>,
): InspectedPaths {
  const { application } = release;
  if (application.image === undefined) {
    return { mounted: [], persistent: [], targets: [], commands: [], ephemeral: [] };
  }
  // Only hooks and commands run in an image that has no programs.
  const processes = programs.length > 0 ? programs : [undefined];
  const mounted = processes.flatMap((name) => volumeMountsOf(application, name));
  const kept = processes.flatMap((name) => keptPathsOf(application, name, image.config.volumes));
  const commands = [...programs, undefined]
    .flatMap((name) => possibleInitOf(application, image.config, name) ?? []);
  const targets = mountTargetsOf(application, programs);
  const ephemeral = hasImageUsers(application) ? application.ephemeral ?? [] : [];
  const owned = programs.flatMap((name) => Object.keys(entryOf(release, name).directories ?? {}));
  return {
    mounted: [...new Set(mounted.map(({ path }) => path))],
    persistent: [...new Set(kept)],
    targets: [...targets, ...owned],
    commands: [...new Set(commands)],
    ephemeral: ephemeral.filter((path) => !targets.some((target) => isWithin(path, target))),
  };
}

function cacheKeyOf(release: ReleaseContents, used: UsedImage<ReleaseImage>): string {
  return JSON.stringify([used.image, release.application.users, inspectedPathsOf(release, used)]);
}
