import { ClusterError, type JsonObject, messageOf } from "../../core/mod.ts";
import { suggestion } from "../../core/shapes/mod.ts";
import { heldError } from "../../state/mod.ts";
import { APP_FIELDS_GATE, APP_TABLE } from "../app_table.ts";
import {
  type Application,
  checkSchedules,
  needsIsolation,
  readApplication,
  withIsolationMark,
} from "../files/mod.ts";
import { APPS, CANCEL_WAIT_MS } from "../limits.ts";
import {
  type AppReply,
  type AppRequest,
  checkVotersIsolate,
  type RolloutView,
  type VolumeView,
} from "../protocol/mod.ts";
import { type AppRecord, holdersOf, releaseOf, type Rollout, rolloutOf } from "../records.ts";
import type { VolumePlan } from "../volumes/mod.ts";
import { onHolders, place, type Placement } from "../placement/mod.ts";
import { capabilitiesFor, MemberVersions } from "./capabilities.ts";
import { allExist, checkDeclarations, redirections } from "./declarations.ts";
import { serveDrain } from "./drains.ts";
import type { Driver, MasterGround } from "./driver.ts";
import { checkForwarded } from "./forwarders.ts";
import { checkGrant } from "./grant.ts";
import { checkNeighbors } from "./neighbors.ts";
import { checkPorts } from "./port_owners.ts";
import { checkPrefixes } from "./prefixes.ts";
import { Resumption } from "./resume.ts";
import { lostSecretNotes, type PinnedSecrets, pinSecrets } from "./secret_versions.ts";
import { makeRoom, type Room } from "./space.ts";
import {
  checkHosts,
  checkIdle,
  majorityOf,
  newRecord,
  rollbackTarget,
  type Start,
  started,
  strayNote,
  withApproved,
} from "./starts.ts";
import { appView, heldView, listedView, planView, rolloutView } from "./views.ts";
import { hasVolumes, VolumeRequests } from "./volume_requests.ts";
import { VolumeRestores } from "./volume_restores.ts";

/** Who makes a request. */
export interface Operator {
  /** Its token, in a secured cluster. */
  readonly principal: string | null;
  /** Whether it may see the output of programs and hooks. */
  readonly seesOutput: boolean;
  /** Whether it has `deploy` but not `admin`, and so is held to the application's grant. */
  readonly isRestricted?: boolean;
  /** Aborted when it stops waiting. */
  readonly signal: AbortSignal;
}

type Records = ReadonlyMap<string, AppRecord>;

/** A deploy that has passed its checks. */
interface Validated extends Room {
  /** The application's record, with the new approvals and without the releases that must go. */
  readonly record: AppRecord;
  readonly adopted: string[];
  readonly secrets: PinnedSecrets;
  readonly volumes: VolumePlan | undefined;
  /** Where its programs would run. */
  readonly placement: Placement | undefined;
  readonly notes: string[];
}

/** Serves one request of an operator, on the master. */
export class OperatorRequest {
  readonly #ground: MasterGround;
  readonly #driver: Driver;
  readonly #operator: Operator;
  readonly #versions: MemberVersions;

  /** Acts for that operator. */
  constructor(ground: MasterGround, driver: Driver, operator: Operator) {
    this.#ground = ground;
    this.#driver = driver;
    this.#operator = operator;
    this.#versions = new MemberVersions(ground.membership, driver.roster);
  }

