/**
 * Installs releases on a member: it fetches their files, unpacks their image, and runs their hooks,
 * which are the `install`, `build` and `migrate` commands of `services.json`.
 */
import { ClusterError, diskMessageOf, type NodeId, retry } from "../../../base/core/mod.ts";
import {
  type AppProgram,
  assetDirectories,
  hookOf,
  impliedTags,
  needsIsolation,
  outputsOf,
  programsOf,
} from "../config/mod.ts";
import {
  type FetchOptions,
  maintenancePages,
  staticDirectories,
  type StoredRelease,
} from "../files/mod.ts";
import { DEPLOY_RETRY_MS, HOOK_MS, KEPT_INSTALLS, TRANSIENT_MS } from "../limits.ts";
import { isEligible } from "../placement/mod.ts";
import { type Arrival, notIsolated } from "../protocol/mod.ts";
import { baseOf, type ReleaseContents } from "../records.ts";
import { type Built, type Deployment, type OnceRun, onceRuns } from "../rollout/mod.ts";
import { hookSecrets } from "../secret_scope.ts";
import { syncFiles } from "../volumes/mod.ts";
import { commandIn } from "./app_images.ts";
import { durably, runHook } from "./hook.ts";
import { type AppPlans, isRetryable } from "./app_plans.ts";
import type { AppRelays } from "./app_relays.ts";
import type { AgentDependencies } from "./dependencies.ts";
import type { LocalState } from "./local_state.ts";

/** How a release is installed. */
export interface InstallOptions {
  /** The member to fetch the files from first. */
  readonly source?: NodeId | undefined;
  /** Receives the last output lines of each hook that succeeds, prefixed with the hook's name. */
  readonly output?: string[];
}

/** Installs one application's releases on this member: their files and hooks. */
export class AppInstaller {
  /** Set while a release's files or images are being received or unpacked. */
  arrival: Arrival | undefined;
  readonly #name: string;
  readonly #state: LocalState;
  readonly #dependencies: AgentDependencies;
  readonly #plans: AppPlans;
  readonly #relays: AppRelays;
  /** The last inputs of `#indexAssets`, as JSON, so that an unchanged index is not rewritten. */
  #assetIndexKey = "";
  /** The last release that `installIfAble` gave up on, and will not try again. */
  #skippedReleaseId: string | undefined;

  constructor(
    name: string,
    state: LocalState,
    dependencies: AgentDependencies,
    plans: AppPlans,
    relays: AppRelays,
  ) {
    this.#name = name;
    this.#state = state;
    this.#dependencies = dependencies;
    this.#plans = plans;
    this.#relays = relays;
  }

  /** Fetches a release's missing files from other members, trying `source` first. */
  async copy({ files }: ReleaseContents, signal: AbortSignal, source?: NodeId): Promise<void> {
    const { store, node } = this.#dependencies;
    if (await store.holds(this.#name, files)) return;
    await this.#retry(signal, () => {
      const all = this.#dependencies.sources();
      // If `source` is down, it is tried last rather than dropped, so that the error names it.
      const preferred = source === undefined || source === node.id ? [] : [source];
      const sources = all.includes(source as NodeId)
        ? [...preferred, ...all]
        : [...all, ...preferred];
      return this.#showing(
        "receiving",
        (progress) =>
          store.fetch(this.#name, files, { sources: [...new Set(sources)], signal, progress }),
      );
    });
  }

