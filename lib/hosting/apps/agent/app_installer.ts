import { ClusterError, diskMessageOf, type NodeId, retry } from "../../../base/core/mod.ts";
import {
  type AppProgram,
  assetDirectories,
  hookOf,
  needsIsolation,
  outputsOf,
  programsOf,
} from "../config/mod.ts";
import { maintenancePages, staticDirectories, type StoredRelease } from "../files/mod.ts";
import { DEPLOY_RETRY_MS, HOOK_MS, KEPT_INSTALLS, TRANSIENT_MS } from "../limits.ts";
import { notIsolated } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import type { Built, Deployment } from "../rollout/mod.ts";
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
  /** Receives the last lines of each hook that succeeds, each after the hook's name. */
  readonly output?: string[];
}

/** Installs one application's releases on this member: their files and hooks. */
export class AppInstaller {
  readonly #name: string;
  readonly #state: LocalState;
  readonly #dependencies: AgentDependencies;
  readonly #plans: AppPlans;
  readonly #relays: AppRelays;
  /** What the index of assets was last written for. */
  #indexed = "";
  /** The id of the last release that could not be installed here, and did not have to be. */
  #skipped: string | undefined;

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

  /** Fetches the files that are missing, first from `source`. */
  async copy({ files }: ReleaseContents, signal: AbortSignal, source?: NodeId): Promise<void> {
    const { store, node } = this.#dependencies;
    if (await store.holds(this.#name, files)) return;
    await this.#retry(signal, () => {
      const all = this.#dependencies.sources();
      // It stays a source even if it is down, so that the error names it.
      const first = source === undefined || source === node.id ? [] : [source];
      const sources = all.includes(source as NodeId) ? [...first, ...all] : [...all, ...first];
      return store.fetch(this.#name, files, { sources: [...new Set(sources)], signal });
    });
  }

  /** Installs a release unless that has been done, and returns its directory. */
  async install(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release, release: { number, files } } = deployment;
    const state = this.#state;
    this.#checkIsolation(release);
    const isInstalled = this.#isInstalled(release);
    const platform = release.built?.platform ?? Deno.build.target;
    if (platform !== Deno.build.target) {
      const reason = `it was built for ${platform}, and this member is ${Deno.build.target}`;
      throw new ClusterError("NOT_SUPPORTED", `${reason}: use a "build" without "outputs"`);
    }
    if (!isInstalled) {
      const runsHere = this.#plans.placed(deployment).length > 0 &&
        !this.#plans.isSpare(deployment);
      if (runsHere) await this.#relays.check(release);
      // Others do not wait for the hooks of a non-voter, or of a member that is catching up.
      await this.copy(release, signal, options.source);
      await this.#indexAssets(release).catch(() => {});
    }
    await this.#unpack(release, signal, options.source);
    // Not by `release.built`, which a master of 0.3.0 leaves out.
    const builds = outputsOf(release.application).length === 0;
    const directory = isInstalled
      ? await this.#dependencies.store.materialize(this.#stored(release), { isFresh: false })
      : await this.#prepare(deployment, this.#plans.eligible(release), signal, {
        ...options,
        builds,
      });
    if (!isInstalled) {
      await this.#indexSites(release);
      await this.#dependencies.volumes.link(release.application, directory, true);
      state.installed = [...state.installed, { number, files }].slice(-KEPT_INSTALLS);
      await this.#dependencies.save();
    }
    // Numbers repeat after a restore, and the same files may then have other sites.
    if (isInstalled) await this.#indexSites(release).catch(() => {});
    // A full disk must not keep what is installed from starting.
    await this.#indexAssets(release).catch((error) => {
      if (!isInstalled) throw error;
    });
    return directory;
  }

  /**
   * Like `install`, but a member that can run none of the programs may well lack the tools of the
   * hooks. It then goes without, and runs no commands in that release.
   */
  async installIfAble(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions = {},
  ): Promise<string> {
    const { release } = deployment;
    if (this.#plans.eligible(release).length > 0 || this.#isInstalled(release)) {
      return await this.install(deployment, signal, options);
    }
    this.#checkIsolation(release);
    await this.copy(release, signal, options.source);
    try {
      if (this.#skipped !== release.id) return await this.install(deployment, signal, options);
    } catch (error) {
      if (signal.aborted) throw error;
      this.#skipped = release.id;
      const text = `Not installed here, where none of its programs runs: ${diskMessageOf(error)}`;
      const line = { app: this.#name, release: release.number, source: "install", text };
      this.#dependencies.log({ ...line, level: "warning" });
    }
    return await this.#dependencies.store.materialize(this.#stored(release), { isFresh: true });
  }

  /**
   * Runs a `build` with outputs, with the secrets of all programs. Its directory is then discarded,
   * so that this member runs exactly what the others get.
   */
  async build(
    deployment: Deployment,
    signal: AbortSignal,
    options: InstallOptions,
  ): Promise<Built> {
    const { release, release: { application } } = deployment;
    this.#checkIsolation(release);
    await this.#unpack(release, signal, options.source);
    await this.#prepare(deployment, programsOf(application), signal, { ...options, builds: true });
    const files = await this.#dependencies.store.addOutputs(
      this.#stored(release),
      outputsOf(application),
    );
    return { files, platform: Deno.build.target };
  }

  /** Makes the layers of its image ready, if it has one. */
  async #unpack(release: ReleaseContents, signal: AbortSignal, source?: NodeId): Promise<void> {
    const { images } = this.#dependencies;
    await images.unpack(release, signal).catch(async (error) => {
      // A layer is missing, or was corrupt and has been deleted.
      if (!isRetryable(error)) throw error;
      await this.copy(release, signal, source);
      await images.unpack(release, signal);
    });
  }

  /** Runs the hooks in a fresh directory, without what an interrupted attempt has left. */
  async #prepare(
    deployment: Deployment,
    programs: readonly AppProgram[],
    signal: AbortSignal,
    { source, output = [], builds }: InstallOptions & { readonly builds: boolean },
  ): Promise<string> {
    const { release } = deployment;
    const materialize = () =>
      this.#dependencies.store.materialize(this.#stored(release), { isFresh: true });
    await this.copy(release, signal, source);
    const directory = await materialize().catch(async (error) => {
      // A stored file was corrupt, and has been deleted.
      if (!isRetryable(error)) throw error;
      await this.copy(release, signal, source);
      return await materialize();
    });
    if (release.image) await this.#plans.images.prepare(release, signal);
    for (const hook of builds ? ["install", "build"] as const : ["install"] as const) {
      output.push(...await this.#hook(hook, deployment, programs, directory, signal));
    }
    return directory;
  }

  /** Lets the proxy serve the files that pages from members on `next` will ask for. */
  async #indexAssets(next: ReleaseContents): Promise<void> {
    const { running, installed } = this.#state;
    const directories = [running?.release ?? next, next]
      .flatMap(({ application }) => assetDirectories(application));
    const others = installed.filter(({ files, number }) =>
      number !== next.number || files.id !== next.files.id
    );
    const releases = [...others, next].map((each) => this.#stored(each));
    const key = JSON.stringify([directories, releases]);
    if (directories.length === 0 || key === this.#indexed) return;
    await this.#dependencies.store.indexAssets(this.#name, releases, directories);
    this.#indexed = key;
  }

  async #indexSites(release: ReleaseContents): Promise<void> {
    const { application } = release;
    if (staticDirectories(application).length + maintenancePages(application).length === 0) return;
    await this.#dependencies.store.indexSites(this.#stored(release), application);
  }

  /** Numbers repeat after a restore. */
  #isInstalled({ number, files }: ReleaseContents): boolean {
    return this.#state.installed.some((each) =>
      each.number === number && each.files.id === files.id
    );
  }

  #checkIsolation({ number, application }: ReleaseContents): void {
    const { isolates, node } = this.#dependencies;
    if (isolates || !needsIsolation(application)) return;
    throw notIsolated(`Release ${number}, which no admin deployed,`, [node.self.name]);
  }

  #stored({ number, files }: Pick<ReleaseContents, "number" | "files">): StoredRelease {
    return { app: this.#name, release: number, files };
  }

  /** Runs `migrate` with the secrets of all programs, and returns its last lines. */
  async migrate(deployment: Deployment, signal: AbortSignal): Promise<string[]> {
    const { application } = deployment.release;
    const directory = await this.install(deployment, signal);
    await this.#plans.checkVolumes(deployment.release, directory);
    await this.#plans.setup.forgetIfUnchanged(deployment.release);
    if (deployment.release.image) {
      await this.#plans.images.prepare(deployment.release, signal);
      await this.#plans.images.seed(deployment.release, signal, this.#state.running?.release);
    }
    return await this.#hook("migrate", deployment, programsOf(application), directory, signal);
  }

  /** Throws unless commands can run in a release. `isStarted`: its programs have been started. */
  checkUsable(release: ReleaseContents, isStarted: boolean): void {
    const here = this.#dependencies.node.self.name;
    this.#checkIsolation(release);
    if (this.#skipped === release.id && !this.#isInstalled(release)) {
      const reason = `${here} could not install ${this.#name}, and runs none of its programs`;
      throw new ClusterError("UNAVAILABLE", reason);
    }
    if (!isStarted && !this.#isInstalled(release)) {
      throw new ClusterError("UNAVAILABLE", `${here} has yet to install ${this.#name} again`);
    }
  }

  async #hook(
    name: "install" | "build" | "migrate",
    { release, secrets: pinned }: Deployment,
    programs: readonly AppProgram[],
    cwd: string,
    signal: AbortSignal,
  ): Promise<string[]> {
    const { node: { ports: { clock } }, processes } = this.#dependencies;
    const given = hookOf(release.application, name);
    if (given === undefined) return [];
    const isMigration = name === "migrate";
    // An image may lack the shell that `durably` needs.
    const command = isMigration || release.image ? commandIn(release, given) : durably(given);
    const versions = hookSecrets(release.application, programs, pinned);
    const secrets = await this.#retry(signal, () => this.#plans.secretValues(versions, signal));
    const { hookTimeoutMs = HOOK_MS, volumes } = release.application;
    const mounted = isMigration ? volumes : {};
    const setting = { ...this.#plans.setting(release, cwd, mounted), secrets };
    const print = (text: string) =>
      this.#dependencies.log({ app: this.#name, release: release.number, source: name, text });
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
      // Counted from the first failure, which may come late in a long transfer.
      shouldRetry: (error) =>
        isRetryable(error) && clock.now() < (giveUpAt ??= clock.now() + TRANSIENT_MS),
    });
  }
}
