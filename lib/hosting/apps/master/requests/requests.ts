import { ClusterError, type JsonObject, messageOf } from "../../../../base/core/mod.ts";
import { suggestion } from "../../../../base/core/shapes/mod.ts";
import { APP_FIELDS_GATE } from "../../app_table.ts";
import { copiedVolume } from "../../copies/mod.ts";
import {
  type Application,
  checkSchedules,
  needsIsolation,
  readApplication,
} from "../../config/mod.ts";
import { APPS, CANCEL_WAIT_MS } from "../../limits.ts";
import {
  type AppReply,
  type AppRequest,
  type DeployPlan,
  type RolloutView,
  type VolumeView,
  withFilesOf,
} from "../../protocol/mod.ts";
import {
  type AppRecord,
  holdersOf,
  inProjectOf,
  isDeployed,
  releaseOf,
  type Rollout,
  rolloutOf,
} from "../../records.ts";
import { onHolders, place } from "../../placement/mod.ts";
import { loginSecrets } from "../../secret_scope.ts";
import {
  checkPorts,
  checkStaysProtected,
  compareWithSiblings,
  MemberVersions,
  type Room,
  withoutOldReleases,
} from "../checks/mod.ts";
import { allExist, redirections } from "../declarations.ts";
import { serveDrain } from "./drains.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { countsTowardLimit, type Proposal, ReleaseChecks } from "./release_checks.ts";
import { checkLatestRollout, PurgeRequests } from "./purge.ts";
import { withFormerAddresses } from "./references.ts";
import { Resumption } from "./resume.ts";
import { lostSecretNotes } from "../secret_versions.ts";
import { checkIdle, newRecord, rollbackTarget, type Start, started } from "../starts.ts";
import {
  appView,
  heldView,
  listedView,
  planView,
  rolloutView,
  variablesView,
} from "../status/mod.ts";
import { VolumeRequests, VolumeRestores } from "../volumes/mod.ts";
import { checkRequestedImage, imagePlan } from "./release_image.ts";
import { projectView } from "./projects.ts";

/** Who makes a request. */
export interface Operator {
  /** Its token, in a secured cluster. */
  readonly principal: string | null;
  /** Whether it may see the output of programs and hooks. */
  readonly seesOutput: boolean;
  /** Whether it has `deploy` but not `admin`, and so is held to the application's grant. */
  readonly isRestricted?: boolean;
  /** Whether a member that may vote has relayed it, and so is trusted to enforce its rights. */
  readonly isViaVoter?: boolean;
  /** Aborted when it stops waiting. */
  readonly signal: AbortSignal;
}

type Records = ReadonlyMap<string, AppRecord>;

/** Serves one request of an operator, on the master. */
export class OperatorRequest {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #operator: Operator;
  readonly #versions: MemberVersions;
  readonly #checks: ReleaseChecks;

