import { ClusterError, type Isolation, retry, Signal } from "../../../base/core/mod.ts";
import type { SecretValues, SecretVersions } from "../../secrets/mod.ts";
import {
  type ProcessSetting,
  type ProgramPlan,
  proxySecretsOf,
  type Site,
  type StartVariables,
  withoutProxySecrets,
} from "../../workers/mod.ts";
import { copiedVolume, copyId, copyOf } from "../copies/mod.ts";
import {
  type Application,
  type AppProgram,
  DEFAULT_TCP_HOST,
  hasImageUsers,
  hookVariables,
  imagePrograms,
  isSupervised,
  needsRelays,
  outputsOf,
  programsOf,
  standbyOptionsOf,
  usesEtcd,
  variablesFor,
  volumeMountsOf,
  withLoginRoute,
  withTcpHost,
} from "../config/mod.ts";
import { namedPaths, staticIndexOf } from "../files/mod.ts";
import { DEPLOY_RETRY_MS } from "../limits.ts";
import { type AppRecord, holdersOf, type ReleaseContents } from "../records.ts";
import { programIdentity } from "../restarts.ts";
import type { Deployment } from "../rollout/mod.ts";
import { hookSecrets, programSecrets } from "../secret_scope.ts";
import { pathOf } from "../volumes/mod.ts";
import { type LiveCommand, liveCommand } from "../live_command.ts";
import { entryOf, isEligible, isPlaced, type Override } from "../placement/mod.ts";
import { AppImages, withImageConfig } from "./app_images.ts";
import type { AppRelays } from "./app_relays.ts";
import { AppSetup } from "./app_setup.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Builds what an application's processes start with: directory, variables, secrets and sandbox. */
export class AppPlans {
  readonly images: AppImages;
  readonly setup: AppSetup;
  /** What an operator had set for the programs that wait for a volume, by their names. */
  readonly overrides: Map<string, Override> = new Map();
  /** Emitted when a program cannot start because of its volumes. */
  readonly onUnusableVolume = new Signal();
  readonly #name: string;
  readonly #dependencies: AgentDependencies;
  readonly #relays: AppRelays;
  readonly #state: Pick<AppRecord, "volumes">;
  readonly #placed = new WeakMap<Deployment, readonly AppProgram[]>();

  constructor(
    name: string,
    dependencies: AgentDependencies,
    relays: AppRelays,
    state: Pick<AppRecord, "volumes">,
  ) {
    this.#state = state;
    this.#name = name;
    this.#dependencies = dependencies;
    this.#relays = relays;
    this.images = new AppImages(dependencies, relays);
    this.setup = new AppSetup(dependencies, this.images);
  }

