import { ClusterError } from "../../../../base/core/mod.ts";
import { hasMigration, HOOKS } from "../../config/mod.ts";
import { CANCEL_WAIT_MS } from "../../limits.ts";
import {
  type AppReply,
  type AppRequest,
  imageFieldsOf,
  type RolloutView,
} from "../../protocol/mod.ts";
import { type AppRecord, inProjectOf, type Rollout, rolloutOf } from "../../records.ts";
import { checkNotReplaced } from "../../redirects.ts";
import { capacityOf, checkPorts, checkStaysProtected, type Room } from "../checks/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { countsTowardLimit, type Proposal, type ReleaseChecks } from "./release_checks.ts";
import { checkLatestRollout } from "./purge.ts";
import { withFormerAddresses } from "./references.ts";
import { secretsToUndo } from "../secret_versions.ts";
import { checkIdle, rollbackTarget, type Start, started } from "../starts.ts";
import { rolloutView } from "../status/mod.ts";
import { VolumeRequests } from "../volumes/mod.ts";
import type { Operator } from "./operator.ts";
import { findDeployed, type Records } from "./find_app.ts";
import { proposalOf } from "./proposal.ts";

/**
 * Serves the requests that start, cancel or follow a *rollout*: an application's switch to another
 * release, or to none. They only write it into the application's record, and the `Driver` runs it.
 */
export class RolloutRequests {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #operator: Operator;
  readonly #checks: ReleaseChecks;

  constructor(
    dependencies: MasterDependencies,
    driver: Driver,
    operator: Operator,
    checks: ReleaseChecks,
  ) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#operator = operator;
    this.#checks = checks;
  }

  /** Starts the rollout of a new release. */
  async deploy(request: AppRequest<"deploy">, apps: Records): Promise<RolloutView> {
    const proposal = await proposalOf(request, apps, this.#dependencies.version);
    const { before, number, application } = proposal;
    const repeated = this.#repeated(before, request);
    if (repeated !== undefined) return repeated;
    checkIdle(before, request.after);
    const { files, source, message = "" } = request;
    const origin = this.#origin(request);
    const { id, by, startedAt: deployedAt } = origin;
    const pending = {
      number,
      id,
      application: this.#checks.stored(application),
      files,
      ...imageFieldsOf(request),
      by,
      message,
      deployedAt,
      wasLive: false,
    };
    return await this.#switch(apps, proposal, { ...origin, source, pending });
  }

  /** Starts the rollout of an earlier release. */
  async rollback(request: AppRequest<"rollback">, apps: Records): Promise<RolloutView> {
    checkNotReplaced(apps.get(request.app));
    const before = findDeployed(apps, request.app);
    const repeated = this.#repeated(before, request);
    if (repeated !== undefined) return repeated;
    const proposal = await this.#proposeRollback(before, request);
    return await this.#switch(apps, proposal, this.#origin(request));
  }

  /** Checks a rollback with `undo`, and changes nothing. */
  async planUndo(request: AppRequest<"plan-undo">, apps: Records): Promise<AppReply<"plan-undo">> {
    const before = findDeployed(apps, request.app);
    const proposal = await this.#proposeRollback(before, { ...request, undo: true });
    await this.#checks.plan(apps, proposal);
    return { secrets: Object.keys(proposal.formerSecrets ?? {}) };
  }

  async #proposeRollback(
    before: AppRecord,
    request: Pick<AppRequest<"rollback">, "release" | "undo">,
  ): Promise<Proposal> {
    this.#checks.checkReady(before);
    const target = rollbackTarget(before, request.release);
    if (request.release === undefined || request.undo) checkStaysProtected(before, target);
    const { number, application } = target;
    return {
      kind: "rollback",
      before,
      number,
      application,
      ...imageFieldsOf(target),
      ...request.undo && { formerSecrets: await secretsToUndo(this.#dependencies.secrets, before) },
    };
  }

  /** Starts the rollout that stops an application. */
  async undeploy(request: AppRequest<"undeploy">, apps: Records): Promise<RolloutView> {
    const repeated = this.#repeated(apps.get(request.app), request);
    if (repeated !== undefined) return repeated;
    const record = findDeployed(apps, request.app);
    checkIdle(record);
    if (request.after !== undefined) checkLatestRollout(record, request.after);
    const start = { ...this.#origin(request), kind: "undeploy", to: null } as const;
    return await this.#start(record, (current) => {
      checkPorts(record.name, undefined, current);
      return started(withFormerAddresses(record), start, this.#driver.roster.hosts());
    });
  }

  /** Cancels the current rollout, or a `migrate` hook that has outlived its rollout. */
  async cancel(request: AppRequest<"cancel">, apps: Records): Promise<AppRecord> {
    const { app, user, rollout: latest = Infinity } = request;
    // A `migrate` may outlive an undeploy.
    const record = apps.get(app)?.strayMigration
      ? apps.get(app) as AppRecord
      : findDeployed(apps, app);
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

  /** Waits until a rollout has changed or ended, for at most `waitMs`. */
  async follow(request: AppRequest<"follow">): Promise<RolloutView> {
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

  /** Checks and starts a deploy or a rollback. */
  async #switch(
    apps: Records,
    proposal: Proposal,
    origin: Omit<Start, "kind" | "to">,
  ): Promise<RolloutView> {
    const { kind, before, number, application } = proposal;
    const { record, secrets, adopted, volumes } = await this.#checks.plan(apps, proposal);
    if (kind === "deploy" && volumes !== undefined) {
      await new VolumeRequests(this.#dependencies, this.#driver, apps).prepare(
        record,
        application,
        volumes,
      );
    }
    const to = { release: number, secrets: secrets.versions };
    const hasHooks = hasMigration(application) || HOOKS.some((hook) => application[hook]);
    const pending = origin.pending && {
      ...origin.pending,
      ...this.#checks.sharedDirectory(proposal, secrets.versions),
      ...hasHooks && { deployedSecrets: secrets.versions },
    };
    const start: Start = { ...origin, kind, to, pending, adopted, migrateOn: volumes?.migrateOn };
    return await this.#start(before, async (current) => {
      // A project's deploy can delete unused versions of secrets without changing the record.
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

  /** Makes room in the table for a deploy of `app`, by deleting others' old releases or records. */
  async #freeRoom(apps: Records, app: string, { trimmed, deleted }: Room): Promise<void> {
    const isEvictable = (other: AppRecord) => other.name !== app && !countsTowardLimit(other);
    // The record of an undeployed application is kept only for those who follow its last rollout.
    const evicted = apps.size < capacityOf(this.#dependencies).apps
      ? undefined
      : [...apps.values()].find(isEvictable);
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
      const { operation: deploy } = this.#operator;
      // `decide` gets a snapshot. The table's own map changes with later writes, so a
      // compare-and-swap against its records would not detect them.
      const decided = await decide(new Map(apps));
      const next = deploy === undefined ? decided : withChange(decided, deploy);
      await this.#driver.write(before, next);
      return next;
    });
    const written = { ...after, version: before.version + 1 };
    return rolloutView(written, rolloutOf(after) as Rollout, this.#operator.seesOutput);
  }
}

/** Records which deploy of its project has started the rollout, unless that is a rollback. */
function withChange(record: AppRecord, deploy: number): AppRecord {
  const { kind, from, to, startedAt: at } = rolloutOf(record) as Rollout;
  if (kind === "rollback") return record;
  const releases = { from: from?.release ?? null, to: to?.release ?? null };
  return { ...record, change: { deploy, at, ...releases, secrets: from?.secrets ?? {} } };
}