  /** A request that loses the race for a record is decided again, on the winner's record. */
  async serve(request: AppRequest): Promise<AppReply> {
    while (true) {
      const apps = await this.#driver.read();
      this.#checkVersions(request, apps);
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
    const { hold } = this.#ground;
    const assessment = this.#driver.assess();
    const view = (
      record: AppRecord,
      volumes: readonly VolumeView[] = [],
      cron = this.#driver.cron.latest(record.name),
    ) => {
      const own = volumes.filter(({ app }) => app === record.name);
      const certificates = this.#ground.certificates()?.viewsOf(record.name);
      const shown = appView(
        record,
        apps.values(),
        roster.hosts(),
        assessment.view(record),
        this.#operator.seesOutput,
        cron,
        own,
        certificates,
        [
          ...lostSecretNotes(this.#ground.secrets, record),
          ...this.#driver.queues.pausedNotes(record, hold),
        ],
      );
      return hold.holds(`app:${record.name}`) ? heldView(shown) : shown;
    };
    const volumes = this.#volumes(apps);
    const volumesOf = async (app: string) => this.#volumes(await this.#driver.read()).list({ app });
    switch (request.op) {
      case "plan": {
        const application = await parse(request.application);
        const before = apps.get(application.name) ?? newRecord(application.name);
        const { record, ...checked } = await this.#validate(apps, before, application, request);
        const plan = planView(record, apps.values(), application, roster.hosts(), checked);
        const live = releaseOf(before, before.live)?.application;
        const clearsMark = live !== undefined && needsIsolation(live) &&
          !this.#operator.isRestricted;
        // A new approval takes a deploy, even of a member that is away.
        const isCurrent = plan.isCurrent && record.approved.length === before.approved.length &&
          !clearsMark && await allExist(this.#ground.queues, application);
        const notes = plan.notes.concat(await redirections(this.#ground.queues, application, live));
        const lost = lostSecretNotes(this.#ground.secrets, record, application);
        const volumeOn = checked.volumes?.chosen;
        return {
          ...plan,
          ...volumeOn && { volumeOn },
          isCurrent,
          notes,
          warnings: [...lost, ...plan.warnings ?? []],
        };
      }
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
        const start = { ...this.#origin(request), kind: "undeploy", to: null } as const;
        return await this.#start(record, started(record, start, roster.hosts()));
      }
      case "approve": {
        const record = find(apps, request.app);
        const { nodes, revoke = false } = request;
        const next = revoke ? withoutApproved(record, nodes) : this.#approve(record, nodes);
        for (const target of revoke ? [] : [record.live, rolloutOf(record)?.to ?? null]) {
          const release = releaseOf(record, target);
          if (release !== undefined) this.#versions.checkReadable(release.application, next);
        }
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
      case "list": {
        const records = [...apps.values()].filter(isDeployed)
          .sort((a, b) => a.name < b.name ? -1 : 1);
        const all = await volumes.views(records);
        const isolating = roster.hosts().filter(({ isolates }) => isolates).map(({ id }) => id);
        const drained = [...this.#ground.table.copy.drains.values()];
        return {
          apps: records.map((each) => listedView(view(each, all))),
          ...isolating[0] && { isolating },
          ...drained[0] && { drained },
          ...hold.isHeld && { isHeld: true },
        };
      }
      case "resume": {
        if (request.app !== undefined) find(apps, request.app);
        const { principal, signal } = this.#operator;
        return await new Resumption(this.#ground, this.#driver, principal, signal).serve(request);
      }
      case "drain":
      case "drain-status":
        return await serveDrain(this.#ground, this.#driver, request);
      case "volumes":
        return await volumes.list(request);
      case "move-volume":
        return { target: await volumes.move(request), ...await volumesOf(request.app) };
      case "adopt-volume":
        if (request.previous) {
          this.#versions.check("apps-0.5", "--previous needs");
          await new VolumeRestores(this.#ground, this.#driver).adoptPrevious(request);
          return await volumesOf(request.app);
        }
        if (request.copy !== undefined) {
          throw new ClusterError("BAD_REQUEST", '"copy" needs "previous"');
        }
        this.#versions.check("operations", "Volumes need");
        return { ...await volumes.adopt(request), ...await volumesOf(request.app) };
      case "delete-volume":
        if (request.previous || request.copy !== undefined) {
          await new VolumeRestores(this.#ground, this.#driver).deletePrevious(request);
          return await volumesOf(request.app);
        }
        await volumes.delete(request);
        return volumes.confirmDeleted(request, await volumesOf(request.app));
    }
  }

  #volumes(apps: Records): VolumeRequests {
    return new VolumeRequests(this.#ground, this.#driver, apps);
  }

  /**
   * Refuses while a member that could become the master has an older version. The Raft log has its
   * own gate, but etcd has none. Once there are applications, they can always be looked at.
   */
  #checkVersions({ op }: AppRequest, apps: Records): void {
    const { state } = this.#ground;
    state.log?.checkKnown(APP_TABLE);
    // After the first deploy an older member gets no Raft log, and gossip could only mislead.
    if (apps.size > 0 && (state.log !== undefined || (op !== "plan" && op !== "deploy"))) return;
    this.#versions.check("deploys", "Deploys need");
  }

  #checkResumed(record: AppRecord): void {
    if (!this.#ground.hold.holds(`app:${record.name}`)) return;
    throw heldError("No release is rolled out", isDeployed(record) ? record.name : undefined);
  }

  async #deploy(request: AppRequest<"deploy">, apps: Records): Promise<RolloutView> {
    const application = await parse(request.application);
    const before = apps.get(application.name) ?? newRecord(application.name);
    const repeated = this.#repeated(before, request);
    if (repeated !== undefined) return repeated;
    checkIdle(before, request.after);
    const checked = await this.#validate(apps, before, application, request);
    const { trimmed, deleted, adopted, secrets, volumes, volumes: { migrateOn } = {} } = checked;
    const record = volumes === undefined
      ? checked.record
      : await this.#volumes(apps).prepare(checked.record, application, volumes);
    const { files, source, message = "" } = request;
    const origin = this.#origin(request);
    const { id, by, startedAt: deployedAt } = origin;
    const number = record.lastRelease + 1;
    const pending = {
      number,
      id,
      application: this.#stored(application),
      files,
      by,
      message,
      deployedAt,
      wasLive: false,
    };
    const to = { release: number, secrets: secrets.versions };
    const start: Start = { ...origin, kind: "deploy", to, source, pending, adopted, migrateOn };
    const isOver = (other: AppRecord) => other !== before && !isKept(other);
    // The record of an undeployed application is kept only for those who follow its last rollout.
    const evicted = apps.size < APPS ? undefined : [...apps.values()].find(isOver);
    // The table may have filled up since the plan, whose notes are all that the operator has seen.
    for (const release of deleted) {
      const reason =
        `The table of releases is full: the deploy of ${before.name} deletes ${release}`;
      this.#ground.node.events.emit({ event: "warning", code: "NO_SPACE", message: reason });
    }
    for (const [name, other] of trimmed) {
      if (name === before.name || name === evicted?.name) continue;
      await this.#driver.write(apps.get(name) as AppRecord, other);
    }
    if (evicted !== undefined) await this.#driver.write(evicted, null);
    return await this.#start(before, started(record, start, this.#driver.roster.hosts()));
  }

  async #rollback(request: AppRequest<"rollback">, apps: Records): Promise<RolloutView> {
    const record = find(apps, request.app);
    const repeated = this.#repeated(record, request);
    if (repeated !== undefined) return repeated;
    this.#checkResumed(record);
    checkIdle(record);
    const { number, application } = rollbackTarget(record, request.release);
    await this.#checkRestricted(apps, record, application);
    this.#versions.checkReadable(application, record);
    if (needsIsolation(application)) {
      this.#checkIsolated(`Release ${number}, which no admin deployed,`);
    }
    const hosts = this.#driver.roster.hosts();
    checkHosts(record, application, hosts, 1);
    const planned = await this.#volumes(apps).plan("rollback", record, application);
    const { volumes, chosen } = planned ?? {};
    if (chosen !== undefined) this.#versions.checkChosenHolder(record);
    const live = releaseOf(record, record.live)?.application;
    checkNeighbors(application, live, apps.values());
    checkForwarded(application, apps.values());
    checkPrefixes(application, live, apps.values());
    const secrets = await pinSecrets(this.#ground.secrets, record, application, "rollback");
    this.#checkSecrets(record, secrets);
    const adopted = await checkDeclarations(this.#ground.queues, application, live);
    const to = { release: number, secrets: secrets.versions };
    const start: Start = { ...this.#origin(request), kind: "rollback", to, adopted };
    return await this.#start(
      record,
      started({ ...record, ...volumes && { volumes } }, start, hosts),
    );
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
      const { log } = this.#ground.state;
      this.#versions.checkMaintenance(record);
      log?.checkKnown(APP_FIELDS_GATE);
      await log?.enable(APP_FIELDS_GATE);
    }
    const since = Math.floor(this.#ground.node.ports.clock.wallTime());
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

  /** Everything that can be checked before a deploy changes anything. */
  async #validate(
    apps: Records,
    before: AppRecord,
    application: Application,
    { approve = [], volumeOn }: Pick<AppRequest<"plan">, "approve" | "volumeOn">,
  ): Promise<Validated> {
    this.#checkResumed(before);
    checkIdle(before);
    await this.#checkRestricted(apps, before, application);
    const stray = application.migrate === undefined ? undefined : strayNote(before);
    if (stray !== undefined) throw new ClusterError("ROLLOUT_CONFLICT", stray);
    const { approved } = this.#approve(before, approve);
    for (const [capability, field] of capabilitiesFor(application)) {
      this.#versions.check(capability, `${field} needs`, approved);
    }
    checkCount(apps, application);
    checkPorts(application.name, application, apps);
    const { trimmed, deleted } = makeRoom(apps, this.#stored(application));
    const isOthersLoss = ({ name, releases }: AppRecord) =>
      name !== before.name && releases.length !== apps.get(name)?.releases.length;
    if (this.#operator.isRestricted && trimmed.values().some(isOthersLoss)) {
      const reason = "only an admin's deploy may delete those of other applications";
      throw new ClusterError("NO_SPACE", `The table of releases is full, and ${reason}`);
    }
    const record = this.#approve(trimmed.get(before.name) ?? before, approve);
    const hosts = this.#driver.roster.hosts();
    checkHosts(record, application, hosts, majorityOf(record, hosts));
    const live = releaseOf(record, record.live)?.application;
    checkForwarded(application, apps.values());
    checkPrefixes(application, live, apps.values());
    const notes = [
      ...checkNeighbors(application, live, apps.values()),
      ...deleted.map((release) => `The table of releases is full, so a deploy deletes ${release}`),
    ];
    const secrets = await pinSecrets(this.#ground.secrets, record, application, "deploy");
    this.#checkSecrets(record, secrets);
    const volumes = await this.#volumes(apps).plan("deploy", record, application, volumeOn);
    if (volumes?.chosen !== undefined) this.#versions.checkChosenHolder(record);
    notes.push(...secrets.notes, ...volumes?.notes ?? []);
    const adopted = await checkDeclarations(this.#ground.queues, application, live);
    const planned = { ...record, ...volumes && { volumes: volumes.volumes } };
    const placement = onHolders(
      Object.keys(application.programs),
      holdersOf(planned, application),
      place(this.#driver.placer.nextInput(planned, application)),
    );
    return { record, trimmed, deleted, adopted, secrets, volumes, placement, notes };
  }

  #stored(application: Application): Application {
    return this.#operator.isRestricted ? withIsolationMark(application) : application;
  }

  async #checkRestricted(
    apps: Records,
    record: AppRecord,
    application: Application,
  ): Promise<void> {
    if (!this.#operator.isRestricted) return;
    checkGrant(record, application, apps.values());
    this.#versions.check("operations", "A token without admin needs");
    this.#checkIsolated("A token without admin");
    await this.#driver.queues.checkRoom(application);
  }

  #checkSecrets({ name: app }: AppRecord, { versions }: PinnedSecrets): void {
    const name = this.#ground.secrets?.needingIsolation(app, versions);
    if (name !== undefined) this.#checkIsolated(`The secret ${name}, until an admin sets it,`);
  }

  #checkIsolated(what: string): void {
    checkVotersIsolate(what, this.#driver.roster.hosts());
  }

  /** An approval is for an id, so that no other machine inherits it by taking the name. */
  #approve(record: AppRecord, nodes: readonly string[]): AppRecord {
    const members = nodes.map((node) => this.#ground.membership.directory.findOnly(node));
    const next = withApproved(
      record,
      members.filter(({ id }) => !this.#driver.roster.isTrusted(id)),
    );
    if (next.maintenance && nodes.length > 0) this.#versions.checkMaintenance(next);
    return next;
  }

  #origin(
    { requestId, user }: { readonly requestId?: string; readonly user?: string },
  ): Pick<Start, "id" | "by" | "startedAt"> {
    const { ids, clock } = this.#ground.node.ports;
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

  async #start(before: AppRecord, after: AppRecord): Promise<RolloutView> {
    await this.#driver.inTurn((apps) => {
      checkPorts(after.name, releaseOf(after, rolloutOf(after)?.to ?? null)?.application, apps);
      return this.#driver.write(before, after);
    });
    const written = { ...after, version: before.version + 1 };
    return rolloutView(written, rolloutOf(after) as Rollout, this.#operator.seesOutput);
  }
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

function isDeployed({ rollouts: [latest] }: AppRecord): boolean {
  return latest !== undefined && (latest.kind !== "undeploy" || latest.step !== "done");
}

/** Whether a record takes one of the table's places. */
function isKept(record: AppRecord): boolean {
  return isDeployed(record) || hasVolumes(record);
}

function find(apps: Records, name: string): AppRecord {
  const record = apps.get(name);
  if (record !== undefined && isDeployed(record)) return record;
  const names = [...apps.values()].filter(isDeployed).map(({ name }) => name);
  const reason = `No application "${name}" is deployed${suggestion(name, names)}`;
  throw new ClusterError("APP_NOT_FOUND", reason);
}

function checkCount(apps: Records, application: Application): void {
  const others = [...apps.values()].filter((record) => record.name !== application.name);
  if (others.filter(isKept).length < APPS) return;
  const advice = others.some(hasVolumes) ? "undeploy one, and delete its volumes" : "undeploy one";
  throw new ClusterError("NO_SPACE", `A cluster has at most ${APPS} applications: ${advice}`);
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