  /** Acts for that operator. */
  constructor(dependencies: MasterDependencies, driver: Driver, operator: Operator) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#operator = operator;
    this.#versions = new MemberVersions(dependencies.membership, driver.roster);
    this.#checks = new ReleaseChecks(
      dependencies,
      driver,
      this.#versions,
      operator.isRestricted === true,
    );
  }

  /** A request that loses the race for a record is decided again, on the winner's record. */
  async serve(request: AppRequest): Promise<AppReply> {
    if (request.op === "move-volume" || request.op === "adopt-volume") {
      await this.#driver.awaitReports(this.#operator.signal);
    }
    while (true) {
      const apps = await this.#driver.read();
      this.#versions.checkRequest(request, apps.size > 0, this.#dependencies.state);
      try {
        return await this.#serve(request, apps);
      } catch (error) {
        const hasLost = error instanceof ClusterError && error.code === "COMPARE_FAILED";
        if (!hasLost || this.#operator.signal.aborted) throw error;
      }
    }
  }

  async #serve(request: AppRequest, apps: Records): Promise<AppReply> {
    const { roster } = this.#driver;
    const { hold } = this.#dependencies;
    const assessment = this.#driver.assess();
    const view = (
      record: AppRecord,
      volumes: readonly VolumeView[] = [],
      cron = this.#driver.cron.latest(record.name),
    ) => {
      const own = volumes.filter(({ app }) => app === record.name);
      const certificates = this.#dependencies.certificates()?.viewsOf(record.name);
      const shown = appView(
        record,
        [...apps.values()],
        roster.hosts(),
        assessment.view(record),
        this.#operator.seesOutput,
        cron,
        own,
        certificates,
        [
          ...lostSecretNotes(this.#dependencies.secrets, record),
          ...this.#driver.copies.notes(record),
          ...this.#driver.queues.pausedNotes(record, hold),
        ],
      );
      return hold.holds(`app:${record.name}`) ? heldView(shown) : shown;
    };
    const volumes = this.#volumes(apps);
    const volumesOf = async (app: string) => this.#volumes(await this.#driver.read()).list({ app });
    switch (request.op) {
      case "plan":
        return await this.#plan(request, apps);
      case "deploy":
        return await this.#deploy(request, apps);
      case "rollback":
        return await this.#rollback(request, apps);
      case "cancel":
        return view(await this.#cancel(request, apps));
      case "maintenance":
        return view(await this.#setMaintenance(request, find(apps, request.app)));
      case "undeploy": {
        const repeated = this.#repeated(apps.get(request.app), request);
        if (repeated !== undefined) return repeated;
        const record = find(apps, request.app);
        checkIdle(record);
        if (request.after !== undefined) checkLatestRollout(record, request.after);
        const start = { ...this.#origin(request), kind: "undeploy", to: null } as const;
        return await this.#start(record, (current) => {
          checkPorts(record.name, undefined, current);
          return started(withFormerAddresses(record), start, roster.hosts());
        });
      }
      case "leftovers":
        return await this.#purges(request.app).leftovers(apps, request.alongside);
      case "link-users":
        return await this.#purges(request.app).linkUsers(request, apps);
      case "purge":
        return await this.#purges(request.app).purge(request);
      case "prune": {
        const record = find(apps, request.app);
        checkIdle(record);
        const next = withoutOldReleases(record, request.keep);
        await this.#driver.write(record, next);
        return view(next);
      }
      case "approve": {
        const record = find(apps, request.app);
        const { nodes, revoke = false } = request;
        const next = revoke ? withoutApproved(record, nodes) : this.#checks.approve(record, nodes);
        await this.#driver.write(record, next);
        return view(next);
      }
      case "follow":
        return await this.#follow(request);
      case "show": {
        const record = find(apps, request.app);
        const runs = await this.#driver.cron.read(record, this.#operator.seesOutput);
        return view(record, await volumes.views([record]), runs);
      }
      case "variables":
        return variablesView(find(apps, request.app));
      case "list": {
        const records = [...apps.values()].filter(isDeployed).sort(compareWithSiblings);
        const all = await volumes.views(records);
        const isolating = roster.hosts().filter(({ isolates }) => isolates).map(({ id }) => id);
        const drained = [...this.#dependencies.table.copy.drains.values()];
        return {
          apps: records.map((each) => listedView(view(each, all))),
          ...isolating[0] && { isolating },
          ...drained[0] && { drained },
          ...hold.isHeld && { isHeld: true },
        };
      }
      case "project": {
        const found = await projectView(request.project, apps, this.#dependencies.secrets);
        return withFilesOf(found, () => this.#operator.isViaVoter === true);
      }
      case "resume": {
        if (request.app !== undefined) find(apps, request.app);
        const { principal, signal } = this.#operator;
        return await new Resumption(this.#dependencies, this.#driver, principal, signal).serve(
          request,
        );
      }
      case "drain":
      case "drain-status":
        return await serveDrain(this.#dependencies, this.#driver, request);
      case "volumes":
        return await volumes.list(request);
      case "move-volume":
        return { target: await volumes.move(request), ...await volumesOf(request.app) };
      case "adopt-volume":
        if (request.previous) {
          this.#versions.check("apps-0.5", "--previous needs");
          await new VolumeRestores(this.#dependencies, this.#driver).adoptPrevious(request);
          return await volumesOf(request.app);
        }
        if (request.copy !== undefined) {
          throw new ClusterError("BAD_REQUEST", '"copy" needs "previous"');
        }
        this.#versions.check("operations", "Volumes need");
        if (copiedVolume(volumes.recordOf(request.app))?.[0] === request.volume) {
          const positions = await new VolumeRestores(this.#dependencies, this.#driver).adoptCopy(
            request,
          );
          return { positions, ...await volumesOf(request.app) };
        }
        return { ...await volumes.adopt(request), ...await volumesOf(request.app) };
      case "delete-volume":
        if (request.previous || request.copy !== undefined) {
          await new VolumeRestores(this.#dependencies, this.#driver).deletePrevious(request);
          return await volumesOf(request.app);
        }
        await volumes.delete(request);
        return volumes.confirmDeleted(request, await volumesOf(request.app));
    }
  }

  #purges(app: string): PurgeRequests {
    return new PurgeRequests(this.#dependencies, this.#driver, app);
  }

  #volumes(apps: Records): VolumeRequests {
    return new VolumeRequests(this.#dependencies, this.#driver, apps);
  }

  async #plan(request: AppRequest<"plan">, apps: Records): Promise<DeployPlan> {
    const { roster, placer } = this.#driver;
    const proposal = await proposalOf(request, apps);
    const { before, application } = proposal;
    const { record, ...checked } = await this.#checks.plan(apps, proposal);
    const planned = { ...record, ...checked.volumes && { volumes: checked.volumes.volumes } };
    const placement = onHolders(
      Object.keys(application.programs),
      holdersOf(planned, application),
      place(placer.nextInput(planned, application)),
    );
    const plan = planView(record, [...apps.values()], application, roster.hosts(), {
      ...checked,
      placement,
    });
    const live = releaseOf(before, before.live)?.application;
    const clearsIsolationMark = live !== undefined && needsIsolation(live) &&
      !this.#operator.isRestricted;
    // A new approval takes a deploy, even of a member that is away.
    const isCurrent = plan.isCurrent && record.approved.length === before.approved.length &&
      !clearsIsolationMark && await allExist(this.#dependencies.queues, application);
    const notes = plan.notes.concat(
      await redirections(this.#dependencies.queues, application, live),
    );
    const lost = lostSecretNotes(this.#dependencies.secrets, record, application);
    const logins = this.#dependencies.secrets?.loginWarnings(
      record.name,
      loginSecrets(application),
    );
    const volumeOn = checked.volumes?.chosen;
    const hostLoss = this.#driver.assess().forecast(planned, application, placement, {
      isolates: roster.hosts().every(({ isTrusted, isolates }) => !isTrusted || isolates !== false),
      usesEtcd: this.#dependencies.consensus.stateIn !== undefined,
    });
    return {
      ...plan,
      hostLoss,
      ...volumeOn && { volumeOn },
      ...await imagePlan(this.#dependencies.secrets, record, application, apps.values()),
      isCurrent,
      notes,
      warnings: [...lost, ...logins ?? [], ...plan.warnings ?? []],
    };
  }

  async #deploy(request: AppRequest<"deploy">, apps: Records): Promise<RolloutView> {
    const proposal = await proposalOf(request, apps);
    const { before, number, application } = proposal;
    const repeated = this.#repeated(before, request);
    if (repeated !== undefined) return repeated;
    checkIdle(before, request.after);
    const { files, image, source, message = "" } = request;
    const origin = this.#origin(request);
    const { id, by, startedAt: deployedAt } = origin;
    const pending = {
      number,
      id,
      application: this.#checks.stored(application),
      files,
      ...image && { image },
      by,
      message,
      deployedAt,
      wasLive: false,
    };
    return await this.#switch(apps, proposal, { ...origin, source, pending });
  }

  async #rollback(request: AppRequest<"rollback">, apps: Records): Promise<RolloutView> {
    const before = find(apps, request.app);
    const repeated = this.#repeated(before, request);
    if (repeated !== undefined) return repeated;
    this.#checks.checkReady(before);
    const target = rollbackTarget(before, request.release);
    if (request.release === undefined) checkStaysProtected(before, target);
    const { number, application, image } = target;
    const proposal: Proposal = { kind: "rollback", before, number, application, image };
    return await this.#switch(apps, proposal, this.#origin(request));
  }

  /** Checks and starts a deploy or a rollback. */
  async #switch(
    apps: Records,
    proposal: Proposal,
    origin: Omit<Start, "kind" | "to">,
  ): Promise<RolloutView> {
    const { kind, before, number, application } = proposal;
    const { record, secrets, adopted, volumes } = await this.#checks.plan(apps, proposal);
    if (kind === "deploy" && volumes !== undefined) {
      await this.#volumes(apps).prepare(record, application, volumes);
    }
    const to = { release: number, secrets: secrets.versions };
    const start: Start = { ...origin, kind, to, adopted, migrateOn: volumes?.migrateOn };
    return await this.#start(before, async (current) => {
      // Staging deletes versions without writing the record.
      if (this.#dependencies.secrets?.has(before.name, to.secrets) === false) {
        throw new ClusterError("COMPARE_FAILED", `The secrets of ${before.name} have changed`);
      }
      const checked = this.#checks.check(current, proposal);
      if (kind === "deploy") await this.#freeRoom(current, before.name, checked);
      // A new volume must not inherit the keys that a deleted one has left in the Patroni store.
      await this.#driver.stores?.prune();
      const next = { ...checked.record, ...volumes && { volumes: volumes.volumes } };
      // A live application changes its project only if the rollout succeeds.
      const owned = next.live === null ? inProjectOf(next, application) : next;
      return started(owned, start, this.#driver.roster.hosts());
    });
  }

  /** Deletes what other applications give up for a deploy of `app`. */
  async #freeRoom(apps: Records, app: string, { trimmed, deleted }: Room): Promise<void> {
    const isEvictable = (other: AppRecord) => other.name !== app && !countsTowardLimit(other);
    // The record of an undeployed application is kept only for those who follow its last rollout.
    const evicted = apps.size < APPS ? undefined : [...apps.values()].find(isEvictable);
    // The table may have filled up since the plan, whose notes are all that the operator has seen.
    for (const release of deleted) {
      const reason = `The table of releases is full: the deploy of ${app} deletes ${release}`;
      this.#dependencies.node.events.emit({ event: "warning", code: "NO_SPACE", message: reason });
    }
    for (const [name, other] of trimmed) {
      if (name === app || name === evicted?.name) continue;
      await this.#driver.write(apps.get(name) as AppRecord, other);
    }
    if (evicted !== undefined) await this.#driver.write(evicted, null);
  }

  async #cancel(request: AppRequest<"cancel">, apps: Records): Promise<AppRecord> {
    const { app, user, rollout: latest = Infinity } = request;
    // A `migrate` may outlive an undeploy.
    const record = apps.get(app)?.strayMigration ? apps.get(app) as AppRecord : find(apps, app);
    const { strayMigration: stray, rollouts } = record;
    const rollout = rolloutOf(record);
    if (rollout === undefined && !stray) return record;
    // A repeated request must not cancel the next rollout.
    if (rollouts.some(({ number }) => number > latest)) {
      const reason = `Another rollout of ${app} has started meanwhile: see muster releases ${app}`;
      throw new ClusterError("ROLLOUT_CONFLICT", reason);
    }
    const { principal, signal } = this.#operator;
    const canceledBy = { principal, user: user ?? null };
    const next = {
      ...record,
      ...rollout && { rollouts: [{ canceledBy, ...rollout }, ...rollouts.slice(1)] },
      ...stray && { strayMigration: { ...stray, isCanceled: true } },
    };
    await this.#driver.write(record, next);
    if (rollout !== undefined) return { ...next, version: record.version + 1 };
    const hasEnded = (apps: Records) => !apps.get(app)?.strayMigration;
    return (await this.#driver.until(hasEnded, CANCEL_WAIT_MS, signal)).get(app) ?? next;
  }

  async #setMaintenance(request: AppRequest<"maintenance">, record: AppRecord): Promise<AppRecord> {
    if (!request.off === Boolean(record.maintenance)) return record;
    if (!request.off) {
      const { log } = this.#dependencies.state;
      this.#versions.checkMaintenance(record);
      log?.checkKnown(APP_FIELDS_GATE);
      await log?.enable(APP_FIELDS_GATE);
    }
    const since = Math.floor(this.#dependencies.node.ports.clock.wallTime());
    const next = { ...record, maintenance: request.off ? null : { since } };
    await this.#driver.write(record, next);
    return next;
  }

  async #follow(request: AppRequest<"follow">): Promise<RolloutView> {
    const { app, rollout: number, seen, waitMs = 0 } = request;
    const rolloutIn = (record: AppRecord | undefined) =>
      record?.rollouts.find((each) => each.number === number);
    const isNews = (apps: Records) =>
      apps.get(app)?.version !== seen || rolloutIn(apps.get(app))?.endedAt !== null;
    const record = (await this.#driver.until(isNews, waitMs, this.#operator.signal)).get(app);
    const rollout = rolloutIn(record);
    if (record === undefined || rollout === undefined) {
      const reason = `The rollout ${number} of ${app} is not kept: see muster releases ${app}`;
      throw new ClusterError("APP_NOT_FOUND", reason);
    }
    return rolloutView(record, rollout, this.#operator.seesOutput);
  }

  #origin(
    { requestId, user }: { readonly requestId?: string; readonly user?: string },
  ): Pick<Start, "id" | "by" | "startedAt"> {
    const { ids, clock } = this.#dependencies.node.ports;
    const by = { principal: this.#operator.principal, user: user ?? null };
    return { id: requestId ?? ids.next(), by, startedAt: Math.floor(clock.wallTime()) };
  }

  /** The rollout that an earlier attempt of this request started. */
  #repeated(
    record: AppRecord | undefined,
    { op, requestId }: { readonly op: string; readonly requestId?: string },
  ): RolloutView | undefined {
    const rollout = record?.rollouts.find(({ id, kind }) => id === requestId && kind === op);
    return record && rollout && rolloutView(record, rollout, this.#operator.seesOutput);
  }

  /**
   * Starts the rollout that `decide` returns. It runs under the driver's lock, so no other rollout
   * can start between its checks and the write.
   */
  async #start(
    before: AppRecord,
    decide: (apps: Records) => AppRecord | Promise<AppRecord>,
  ): Promise<RolloutView> {
    const after = await this.#driver.inTurn(async (apps) => {
      if ((apps.get(before.name)?.version ?? 0) !== before.version) {
        throw new ClusterError("COMPARE_FAILED", `${before.name} has changed meanwhile`);
      }
      // `decide` gets a snapshot. The table's own map changes with later writes, so a
      // compare-and-swap against its records would not detect them.
      const decided = await decide(new Map(apps));
      await this.#driver.write(before, decided);
      return decided;
    });
    const written = { ...after, version: before.version + 1 };
    return rolloutView(written, rolloutOf(after) as Rollout, this.#operator.seesOutput);
  }
}

async function proposalOf(
  request: AppRequest<"plan" | "deploy">,
  apps: Records,
): Promise<Proposal> {
  const { approve, volumeOn, image } = request;
  const application = await parse(request.application);
  checkRequestedImage(request, application);
  const before = apps.get(application.name) ?? newRecord(application.name);
  return {
    kind: "deploy",
    before,
    number: before.lastRelease + 1,
    application,
    image,
    approve,
    volumeOn,
    ...request.op === "plan" && { assumedSecrets: request.assumedSecrets },
  };
}

async function parse(given: JsonObject): Promise<Application> {
  try {
    const application = readApplication(given);
    await checkSchedules(application);
    return application;
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", messageOf(cause), { cause });
  }
}

function find(apps: Records, name: string): AppRecord {
  const record = apps.get(name);
  if (record !== undefined && isDeployed(record)) return record;
  const deployed = [...apps.values()].filter(isDeployed);
  const hint = deployed.some(({ project }) => project === name)
    ? `; ${name} is a project: ps, logs, releases and undeploy take --project ${name}`
    : suggestion(name, deployed.map((each) => each.name));
  throw new ClusterError("APP_NOT_FOUND", `No application "${name}" is deployed${hint}`);
}

/** A member that the cluster has forgotten can still be named by its approval. */
function withoutApproved(record: AppRecord, nodes: readonly string[]): AppRecord {
  const unknown = nodes.find((node) =>
    !record.approved.some(({ id, name }) => node === id || node === name)
  );
  if (unknown !== undefined) {
    throw new ClusterError("UNKNOWN_MEMBER", `${unknown} is not approved for ${record.name}`);
  }
  const isKept = ({ id, name }: AppRecord["approved"][number]) =>
    !nodes.includes(id) && !nodes.includes(name);
  return { ...record, approved: record.approved.filter(isKept) };
}
