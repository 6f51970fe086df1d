import { ClusterError, Signal, sleep } from "../../../../base/core/mod.ts";
import type { ServedCall } from "../../../../base/rpc/mod.ts";
import { type Application, defaultVolumesOf } from "../../config/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_TICK_MS } from "../../limits.ts";
import type { VolumeRecords } from "../../records.ts";
import type { Assignment } from "../../rollout/mod.ts";
import { named, UnusableVolume } from "../../volumes/mod.ts";
import { DESCRIBE_MS } from "../limits.ts";
import type { StandbyRequest, StoredRound } from "../messages.ts";
import { generationOf } from "../rules/mod.ts";
import type { AppContext, StandbyDependencies } from "./dependencies.ts";
import { Holder } from "./holder.ts";
import { LocalCopies } from "./local_copies.ts";
import { Transfers } from "./transfers.ts";

/**
 * One application's two roles on this member: `copies` as its standby, which receives *rounds*
 * (copies of its volumes), and `holder` as the member that has its volumes. A role is idle while
 * the member does not have it.
 */
interface Roles {
  readonly copies: LocalCopies;
  readonly holder: Holder;
}

/** This member's part in the standbys of all applications. It is idle until one has a standby. */
export class MemberStandbys {
  /** @internal Its part in moves, whose targets are temporary standbys. */
  readonly transfers: Transfers;
  readonly #dependencies: StandbyDependencies;
  readonly #onAssigned = new Signal();
  readonly #over = new AbortController();
  readonly #apps = new Map<string, Roles>();
  readonly #running = new Set<Promise<void>>();
  /** `undefined` until the master has answered. */
  #assignments: ReadonlyMap<string, Assignment> | undefined;
  #releasesOf: (app: string) => Application[] = () => [];
  /** The applications with rounds from an earlier run, until the master has answered. */
  #foundOnDisk: string[] = [];

  /** Does nothing before `assign`. */
  constructor(dependencies: StandbyDependencies) {
    this.#dependencies = dependencies;
    this.transfers = new Transfers({ ...dependencies, loadRounds: () => this.loadRounds() });
  }

  /** Looks for the rounds of an earlier run, which the cluster may have forgotten since. */
  async load(): Promise<void> {
    const { node, volumes: { disk } } = this.#dependencies;
    this.#foundOnDisk = await disk.appsWithRounds().catch(() => []);
    if (!node.store.followsCrash) return;
    // A crash may have lost writes, so the next round tells the standby to keep its older files.
    // Recording that fails on a standby and on an unwritable disk, but neither sends rounds.
    for (const app of this.#foundOnDisk) await disk.recordCrash(app, true).catch(() => {});
  }

  /** Loads the code that copies files, which most members never need. */
  loadRounds(): Promise<typeof import("../rounds/mod.ts")> {
    return import("../rounds/mod.ts");
  }

  /** Takes all of this member's assignments. `releasesOf` says what runs, which may lag behind. */
  assign(assignments: readonly Assignment[], releasesOf: (app: string) => Application[]): void {
    this.#releasesOf = releasesOf;
    this.#assignments = new Map(assignments.map((each) => [each.app, each]));
    for (const app of this.#foundOnDisk.splice(0)) this.#rolesOf(app);
    for (const { app, standby } of assignments) if (standby) this.#rolesOf(app);
    this.#onAssigned.emit();
  }

  /**
   * Checks that a process may start on an application's volumes. If this member has just been
   * promoted, it first moves the standby's files into place.
   *
   * @throws {UnusableVolume} if this member is their holder, but has no lease.
   */
  async check(application: Application, records: VolumeRecords | undefined): Promise<void> {
    const held = defaultVolumesOf(application)
      .find((name) => named(records, name)?.holder?.id === this.#dependencies.node.id);
    if (held === undefined) return;
    const obstacle = this.#assignments === undefined
      ? "has a standby, so it waits for the master"
      : await this.#rolesOf(application.name).holder.acquire();
    if (obstacle !== undefined) throw new UnusableVolume(held, obstacle);
  }

  /**
   * Resolves when a response that a worker of `app` has just sent may go to the client: the standby
   * has every change made before the call, or the cluster's state says that it is behind and this
   * member's disk has them. It stays pending while neither is known, as without a quorum. Without
   * `wait`, it resolves at once.
   *
   * @throws {ClusterError} `NOT_READY` once the lease has ended, or the node stops.
   */
  awaitStandby(app: string): Promise<void> {
    return this.#rolesOf(app).holder.awaitStandby();
  }

  /** Serves a request to this member as a standby. */
  async serve(request: StandbyRequest, call: ServedCall): Promise<StoredRound | null> {
    await this.#awaitRole(request, call.signal);
    const { copies } = this.#rolesOf(request.app);
    if (request.op === "describe") return await copies.describe();
    await copies.receive(request, call);
    return null;
  }

  /** Sends a last round of each application that this member holds, as the node leaves. */
  flush(): Promise<void> | undefined {
    if (this.#apps.size === 0) return undefined;
    return Promise.all(this.#apps.values().map(({ holder }) => holder.flush())).then(() => {});
  }

  /** Ends all rounds and leases. */
  async stop(): Promise<void> {
    this.#over.abort();
    await Promise.all(this.#running);
  }

  /**
   * Waits briefly for the assignment that makes this member the standby, since the caller may have
   * received its own a moment earlier.
   */
  async #awaitRole({ app, generation }: StandbyRequest, signal: AbortSignal): Promise<void> {
    const { id, self, ports: { clock } } = this.#dependencies.node;
    const giveUpAt = clock.now() + DESCRIBE_MS / 2;
    while (!signal.aborted && !this.#over.signal.aborted) {
      const standby = this.#assignments?.get(app)?.standby;
      if (standby?.member?.id === id && generationOf(standby.volumes) === generation) return;
      if (clock.now() >= giveUpAt) break;
      await nextEvent(clock, this.#onAssigned, giveUpAt - clock.now(), signal, this.#over.signal);
    }
    throw new ClusterError("NOT_READY", `${self.name} has not heard that it is the standby`);
  }

  #rolesOf(app: string): Roles {
    const known = this.#apps.get(app);
    if (known !== undefined) return known;
    const unused = new AbortController();
    const context: AppContext = {
      ...this.#dependencies,
      app,
      onAssigned: this.#onAssigned,
      over: AbortSignal.any([unused.signal, this.#over.signal]),
      assignment: () => this.#assignments?.get(app) ?? {},
      releases: () => this.#releasesOf(app),
      loadRounds: () => this.loadRounds(),
    };
    const copies = new LocalCopies(context);
    const roles = { copies, holder: new Holder(context, copies) };
    this.#apps.set(app, roles);
    const running = this.#run(context, roles, unused).finally(() => this.#running.delete(running));
    this.#running.add(running);
    return roles;
  }

  /** Runs both roles, until the application is gone and has left nothing to do. */
  async #run(
    { app, node, over }: AppContext,
    roles: Roles,
    unused: AbortController,
  ): Promise<void> {
    const { copies, holder } = roles;
    const ended = Promise.all([copies.run(), holder.run()]);
    while (!over.aborted) {
      await sleep(node.ports.clock, DEPLOY_TICK_MS, over);
      if (!this.#assignments?.has(app) && copies.isSettled && holder.isIdle) unused.abort();
    }
    await ended;
    this.#apps.delete(app);
  }
}