  /** The programs that this member may be told to run. Its hooks get their secrets. */
  eligible({ application }: ReleaseContents): AppProgram[] {
    return programsOf(application).filter((program) =>
      isEligible(program, this.#dependencies.tags)
    );
  }

  /** The programs that are placed on this member. */
  placed(deployment: Deployment): readonly AppProgram[] {
    const { node: { id }, tags } = this.#dependencies;
    const { release, placement } = deployment;
    const placed = this.#placed.get(deployment) ??
      programsOf(release.application).filter((each) => isPlaced(each, { id, tags }, placement));
    this.#placed.set(deployment, placed);
    return placed;
  }

  /** The plans of those that are supervised. */
  supervised(deployment: Deployment, directory: string): ProgramPlan[] {
    return this.placed(deployment).filter(isSupervised)
      .map((program) => this.#plan(program, deployment, directory));
  }

  /** Whether the application's volumes tie it to other members, so that nothing is to run here. */
  isSpare(deployment: Deployment | null): boolean {
    const holders = holdersOf(this.#state, deployment?.release.application);
    return holders.length > 0 && holders.every(({ id }) => id !== this.#dependencies.node.id);
  }

  /** Resolves if a process in a release's directory would see the current data of its volumes. */
  async checkVolumes({ application }: ReleaseContents, directory: string): Promise<void> {
    const { standbys, volumes } = this.#dependencies;
    const records = this.#state.volumes;
    if (application.standby !== undefined) await standbys.check(application, records);
    await volumes.check(application, directory, records);
  }

  /**
   * Whether workers of two releases may run at once: by `"replace": "overlap"`, or because a program
   * is added or removed. A rename counts too, although it is safe.
   */
  overlaps(running: Deployment, next: Deployment): boolean {
    const namesOf = (deployment: Deployment): string =>
      this.placed(deployment).filter((each) => isSupervised(each) && !each.plan.static)
        .map(({ plan }) => plan.name).sort().join();
    const mayOverlap = ({ release }: Deployment) =>
      Object.values(release.application.programs).some(({ replace }) => replace === "overlap");
    return namesOf(running) !== "" &&
      (namesOf(running) !== namesOf(next) || (mayOverlap(running) && mayOverlap(next)));
  }

  /** The release's web programs. `plans` are those that are to run here. */
  sites(
    { release, secrets }: Deployment,
    plans: readonly ProgramPlan[],
    mayForward: boolean,
  ): Site[] {
    const app = this.#name;
    const { number, application } = release;
    const awaitedStandby = { app, confirm: () => this.#dependencies.standbys.awaitStandby(app) };
    return programsOf(application).flatMap(({ plan: { name, http, supervision } }): Site[] => {
      if (http === undefined) return [];
      const versions = Object.fromEntries(
        Object.entries(secrets).filter(([secret]) => proxySecretsOf(http).includes(secret)),
      );
      return [{
        name: `${app}/${name}`,
        app: { name: app, release: number },
        http: withLoginRoute(application, http),
        drainTimeoutMs: supervision.drainTimeoutMs,
        isForwarded: mayForward && http.forward === true,
        runsHere: plans.some((plan) => plan.name === name),
        secrets: { versions, fetch: (signal: AbortSignal) => this.secretValues(versions, signal) },
        certify: this.#dependencies.certify,
        ...standbyOptionsOf(application)?.wait && { awaitedStandby },
        log: (text) => this.#dependencies.log({ app, release: number, source: name, text }),
      }];
    });
  }

  /** Where and how a hook runs. In a sandbox, only `migrate` gets the volumes. */
  async hookSetting(
    hook: "install" | "build" | "migrate",
    release: ReleaseContents,
    cwd: string,
    secrets: SecretValues,
  ): Promise<ProcessSetting> {
    const { application } = release;
    const isolation = this.#isolation(release, cwd, hook === "migrate" ? application.volumes : {});
    const given = hookVariables(application);
    const plan = {
      ...given,
      name: this.#name,
      cwd,
      env: this.#variables(release, given.env),
      isolation,
    };
    let variables: Pick<LiveCommand, "env" | "secrets"> = { env: plan.env, secrets };
    try {
      using own = await this.#dependencies.workers.oneOff(plan, secrets);
      // Its secrets include the passwords of the `envFile`, so that those are masked too.
      variables = own;
    } catch (error) {
      // The earlier hooks may be what creates the `envFile`.
      if (hook === "migrate") throw error;
    }
    return {
      cwd,
      env: variablesFor(hook, application, variables.env),
      secrets: variables.secrets,
      isolation,
    };
  }

  /** A command with a program's environment, or else the application's. */
  async command(
    program: AppProgram | undefined,
    deployment: Deployment,
    directory: string,
    signal: AbortSignal,
    dispose: () => void,
  ): Promise<LiveCommand> {
    const { release, release: { number, application } } = deployment;
    if (release.image) {
      await this.images.prepare(release, signal);
      await this.images.seed(release, signal);
    }
    const eligible = this.eligible(release);
    const { env: shared, envFile } = hookVariables(application);
    const env = this.#variables(release, shared);
    const linked = application.image ? [] : Object.values(application.volumes ?? {});
    const plan = program && this.#plan(program, deployment, directory);
    const versions = program
      ? withoutProxySecrets(plan?.http, programSecrets(application, program, deployment.secrets))
      : hookSecrets(application, eligible, deployment.secrets);
    const plans = eligible.map(({ plan }) => plan);
    const etcd = await this.#etcdVariables(application, plan?.name);
    const isolation = this.#isolation(release, directory, application.volumes, plan?.name);
    return await liveCommand(this.#dependencies.workers, this.#name, plans, {
      isolation: this.#withStaged(isolation, versions),
      release: number,
      plan,
      cwd: plan?.cwd ?? directory,
      links: linked.map((each) => `${directory}/${pathOf(each)}`),
      env: { ...plan?.env ?? env, ...etcd.env, ...this.#copyVariables() },
      secrets: { ...await this.secretValues(versions, signal), ...etcd.secrets },
      [Symbol.dispose]: dispose,
    }, envFile);
  }

  /** The distinct `UID:GID` of the programs that write a volume, in an image with one user. */
  async ownersOf(release: ReleaseContents, volume: string, signal: AbortSignal): Promise<string[]> {
    const { application } = release;
    if (application.image === undefined || hasImageUsers(application)) return [];
    await this.images.prepare(release, signal);
    const users = imagePrograms(application).flatMap((program) =>
      volumeMountsOf(application, program)
        .filter(({ name, isReadOnly }) => name === volume && !isReadOnly)
        .flatMap(({ path }) => this.images.writerAt(release, program, path) ?? [])
    );
    return [...new Set(users.map(({ uid, gid }) => `${uid}:${gid}`))];
  }

  /** Fetches these versions of its secrets. */
  async secretValues(versions: SecretVersions, signal: AbortSignal): Promise<SecretValues> {
    const { secrets, isolates, node: { ports: { clock } } } = this.#dependencies;
    if (Object.keys(versions).length === 0) return {};
    if (secrets === undefined) {
      throw new ClusterError("NOT_SUPPORTED", "Secrets need a secured cluster");
    }
    // A key holder's copy of the table may lag behind what the master has told this member.
    return await retry(clock, () => secrets.values(this.#name, versions, signal, isolates), {
      pauseMs: DEPLOY_RETRY_MS,
      giveUpAt: clock.now() + 4 * DEPLOY_RETRY_MS,
      signals: [signal],
      shouldRetry: (error) => !isRetryable(error),
    });
  }

  /** What an operator has set on the members that had a program before this one. */
  #passedOverride(program: AppProgram, { placement }: Deployment): Override | undefined {
    const { id } = this.#dependencies.node;
    const { members, stoppedOn } = entryOf(placement, program);
    if (stoppedOn !== undefined && !stoppedOn.includes(id)) return { isStopped: true };
    return members?.find((each) => each.id === id)?.override;
  }

  #plan(program: AppProgram, deployment: Deployment, directory: string): ProgramPlan {
    const { release, secrets: pinned } = deployment;
    const { plan, plan: { cwd } } = program;
    const { project, names } = release.application;
    const versions = programSecrets(release.application, program, pinned);
    const fetch = (signal: AbortSignal) => this.secretValues(versions, signal);
    const beforeStart = async (signal: AbortSignal) => {
      await this.#relays.check(release, plan.name);
      await this.checkVolumes(release, directory).catch((error) => {
        this.onUnusableVolume.emit();
        throw error;
      });
      if (release.image) await this.images.seed(release, signal);
      const etcd = await this.#etcdVariables(release.application, plan.name);
      return { ...etcd, env: { ...etcd.env, ...this.#copyVariables() } };
    };
    const override = this.overrides.get(plan.name) ?? this.#passedOverride(program, deployment);
    const { volumes } = release.application;
    const isolation = this.#isolation(release, directory, volumes, plan.name, true);
    const inImage = withImageConfig(release, plan);
    return {
      ...inImage,
      supervision: this.setup.supervisionOf(release, inImage),
      ...plan.http && { http: withLoginRoute(release.application, plan.http) },
      ...plan.ports && project !== undefined && { ports: { ...plan.ports, project } },
      ...(plan.tcp ?? plan.ports) && { onHealthy: () => this.setup.noteReady(release, plan.name) },
      ...plan.tcp?.primary !== undefined && this.#localCopy(),
      ...names && { namedPrograms: Object.values(names).map((each) => each.program) },
      ...override && { override },
      ...plan.static &&
        {
          static: {
            ...plan.static,
            index: staticIndexOf({ release: release.number, files: release.files }),
            needed: [...namedPaths(release.application), ...outputsOf(release.application)],
          },
        },
      app: { name: this.#name, release: release.number },
      identity: programIdentity(deployment, program),
      cwd: cwd === undefined ? directory : cwd.startsWith("/") ? cwd : `${directory}/${cwd}`,
      env: this.#variables(release, plan.env),
      ...Object.keys(versions).length > 0 && { secrets: { versions, fetch } },
      isolation: this.#withStaged(isolation, versions),
      ...plan.http?.tls === "auto" && { certify: this.#dependencies.certify },
      ...(volumes || needsRelays(release.application)) && { beforeStart },
    };
  }

  /** Identifies this member's copy of the application's replicated volume, if it has one. */
  #localCopy(): Pick<ProgramPlan, "copy"> {
    const [, volume] = copiedVolume(this.#state) ?? [];
    const own = copyOf(volume, this.#dependencies.node.id);
    if (volume === undefined || own === undefined) return {};
    const isRecorded = () => copiedVolume(this.#state)?.[1].copies.hasBegun === true;
    return { copy: { id: copyId(volume, own), number: own.number, isRecorded } };
  }

  #copyVariables(): Record<string, string> {
    const { copy } = this.#localCopy();
    if (copy === undefined) return {};
    return {
      MUSTER_COPY: String(copy.number),
      MUSTER_COPY_ID: copy.id,
      MUSTER_GENERATION: String(copiedVolume(this.#state)?.[1].copies.generation),
      ...!copy.isRecorded() && { MUSTER_FIRST_COPY: "1" },
    };
  }

  async #etcdVariables(application: Application, program?: string): Promise<StartVariables> {
    if (!usesEtcd(application, program)) return {};
    const gateway = await this.#dependencies.gateway();
    return {
      env: { MUSTER_ETCD: gateway.address },
      secrets: { MUSTER_ETCD_PASSWORD: gateway.passwordOf(this.#name) },
    };
  }

  /** See `AppImages.sandbox`. */
  #isolation(
    release: ReleaseContents,
    directory: string,
    declared: Application["volumes"] = {},
    program?: string,
    isWorker = false,
  ): Isolation | undefined {
    const { isolates, store, volumes: { disk } } = this.#dependencies;
    if (!isolates) return undefined;
    const volumes = Object.entries(declared)
      .map(([name, { source }]) => disk.directoryOf({ app: this.#name, name, source }));
    const isFenced = release.application.standby !== undefined && volumes.length > 0;
    const home = store.homeOf(this.#name);
    const plain = { release: directory, home, volumes, ...isFenced && { fence: this.#name } };
    return this.images.sandbox(release, plain, program, isWorker);
  }

  /** Tells an image's sandbox which of these secrets have come from a project's files. */
  #withStaged(isolation: Isolation | undefined, versions: SecretVersions): Isolation | undefined {
    const { secrets } = this.#dependencies;
    if (isolation?.image === undefined || secrets === undefined) return isolation;
    const stagedSecrets = () => secrets.staged(this.#name, versions);
    return { ...isolation, image: { ...isolation.image, stagedSecrets } };
  }

  #variables(
    { number, application }: ReleaseContents,
    own: Application["env"] = {},
  ): Record<string, string> {
    const tcpHost = application.image ? DEFAULT_TCP_HOST : this.#dependencies.tcpHost;
    const env = withTcpHost(application, own, tcpHost);
    return { ...env, MUSTER_APP: this.#name, MUSTER_RELEASE: String(number) };
  }
}

/** Whether another attempt may succeed. */
export function isRetryable(error: unknown): boolean {
  return error instanceof ClusterError && error.retryable;
}
