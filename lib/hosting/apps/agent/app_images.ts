import { posix } from "node:path";
import {
  type ImageRoot,
  isLoopback,
  type Isolation,
  isWithin,
  type OwnNetwork,
  Semaphore,
  sleep,
} from "../../../base/core/mod.ts";
import type { ProgramEntry } from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { INSPECTED_IMAGES, SEED_ROOM_MS, SPARE_NODE_PORT } from "../limits.ts";
import { onlyPortOf, type ReleaseImage, stopSignalOf, throughEntrypoint } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import { pathOf, syncFiles } from "../volumes/mod.ts";
import type { AppRelays } from "./app_relays.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { copyFromImage, inspectImage } from "./image_files.ts";
import { chooseUser, type ImageAccounts } from "./image_user.ts";

interface Inspected extends ImageAccounts {
  /** The paths of volumes at which the image has no files. */
  readonly empty: readonly string[];
}

/** Puts one application's processes into the images of their releases. */
export class AppImages {
  readonly #dependencies: AgentDependencies;
  readonly #relays: AppRelays;
  /** By `keyOf`, the least recently prepared first. */
  readonly #inspected = new Map<string, Inspected>();
  /** Workers that start together would each make a copy. */
  readonly #seeding = new Semaphore(1);

  constructor(dependencies: AgentDependencies, relays: AppRelays) {
    this.#dependencies = dependencies;
    this.#relays = relays;
  }

  /** Must precede `sandbox`. Throws if a release's unpacked image cannot run here. */
  async prepare(release: ReleaseContents, signal: AbortSignal): Promise<void> {
    const { image, application } = release;
    if (image === undefined) return;
    await this.#dependencies.processes.enableImages?.(application.image ? "image" : "runtime");
    const key = keyOf(release);
    const inspected = this.#inspected.get(key) ?? await this.#inspect(release, image, signal);
    this.#inspected.delete(key);
    this.#inspected.set(key, inspected);
    for (const old of [...this.#inspected.keys()].slice(0, -INSPECTED_IMAGES)) {
      this.#inspected.delete(old);
    }
    // An unknown user fails the deploy before `migrate`.
    for (const name of Object.keys(application.programs)) {
      chooseUser(inspected, entryOf(release, name).user);
    }
  }

  async #inspect(
    release: ReleaseContents,
    image: ReleaseImage,
    signal: AbortSignal,
  ): Promise<Inspected> {
    const { processes, images } = this.#dependencies;
    const { user, volumes, workingDir } = image.config;
    const layers = images.layersOf(image);
    const mounted = mountPathsOf(release);
    const kept = keptPathsOf(release);
    const found = await inspectImage({ processes, layers, signal }, [...mounted, ...kept]);
    const resolved = found.resolved.slice(0, mounted.length);
    // The master has compared only the names of these paths.
    for (const [at, target] of found.resolved.slice(mounted.length).entries()) {
      if (resolved.some((top) => isWithin(target, top))) continue;
      throw new Error(`its VOLUME ${kept[at]} is a link to ${target}, which needs a volume`);
    }
    const owner = [...volumes, workingDir || "/"].map((path) => images.ownerOf(image, path)).find((
      uid,
    ) => uid !== 0);
    return { ...found, resolved, user, owner };
  }

  /**
   * Adds the release's image, if it has one, to the sandbox of a program or else of a hook.
   *
   * @param isWorker whether it is the process that listens on the program's port.
   */
  sandbox(
    release: ReleaseContents,
    plain: Isolation,
    program?: string,
    isWorker = false,
  ): Isolation {
    const { image, application } = release;
    if ((application.image ?? application.runtime) === undefined) return plain;
    const inspected = this.#inspected.get(keyOf(release));
    if (image === undefined || inspected === undefined) throw new Error("its image is not here");
    const { config } = image;
    const entry = entryOf(release, program);
    const { user, home } = chooseUser(inspected, entry.user);
    const layers = this.#dependencies.images.layersOf(image);
    const owner = program === undefined ? application.name : `${application.name}/${program}`;
    const root: ImageRoot = { layers, user, owner, env: { HOME: home, ...config.env } };
    if (application.image === undefined) return { ...plain, image: root };
    const cwd = posix.resolve("/", config.workingDir, entry.cwd ?? ".");
    const listens = isWorker && (entry.http ?? entry.tcp) !== undefined;
    const listen = listens ? entry.listen ?? onlyPortOf(config) : undefined;
    const network = {
      ...this.#network(release, [...config.ports, listen]),
      ...listen !== undefined && { listen },
    };
    const mounts = plain.volumes.map((from, at) => ({ from, to: String(inspected.resolved[at]) }));
    // It is the same on every member, since some programs name their data after it.
    const hostname = application.name.replaceAll("_", "-");
    return { ...plain, mounts, image: { ...root, cwd, hostname, network } };
  }