  /** Publishes the progress of some work as `arrival`. */
  async #showing(
    step: Arrival["step"],
    work: (progress: FetchOptions["progress"]) => Promise<void>,
  ): Promise<void> {
    try {
      await work((bytes, totalBytes) => {
        this.arrival = { app: this.#name, step, bytes, totalBytes };
      });
    } finally {
      this.arrival = undefined;
    }
  }

  /** Installs a release unless that has been done, and returns its directory. */
  async install(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release } = deployment;
    this.#checkIsolation(release);
    checkPlatform(release);
    return this.#isInstalled(release)
      ? await this.#reuseInstalled(release, signal, options.source)
      : await this.#installNew(deployment, signal, options);
  }

  async #installNew(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions,
  ): Promise<string> {
    const { release, release: { files } } = deployment;
    const state = this.#state;
    // Fail early if a private (`tcp`) port that the release needs is taken. That does not matter on
    // a spare member, which runs nothing because the application's volumes are elsewhere.
    const runsHere = this.#plans.placed(deployment).length > 0 && !this.#plans.isSpare(deployment);
    if (runsHere) await this.#relays.check(release);
    await this.copy(release, signal, options.source);
    // A rollout does not wait for the hooks of a non-voter, or of a member that is catching up.
    // Browsers may therefore ask this member for the new assets while its hooks still run.
    await this.#indexAssets(release).catch(() => {});
    await this.#unpack(release, signal, options.source);
    // A build with `outputs` has already run on one member.
    const shouldBuild = outputsOf(release.application).length === 0;
    const programs = this.#plans.eligible(release);
    const directory = await this.#prepareDirectory(deployment, programs, signal, {
      ...options,
      shouldBuild,
    });
    await this.#indexSites(release);
    await this.#dependencies.volumes.link(release.application, directory, true);
    state.installed = [...state.installed, { number: baseOf(release), files }].slice(
      -KEPT_INSTALLS,
    );
    await this.#dependencies.save();
    await this.#indexAssets(release);
    return directory;
  }

  /**
   * Returns an installed release's directory. It ignores errors in writing the proxy's indexes,
   * because a full disk must not keep the release from starting.
   */
  async #reuseInstalled(
    release: ReleaseContents,
    signal: AbortSignal,
    source?: NodeId,
  ): Promise<string> {
    await this.#unpack(release, signal, source);
    const directory = await this.directoryOf(release);
    // The release that installed the directory may have had other static sites.
    await this.#indexSites(release).catch(() => {});
    await this.#indexAssets(release).catch(() => {});
    return directory;
  }

  /**
   * Like `install`, but tolerates a failure on a member that can run none of the programs, since it
   * may well lack the tools that the hooks need. Such a member keeps only the release's files, and
   * refuses to run commands in that release.
   */
  async installIfAble(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release } = deployment;
    // An installed release may need a user pool, whose tag the member no longer has.
    const isUsable = this.#isInstalled(release) &&
      isEligible({ on: impliedTags(release.application) }, this.#dependencies.tags);
    if (this.#plans.eligible(release).length > 0 || isUsable) {
      return await this.install(deployment, signal, options);
    }
    this.#checkIsolation(release);
    await this.copy(release, signal, options.source);
    try {
      if (this.#skippedReleaseId !== release.id) {
        return await this.install(deployment, signal, options);
      }
    } catch (error) {
      if (signal.aborted) throw error;
      this.#skippedReleaseId = release.id;
      const text = `Not installed here, where none of its programs runs: ${diskMessageOf(error)}`;
      const line = { app: this.#name, release: release.number, source: "install", text };
      this.#dependencies.log({ ...line, level: "warning" });
    }
    return await this.directoryOf(release, { isFresh: true });
  }

  /** See `ReleaseStore.materialize`. */
  directoryOf(release: ReleaseContents, options?: { readonly isFresh: true }): Promise<string> {
    const stored = this.#stored({ number: baseOf(release), files: release.files });
    return this.#dependencies.store.materialize(stored, options);
  }

  /**
   * Runs a `build` that declares `outputs`, and adds those to the release's files. One member does
   * this for all, with the secrets of all programs. The build's directory is then discarded, so
   * that this member runs exactly what the others get.
   */
  async build(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions,
  ): Promise<Built> {
    const { release, release: { application } } = deployment;
    this.#checkIsolation(release);
    await this.#unpack(release, signal, options.source);
    await this.#prepareDirectory(deployment, programsOf(application), signal, {
      ...options,
      shouldBuild: true,
    });
    const files = await this.#dependencies.store.addOutputs(
      this.#stored(release),
      outputsOf(application),
    );
    return { files, platform: Deno.build.target };
  }

  /** Unpacks the layers of the release's container image, if it has one. */
  async #unpack(release: ReleaseContents, signal: AbortSignal, source?: NodeId): Promise<void> {
    const { images } = this.#dependencies;
    const unpack = () =>
      this.#showing("unpacking", (progress) => images.unpack(release, signal, progress));
    await unpack().catch(async (error) => {
      // A layer is missing, or was corrupt and has been deleted.
      if (!isRetryable(error)) throw error;
      await this.copy(release, signal, source);
      await unpack();
    });
  }

  /**
   * Writes the release's files into a fresh directory, which drops the leftovers of an interrupted
   * attempt. It then runs `install` there, and `build` if `shouldBuild` is set.
   */
  async #prepareDirectory(
    deployment: Deployment,
    programs: readonly AppProgram[],
    signal: AbortSignal,
    { source, output = [], shouldBuild }: InstallOptions & { readonly shouldBuild: boolean },
  ): Promise<string> {
    const { release } = deployment;
    const materialize = () => this.directoryOf(release, { isFresh: true });
    await this.copy(release, signal, source);
    const directory = await materialize().catch(async (error) => {
      // A stored file was corrupt, and has been deleted.
      if (!isRetryable(error)) throw error;
      await this.copy(release, signal, source);
      return await materialize();
    });
    if (release.image) await this.#plans.images.prepare(release, signal);
    for (const hook of shouldBuild ? ["install", "build"] as const : ["install"] as const) {
      output.push(...await this.#runHook(hook, deployment, programs, directory, signal));
    }
    return directory;
  }

  /**
   * Lets the proxy serve the assets (`http.assets`) of `next` and of all installed releases. During
   * a rollout, a browser may get a page from a member that runs `next`, and ask this member for its
   * scripts.
   */
  async #indexAssets(next: ReleaseContents): Promise<void> {
    const { running, installed } = this.#state;
    const directories = [running?.release ?? next, next]
      .flatMap(({ application }) => assetDirectories(application));
    const sharing = running?.release.base === undefined ? [] : [running.release];
    const others = [...installed, ...sharing].filter(({ files, number }) =>
      number !== next.number || files.id !== next.files.id
    );
    const releases = [...others, next].map((each) => this.#stored(each));
    const key = JSON.stringify([directories, releases]);
    if (directories.length === 0 || key === this.#assetIndexKey) return;
    await this.#dependencies.store.indexAssets(this.#name, releases, directories);
    this.#assetIndexKey = key;
  }

  /** Lets the proxy serve the release's static sites and maintenance pages. */
  async #indexSites(release: ReleaseContents): Promise<void> {
    const { application } = release;
    if (staticDirectories(application).length + maintenancePages(application).length === 0) return;
    await this.#dependencies.store.indexSites(this.#stored(release), application);
  }

  /** Compares the files too, because release numbers are reused after a restore from a backup. */
  #isInstalled(release: ReleaseContents): boolean {
    return this.#state.installed.some(({ number, files }) =>
      number === baseOf(release) && files.id === release.files.id
    );
  }

  /** Refuses a release that a non-admin deployed, unless this member sandboxes its programs. */
  #checkIsolation({ number, application }: ReleaseContents): void {
    const { isolates, node } = this.#dependencies;
    if (isolates || !needsIsolation(application)) return;
    throw notIsolated(`Release ${number}, which no admin deployed,`, [node.self.name]);
  }

  #stored({ number, files }: Pick<ReleaseContents, "number" | "files">): StoredRelease {
    return { app: this.#name, release: number, files };
  }

  /**
   * Runs `migrate` with the secrets of all programs, and then the programs with `once`. Returns
   * their last lines.
   */
  async migrate(deployment: Deployment, signal: AbortSignal): Promise<string[]> {
    const { application } = deployment.release;
    const directory = await this.install(deployment, signal);
    await this.#plans.checkVolumes(deployment.release, directory);
    // What `migrate` writes to a new volume must not look like a database's unfinished first start.
    await this.#plans.setup.forgetIfUnchanged(deployment.release);
    if (deployment.release.image) {
      await this.#plans.images.prepare(deployment.release, signal);
      // New volumes get the image's files, which fails if the running release uses them.
      await this.#plans.images.seed(deployment.release, signal, this.#state.running?.release);
    }
    const programs = programsOf(application);
    const lines = await this.#runHook("migrate", deployment, programs, directory, signal);
    for (const run of onceRuns(application)) {
      lines.push(...await this.#runOnce(run, deployment, directory, signal));
    }
    return lines;
  }

  /** Runs a program as a hook, but with its own variables, secrets and sandbox. */
  async #runOnce(
    { program, limitMs, graceMs }: OnceRun,
    deployment: Deployment,
    directory: string,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { node: { ports: { clock } }, processes } = this.#dependencies;
    const { release } = deployment;
    using _relays = await this.#relays.hold(release);
    using setting = await this.#retry(
      signal,
      () => this.#plans.command(program, deployment, directory, signal, () => {}),
    );
    const { name, command, stopSignal } = setting.plan ?? program.plan;
    const print = (text: string) =>
      this.#dependencies.log({ app: this.#name, release: release.number, source: name, text });
    const hook = { name, command, setting, limitMs, graceMs, stopSignal, print };
    return (await runHook(clock, processes, hook, signal)).map((line) => `${name}: ${line}`);
  }

  /**
   * Throws unless commands can run in a release.
   *
   * @param isStarted whether the release's programs have been started on this member.
   */
  checkUsable(release: ReleaseContents, isStarted: boolean): void {
    const here = this.#dependencies.node.self.name;
    this.#checkIsolation(release);
    if (this.#skippedReleaseId === release.id && !this.#isInstalled(release)) {
      const reason = `${here} could not install ${this.#name}, and runs none of its programs`;
      throw new ClusterError("UNAVAILABLE", reason);
    }
    if (!isStarted && !this.#isInstalled(release)) {
      throw new ClusterError("UNAVAILABLE", `${here} has yet to install ${this.#name} again`);
    }
  }

  async #runHook(
    name: "install" | "build" | "migrate",
    { release, secrets: secretVersions }: Deployment,
    programs: readonly AppProgram[],
    cwd: string,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { node: { ports: { clock } }, processes } = this.#dependencies;
    const given = hookOf(release.application, name);
    if (given === undefined) return [];
    const isMigration = name === "migrate";
    // `durably` syncs the hook's files through a shell, which an image may lack. With an image,
    // `syncFiles` does that below.
    const command = isMigration || release.image ? commandIn(release, given) : durably(given);
    const versions = hookSecrets(release.application, programs, secretVersions);
    const secrets = await this.#retry(signal, () => this.#plans.secretValues(versions, signal));
    const { hookTimeoutMs = HOOK_MS } = release.application;
    const setting = await this.#plans.hookSetting(name, release, cwd, secrets);
    const print = (text: string) =>
      this.#dependencies.log({ app: this.#name, release: release.number, source: name, text });
    // The hook can reach the release's private ports, such as its database's, while it runs.
    using _relays = await this.#relays.hold(release);
    const hook = { name, command, setting, limitMs: hookTimeoutMs, print };
    const log = await runHook(clock, processes, hook, signal);
    if (release.image && !isMigration) {
      await syncFiles({ processes, isIsolated: true, directory: cwd, signal });
    }
    return log.map((line) => `${name}: ${line}`);
  }

  #retry<Value>(signal: AbortSignal, attempt: () => Promise<Value>): Promise<Value> {
    const { clock } = this.#dependencies.node.ports;
    let giveUpAt: number | undefined;
    return retry(clock, attempt, {
      pauseMs: DEPLOY_RETRY_MS,
      longestPauseMs: 8 * DEPLOY_RETRY_MS,
      signals: [signal],
      shouldRetry(error) {
        if (!isRetryable(error)) return false;
        const now = clock.now();
        // The time limit starts at the first failure, which may come late in a long transfer.
        giveUpAt ??= clock.now() + TRANSIENT_MS;
        return now < giveUpAt;
      },
    });
  }
}

/** Throws if the release has build outputs from another architecture or operating system. */
function checkPlatform(release: ReleaseContents): void {
  const platform = release.built?.platform ?? Deno.build.target;
  if (platform === Deno.build.target) return;
  const reason = `it was built for ${platform}, and this member is ${Deno.build.target}`;
  throw new ClusterError("NOT_SUPPORTED", `${reason}: use a "build" without "outputs"`);
}
