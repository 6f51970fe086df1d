import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import type { ProgramPlan, SwitchOptions } from "../program_options.ts";
import { immediate, isRelayedServer, rolling, withTrial } from "../switching/mod.ts";
import { checkProgram } from "./check_program.ts";
import { withEnvFile, withEnvFileIfReadable } from "./env_files.ts";
import { checkConflicts, ownedBy } from "./plan_owners.ts";
import { changesBetween, isReconfigured, type ProgramChanges } from "./program_changes.ts";
import { fetchSecrets, holdingSecrets } from "./program_secrets.ts";
import type { ProgramVersions } from "./program_versions.ts";
import type { ProgramHost, RunningProgram } from "./running_program.ts";
import type { Sites } from "./sites.ts";
import { errorOf, runSwitch } from "./switch_driver.ts";
import { holdMsFor } from "./web_workers.ts";

/**
 * Replaces a node's programs with new versions, for a deploy, a reload or a restart: a *switch*. In
 * a *trial*, the old versions come back if the new ones fail. An *owner* is an application or the
 * node itself. A *group* of programs runs only on the member that holds its lock.
 */
export class ProgramSwitches {
  readonly #host: ProgramHost;
  readonly #versions: ProgramVersions;
  readonly #sites: Sites;
  /** Serializes each owner's switches. The key is the application, or `undefined`. */
  readonly #turns = new Map<string | undefined, Promise<unknown>>();

  /** The switches change `versions`, and the routes in `sites`. */
  constructor(host: ProgramHost, versions: ProgramVersions, sites: Sites) {
    this.#host = host;
    this.#versions = versions;
    this.#sites = sites;
  }

  /** Resolves when an owner's switches have ended; `undefined` if it has none. */
  settled(app: string | undefined): Promise<unknown> | undefined {
    return this.#turns.get(app);
  }