  /** The node gives way to the ports that the image is known to want: clients are told its port. */
  #network(release: ReleaseContents, wanted: readonly (number | undefined)[]): OwnNetwork {
    const reachable = () => {
      const node = this.#dependencies.nodeAddress();
      const relays = this.#relays.of(release);
      if (!isLoopback(node.host)) return relays;
      const taken = new Set([...wanted, ...relays.map(({ port }) => port)]);
      let inside = taken.has(node.port) ? SPARE_NODE_PORT : node.port;
      while (taken.has(inside)) inside++;
      return [...relays, { ...node, inside }];
    };
    return { reachable };
  }

  /**
   * Fills the new volumes of an `image` with what that has at their paths.
   *
   * @param running a release that keeps running. Seeding would replace directories that it uses.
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

  /** Does that for one volume. */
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
    const fill = (directory: string) => {
      if (Object.hasOwn(running?.application.volumes ?? {}, name)) {
        throw new Error(
          `the empty volume "${name}" cannot get the image's files while the live release ` +
            'uses it: deploy once with the same programs and without "migrate", or run ' +
            "muster undeploy first",
        );
      }
      return this.#copy(image, pathOf(options), directory, signal);
    };
    const isEmpty = this.#inspected.get(keyOf(release))?.empty.includes(pathOf(options));
    await this.#seeding.run(() =>
      this.#dependencies.volumes.seed(place, isEmpty ? undefined : fill)
    );
  }

  /** Copies a directory of an image durably. It stops when the disk is down to its reserve. */
  async #copy(
    image: ReleaseImage,
    path: string,
    directory: string,
    given: AbortSignal,
  ): Promise<void> {
    const { processes, images, volumes: { disk: { files } }, node } = this.#dependencies;
    const over = new AbortController();
    const signal = AbortSignal.any([given, over.signal]);
    const hasRoom = () =>
      (files.room(directory) ?? 0) >= 0 && (files.inodeRoom?.(directory) ?? 0) >= 0;
    const watch = async () => {
      while (!signal.aborted && hasRoom()) {
        await sleep(node.ports.clock, SEED_ROOM_MS, signal);
      }
      over.abort(new Error(`the disk has no room for the image's files in ${path}`));
    };
    const layers = images.layersOf(image);
    await Promise.all([
      watch(),
      copyFromImage({ processes, layers, signal }, path, directory).finally(() => over.abort()),
    ]);
    if ((await files.list(directory)).length === 0) return;
    await syncFiles({ processes, isIsolated: true, directory, signal: given });
  }
}

/** What a program or `migrate` runs: with `image`, its command passes through the entrypoint. */
export function commandIn(
  { image, application }: ReleaseContents,
  command: readonly string[],
): readonly string[] {
  return image && application.image ? throughEntrypoint(image.config, command) : command;
}

/** A program's plan with what the release's `image` sets. */
export function withImageConfig(release: ReleaseContents, plan: ProgramPlan): ProgramPlan {
  if (!release.image || !release.application.image || plan.static) return plan;
  const stopSignal = plan.stopSignal ?? stopSignalOf(release.image.config);
  return { ...plan, command: commandIn(release, plan.command), ...stopSignal && { stopSignal } };
}

/** A hook or command that belongs to no program has the `user` that all programs have. */
function entryOf({ application }: ReleaseContents, program: string | undefined): ProgramEntry {
  if (program !== undefined) return application.programs[program] as ProgramEntry;
  const entries = Object.values(application.programs) as ProgramEntry[];
  const [user, ...others] = new Set(entries.filter((each) => !each.static).map(({ user }) => user));
  return user === undefined || others.length > 0 ? {} : { user };
}

/** The paths of an `image`'s `VOLUME` that are not `ephemeral`. */
function keptPathsOf({ image, application }: ReleaseContents): string[] {
  if (image === undefined || application.image === undefined) return [];
  const ephemeral = application.ephemeral?.map((path) => posix.join(path, ".")) ?? [];
  return image.config.volumes.filter((path) => !ephemeral.some((top) => isWithin(path, top)));
}

/** The paths of an `image` at which volumes are mounted, in their order. */
function mountPathsOf({ application: { image, volumes = {} } }: ReleaseContents): string[] {
  return image === undefined ? [] : Object.values(volumes).map(pathOf);
}

function keyOf(release: ReleaseContents): string {
  return JSON.stringify([release.image, mountPathsOf(release), keptPathsOf(release)]);
}