  /** Reloads or restarts a program: by a new version if it can be tried, otherwise in place. */
  async replace(name: string, order: "reload" | "restart", isSerialized = false): Promise<void> {
    const program = this.#versions.require(name, "RELOAD_FAILED");
    const { plan, plan: { app, replace, http, group, supervision } } = program;
    const isReload = order === "reload";
    const isUp = ["running", "crash-looping"].includes(program.view().state);
    // A trial is for a program with `replace` (stop the old one first), or a server outside a
    // group. Development has none: it could overlap with `becomeAtOnce`, which waits for nothing.
    const isServer = http !== undefined || isRelayedServer(program);
    const needsTrial = (replace ?? (group === undefined && isServer)) && !supervision.isDevelopment;
    if (needsTrial && !isSerialized) {
      return await this.#inTurn(app?.name, () => this.replace(name, order, true));
    }
    const reread = withEnvFile(this.#host.processes, plan);
    if (needsTrial && isUp) {
      // `mustBeClosed` fails a protected site's trial if other machines can reach its workers. One
      // that is exposed already still needs its reloads, as for a renewed certificate.
      const mustBeClosed = program.web?.exposedAt === undefined;
      const policy = isReload ? "health" : "start";
      return void await this.#switch([program], [reread], [reread], policy, { mustBeClosed });
    }
    await program.web?.route?.reloadTls();
    program.plan = { ...program.plan, fileEnv: reread.fileEnv };
    // With `slots`, the workers are replaced one at a time; without, they all restart at once.
    const slots = isReload && !(isUp && replace) ? program.supervision.slotIds : undefined;
    const outcome = await runSwitch(this.#host.node.ports.clock, rolling(program, slots));
    if (outcome.result === "switched") return;
    if (isReload) program.plan = { ...program.plan, fileEnv: plan.fileEnv };
    throw errorOf(outcome, [program], isReload ? "RELOAD_FAILED" : "UNAVAILABLE");
  }

  /**
   * Switches one owner to exactly these programs, given in dependency order. Unchanged ones keep
   * running. The owner is `app`, or else the node itself.
   *
   * @throws {ClusterError} `RELOAD_FAILED` if a new program fails: see `withTrial`.
   */
  become(
    given: readonly ProgramPlan[],
    options: SwitchOptions & { readonly app?: string } = {},
  ): Promise<ProgramChanges> {
    const { app, trial = true, isProven, sites = [], signal, willReturn } = options;
    const { orders } = this.#host;
    return this.#inTurn(app, async () => {
      const { plans, changes, renewed } = this.#compare(app, given);
      if (changes.added.length > 0) await orders.catchUp(changes.added.map(({ name }) => name));
      try {
        // Without a trial, supervision reports a program that cannot start, and retries it.
        for (const plan of trial ? renewed : []) {
          await checkProgram(this.#host.processes, plan);
          await fetchSecrets(this.#host.node.ports.clock, plan, signal, this.#versions.leaving);
        }
        checkConflicts(plans, this.#plansOfOthers(app));
      } catch (cause) {
        if (app === undefined) throw cause;
        const message = `Nothing has changed: ${messageOf(cause)}`;
        throw new ClusterError("RELOAD_FAILED", message, { cause });
      }
      const old = this.#versions.of(app);
      if (trial) this.#versions.earlier.delete(app);
      const policy = !trial ? "none" : isProven ? "start" : "health";
      const result = await this.#sites.switchTo(
        app,
        { sites, trial, signal },
        () => this.#switch(old, plans, renewed, policy, { signal, mustBeClosed: trial }),
      );
      if (trial && app !== undefined) this.#versions.earlier.set(app, old);
      else this.#versions.earlier.delete(app);
      await orders.keepOnly(app, plans.map(({ name }) => name), willReturn);
      return { ...changes, ...result };
    });
  }

  /** Like `become`, for development: it has no trial, and does not wait for earlier switches. */
  async becomeAtOnce(app: string, given: readonly ProgramPlan[]): Promise<ProgramView[]> {
    const { plans, renewed } = this.#compare(app, given);
    checkConflicts(plans, this.#plansOfOthers(app));
    await this.#switch(this.#versions.of(app), plans, renewed, "immediate");
    return this.#versions.of(app).map((program) => program.view());
  }

  /** Completes an owner's plans, and finds those that need new workers. */
  #compare(app: string | undefined, given: readonly ProgramPlan[]) {
    const plans = given.map((plan) =>
      withEnvFileIfReadable(this.#host.processes, ownedBy(app, plan))
    ).map((plan) => holdingSecrets(plan, this.#versions.current.get(plan.name)?.plan));
    const changes = changesBetween(this.#versions.of(app).map(({ plan }) => plan), plans);
    return { plans, changes, renewed: [...changes.added, ...changes.replaced] };
  }

  /** Runs a switch after the owner's earlier ones. */
  #inTurn<T>(app: string | undefined, work: () => Promise<T>): Promise<T> {
    const done = (this.#turns.get(app) ?? Promise.resolve()).then(work);
    const last: Promise<unknown> = done.catch(() => {}).then(() =>
      this.#turns.get(app) === last && this.#turns.delete(app)
    );
    this.#turns.set(app, last);
    return done;
  }

  /**
   * Switches from `old` to `plans`, of which the `renewed` get new versions. By `policy`, those
   * must stay healthy, only start, or prove nothing. `immediate` is for `becomeAtOnce`.
   */
  async #switch(
    old: RunningProgram[],
    plans: readonly ProgramPlan[],
    renewed: readonly ProgramPlan[],
    policy: "health" | "start" | "none" | "immediate",
    { signal, mustBeClosed = false }: Pick<SwitchOptions, "signal"> & { mustBeClosed?: boolean } =
      {},
  ): Promise<Pick<ProgramChanges, "untried">> {
    const { self, ports: { clock } } = this.#host.node;
    const { leaving } = this.#versions;
    if (leaving.aborted) {
      throw new ClusterError("SHUTTING_DOWN", `${self.name} is leaving the cluster`);
    }
    // Pin the groups' locks, or a group could move to another member, untested, during the switch.
    const involved = [...old.map(({ plan }) => plan), ...renewed];
    const app = involved[0]?.app?.name;
    const unpins = involved.map((plan) => this.#versions.groupOf(plan)?.pin());
    await using cleanup = new AsyncDisposableStack();
    try {
      if (policy === "health") await this.#claimGroups(renewed);
      const changed = plans.filter((plan) =>
        plan.identity !== undefined && !renewed.includes(plan) &&
        isReconfigured(this.#versions.current.get(plan.name)!.plan, plan)
      );
      if (changed.length > 0) {
        await this.#prepareInPlace(old, changed, cleanup, { signal, mustBeClosed });
      }
      const leftovers = [...this.#versions.aside].filter(({ plan }) => plan.app?.name === app);
      const next = plans.map((plan) =>
        renewed.includes(plan)
          ? this.#versions.create(plan, true)
          : this.#versions.current.get(plan.name)!
      );
      const procedure = policy === "immediate"
        ? immediate(old, next, leftovers)
        : withTrial(old, next, policy);
      // A lock that is lost before a new version has started fails its trial too.
      unpins.push(...procedure.fresh.map((version) => version.group?.pin(version)));
      for (const version of procedure.fresh) version.mustBeClosed = mustBeClosed;
      const outcome = await runSwitch(clock, procedure, {
        cancels: { "the node is leaving": leaving, "the switch was cancelled": signal },
        takeOver: (from, to) => this.#versions.takeOver(from, to),
        commit: () =>
          Promise.all(next.map((program, at) => program.follow(plans[at]!))).then(() =>
            cleanup.disposeAsync()
          ),
      });
      if (outcome.result !== "switched") throw errorOf(outcome, old);
      this.#host.logs.keep(new Set(this.#versions.all().map(({ plan }) => plan.name)));
      return { untried: outcome.untried };
    } finally {
      for (const unpin of unpins) unpin?.();
    }
  }

  /** Prepares the programs that change but keep their workers, so that the commit cannot fail. */
  async #prepareInPlace(
    old: readonly RunningProgram[],
    changed: readonly ProgramPlan[],
    cleanup: AsyncDisposableStack,
    { signal, mustBeClosed }: Pick<SwitchOptions, "signal"> & { mustBeClosed: boolean },
  ): Promise<void> {
    // Only a route that is held gives up its host names to another program.
    const holdMs = holdMsFor(old.map(({ plan }) => plan));
    for (const { web } of old) if (web) cleanup.defer(web.hold(holdMs));
    try {
      for (const plan of changed) {
        await fetchSecrets(this.#host.node.ports.clock, plan, signal, this.#versions.leaving);
        cleanup.use(await this.#versions.current.get(plan.name)?.prepare(plan, mustBeClosed));
      }
    } catch (cause) {
      const message = `Nothing has changed: ${messageOf(cause)}`;
      throw new ClusterError("RELOAD_FAILED", message, { cause });
    }
  }

  /**
   * Takes the locks of the groups that programs join. That fails without a quorum, but new programs
   * in the node's own file are still added, and wait for their group.
   */
  async #claimGroups(plans: readonly ProgramPlan[]): Promise<void> {
    const tried = plans.filter(({ name, group }) => {
      const old = this.#versions.current.get(name);
      return group !== undefined && group !== old?.plan.group && old?.idle !== "stopped";
    });
    await Promise.all(tried.map((plan) => this.#versions.groupOf(plan)?.claim())).catch((error) => {
      if (tried.some(({ name, app }) => app !== undefined || this.#versions.current.has(name))) {
        throw error;
      }
    });
  }

  #plansOfOthers(app: string | undefined): ProgramPlan[] {
    return this.#versions.all().map(({ plan }) => plan).filter((plan) => plan.app?.name !== app);
  }
}
