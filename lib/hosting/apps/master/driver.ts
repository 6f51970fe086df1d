import {
  ClusterError,
  messageOf,
  type Metric,
  type Millis,
  type NodeId,
  otherMaster,
  Signal,
  sleep,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import { ACCEPTS_NEEDS_RESTART } from "../../../base/previous_release/mod.ts";
import type { AppSecrets, SecretVersions } from "../../secrets/mod.ts";
import type { AgreedTable } from "../../../cluster/state/mod.ts";
import type { AppCommand, AppTable } from "../app_table.ts";
import { CronSurvey, withCron } from "../cron/mod.ts";
import { AppStores } from "../patroni_store/master/mod.ts";
import { APP_STORE_TABLE } from "../patroni_store/mod.ts";
import { copiedVolume } from "../copies/mod.ts";
import { type AppDependencies, appPrincipal, nextEvent } from "../dependencies.ts";
import { APPS_PER_TICK, DEPLOY_RETRY_MS, DEPLOY_TICK_MS, GROUP_POLL_MS } from "../limits.ts";
import { type AppRecord, isAdmitted, releaseOf, type Rollout, rolloutOf } from "../records.ts";
import {
  advance,
  declarationOf,
  groupedPrograms,
  type Observed,
  settle,
  waitOf,
} from "../rollout/mod.ts";
import { directoryOf } from "../peers/mod.ts";
import { routeRedirects, withoutObsoleteRedirect } from "../redirects.ts";
import type { SyncReply } from "../sync.ts";
import { Moves, movingVolume } from "../volumes/mod.ts";
import { capacityOf, declaredByOthers, withFittingOutput } from "./checks/mod.ts";
import { Assessment, criticalVoters, membersBehind } from "./status/mod.ts";
import { Briefings, changesSince, stampOf } from "./briefing.ts";
import {
  CopyKeeper,
  obsoleteDrains,
  Placer,
  reportOn,
  Roster,
  surveyGroups,
} from "./members/mod.ts";
import { declare } from "./declarations.ts";
import { DeclaredQueues } from "./declared_queues.ts";
import { lostSecrets, pendingSecrets, untriedSecrets } from "./secret_versions.ts";
import { StandbyKeeper } from "./standby/mod.ts";
import { isAvailable, started, strayNote } from "./starts.ts";

/** What the master works with. */
export interface MasterDependencies extends AppDependencies {
  /** This node. */
  readonly node: NodeContext;
  /** The release table. */
  readonly table: AgreedTable<AppTable, AppCommand>;
  /** Absent in an open cluster. */
  readonly secrets: AppSecrets | undefined;
}

/** What a rollout is waiting for. */
interface Wait {
  readonly key: string;
  readonly since: Millis;
  declared?: Observed["declared"];
  grouped?: Observed["grouped"];
}

/** Drives all rollouts, and answers the members' reports, while this node is the master. */
export class Driver {
  /** The members that accept deploys. */
  readonly roster: Roster;
  /** Decides where programs run. */
  readonly placer: Placer;
  /** Adds and drops the copies of replicated volumes, and records their primaries. */
  readonly copies: CopyKeeper;
  /** Grants the leases of applications with a standby, and promotes it. */
  readonly standbys: StandbyKeeper;
  /** The runs of programs with `cron`. */
  readonly cron: CronSurvey;
  /** The queues and schedules of applications. */
  readonly queues: DeclaredQueues;
  /** The stores of programs with `etcd`. They need a secured cluster with a Raft log. */
  readonly stores: AppStores | undefined;
  readonly #dependencies: MasterDependencies;
  readonly #over: AbortSignal;
  readonly #onWrite = new Signal();
  readonly #onInput = new Signal();
  /** The applications that have news since they were last looked at. */
  #due: Set<string> | "all" = "all";
  #turn: Promise<unknown> = Promise.resolve();
  readonly #waits = new Map<string, Wait>();
  readonly #moves: Moves;
  readonly #briefings = new Briefings();

  /** Works until `over` aborts. */
  constructor(dependencies: MasterDependencies, over: AbortSignal) {
    this.#dependencies = dependencies;
    this.#over = over;
    this.roster = new Roster(dependencies.node.ports.clock, dependencies);
    const { node, queues, table, membership } = dependencies;
    this.placer = new Placer({ clock: node.ports.clock, membership, roster: this.roster, table });
    this.copies = new CopyKeeper(dependencies, this.roster, this.placer, () => this.#wake());
    this.standbys = new StandbyKeeper(dependencies, this, () => this.#wake());
    this.cron = new CronSurvey(node.ports.clock, queues, () => table.copy.apps, over);
    const records = { copy: () => table.copy.apps, read: () => this.read() };
    this.queues = new DeclaredQueues(node, queues, records, over);
    this.#moves = new Moves(node.ports.clock, dependencies.rpc.client, over, () => this.#wake());
    if (dependencies.secrets !== undefined && dependencies.state.log !== undefined) {
      const recordOf = (app: string): AppRecord | undefined => table.copy.apps.get(app);
      this.stores = new AppStores(
        node.ports,
        dependencies.state.table(APP_STORE_TABLE),
        recordOf,
        over,
      );
    }
    void this.#run();
  }

  /** How available the applications are now. */
  assess(): Assessment {
    return new Assessment(
      this.#dependencies.table.copy.apps,
      this.placer,
      criticalVoters(this.#dependencies),
      (record) => this.standbys.view(record),
    );
  }

  /** The metrics that belong to no one member. */
  *metrics(): Iterable<Metric> {
    yield* this.cron.metrics();
    yield* this.assess().metrics();
    yield* this.copies.metrics();
    for (const { name } of this.#dependencies.table.copy.drains.values()) {
      yield ["muster_member_drained", 1, { name }];
    }
  }

  /** Returns the records, with everything that any master has committed so far. */
  async read(): Promise<ReadonlyMap<string, AppRecord>> {
    const { table, consensus } = this.#dependencies;
    const { apps } = await table.read();
    if (this.#over.aborted) throw otherMaster(consensus.leader);
    return apps;
  }

  /**
   * Replaces a record, or with `null` deletes it.
   *
   * @throws {ClusterError} `COMPARE_FAILED` if it is no longer `before`.
   */
  async write(before: AppRecord, after: AppRecord | null): Promise<void> {
    const { name, version } = before;
    const isChanged = ([field, value]: [string, unknown]) =>
      version === 0 || before[field as keyof AppRecord] !== value;
    const changed = after && Object.fromEntries(Object.entries(after).filter(isChanged));
    // The leader must apply exactly what the others decode, without `undefined`.
    const fields = JSON.parse(JSON.stringify(changed));
    await this.propose({ type: "apps-write", name, version, fields });
  }

  /** Changes the table, and lets the members know. */
  async propose(command: AppCommand): Promise<void> {
    await this.#dependencies.table.propose(command);
    this.changed(command.type === "apps-write" ? [command.name] : undefined);
  }

  /** Lets the members know that their assignments may have changed. */
  changed(apps?: readonly string[]): void {
    this.#onWrite.emit();
    this.#wake(apps);
  }

  /** Runs one task at a time. `write` compares one record, but some checks depend on all. */
  inTurn<Result>(task: (apps: ReadonlyMap<string, AppRecord>) => Promise<Result>): Promise<Result> {
    const done = this.#turn.then(async () => await task(await this.read()));
    this.#turn = done.catch(() => {});
    return done;
  }

  /** Waits until `isReady` holds for the local copy, for at most `waitMs`. Returns `read`. */
  async until(
    isReady: (apps: ReadonlyMap<string, AppRecord>) => boolean,
    waitMs: Millis,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, AppRecord>> {
    const { table, node: { ports: { clock } } } = this.#dependencies;
    const endAt = clock.now() + waitMs;
    while (!this.#over.aborted && !signal.aborted && !isReady(table.copy.apps)) {
      if (clock.now() >= endAt) break;
      await nextEvent(clock, this.#onWrite, endAt - clock.now(), signal, this.#over);
    }
    return await this.read();
  }

  /**
   * Waits for the members' first reports to this master. Until then a running primary is unknown to
   * it, so a safety check could pass by mistake.
   */
  async awaitReports(signal: AbortSignal): Promise<void> {
    while (!this.roster.hasAllReports()) {
      await this.until(() => this.roster.hasAllReports(), DEPLOY_TICK_MS, signal);
      signal.throwIfAborted();
    }
  }

  /** Takes a member's report, and answers with its assignments once they change. */
  async sync(from: NodeId, report: unknown, signal: AbortSignal): Promise<SyncReply> {
    const before = this.roster.host(from);
    const { boot, stamp: known, waitMs, reports } = this.roster.hear(from, report);
    // The others' directories may lack this member.
    if (boot !== before?.boot || !before.isPresent) this.changed();
    else {
      const news = reports.filter((each) =>
        JSON.stringify(each) !== JSON.stringify(reportOn(before, each.app))
      );
      this.#wake(news.map(({ app }) => app));
    }
    const { table, version } = this.#dependencies;
    const hosts = () => this.roster.hosts().map((host) => ({ ...host, mayVote: host.isTrusted }));
    const answerIn = (apps: ReadonlyMap<string, AppRecord>) => {
      const all = this.#briefings.of(apps, {
        id: from,
        boot,
        isTrusted: this.roster.isTrusted(from),
        isDrained: table.copy.drains.has(from),
        isHeld: (record) => this.#isHeld(record),
      });
      const peers = directoryOf(from, [...apps.values()], hosts);
      const redirects = routeRedirects(
        all.flatMap(({ assignment }) => apps.get(assignment.app) ?? []),
        apps,
      );
      const surroundings = { ...peers && { peers }, ...redirects.length > 0 && { redirects } };
      return { all, surroundings, stamp: stampOf(all, surroundings) };
    };
    const apps = await this.until((apps) => answerIn(apps).stamp !== known, waitMs, signal);
    const { all, surroundings, stamp } = answerIn(apps);
    // A member that gossip has not introduced yet would be told to remove everything.
    if (this.#dependencies.membership.record(from) === undefined) {
      throw new ClusterError("NOT_READY", "The master does not know this member yet");
    }
    const sources = all.length === 0 ? [] : this.roster.hosts()
      .filter(({ id, isTrusted, isPresent }) => id !== from && isTrusted && isPresent)
      .map(({ id }) => id);
    // A member of 0.8.0 would remove the applications that a reply omits.
    const news = () =>
      version.known >= 9
        ? changesSince(known, all, surroundings)
        : { assignments: all.map(({ assignment }) => assignment), ...surroundings };
    return {
      stamp,
      sources,
      ...ACCEPTS_NEEDS_RESTART,
      ...!this.roster.isTrusted(from) && { isUntrusted: true },
      ...stamp !== known && news(),
    };
  }

  /** Resolves once the live release runs with these secrets, or throws why it does not. */
  async rolled(app: string, versions: SecretVersions, signal: AbortSignal): Promise<void> {
    while (true) {
      signal.throwIfAborted();
      this.#wake();
      const record = (await this.read()).get(app);
      if (record === undefined || this.#isHeld(record) || record.pause) return;
      if (rolloutOf(record) === undefined) {
        const live = new Map(Object.entries(record.live?.secrets ?? {}));
        const { secrets } = this.#dependencies;
        const pending = new Map(secrets && pendingSecrets(secrets, record));
        const stale = Object.entries(versions)
          .filter(([name, at]) => pending.has(name) && (live.get(name) ?? 0) < at);
        if (stale.length === 0) return;
        if (stale.every(([name, version]) => (record.failedSecrets[name] ?? 0) >= version)) {
          const failure = record.rollouts.find(({ kind }) => kind === "secrets")?.failure;
          const reason = failure?.message ?? `The rollout of ${app} failed`;
          throw new ClusterError("RELOAD_FAILED", reason, { details: { log: failure?.output } });
        }
        if (!this.#hasHosts(record)) {
          const stray = strayNote(record);
          const reason = stray === undefined
            ? `No member that runs ${app} is up; its programs change once one is`
            : `The programs of ${app} change once a member is available: ${stray}`;
          throw new ClusterError("UNAVAILABLE", reason, { retryable: false });
        }
      }
      await this.until((apps) => apps.get(app) !== record, DEPLOY_TICK_MS, signal);
    }
  }

  /** The members that were left out of the rollout of these secrets, and have not caught up. */
  async behind(app: string, versions: SecretVersions): Promise<string[]> {
    const record = (await this.read()).get(app);
    return record === undefined ? [] : membersBehind(record, versions, this.roster.hosts());
  }

  /** By application, the secrets that a restore has lost. */
  async lostSecrets(): Promise<Map<string, string[]>> {
    const { secrets } = this.#dependencies;
    return new Map([...await this.read()].map(([app, each]) => [app, lostSecrets(secrets, each)]));
  }

  /** Stops reporting a secret as lost. Returns whether it was. */
  async forgetSecret(app: string, name: string): Promise<boolean> {
    while (true) {
      const record = (await this.read()).get(app);
      const lost = record && lostSecrets(this.#dependencies.secrets, record);
      if (record === undefined || !lost?.includes(name)) return false;
      try {
        await this.write(record, { ...record, lostSecrets: lost.filter((each) => each !== name) });
        return true;
      } catch (error) {
        if (ClusterError.from(error).code !== "COMPARE_FAILED") throw error;
      }
    }
  }

  /** Members keep the files and volumes of a held application, and run nothing of it. */
  #isHeld({ name }: AppRecord): boolean {
    return this.#dependencies.hold.holds(`app:${name}`);
  }

  /** Has these applications looked at before the next tick; by default, all. */
  #wake(apps?: readonly string[]): void {
    this.#due = apps === undefined || this.#due === "all" ? "all" : this.#due.union(new Set(apps));
    this.#onInput.emit();
  }

  get #hasNews(): boolean {
    return this.#due === "all" || this.#due.size > 0;
  }

  #hasHosts(record: AppRecord): boolean {
    return this.roster.hosts().some((host) => host.isTrusted && isAvailable(record, host));
  }

  async #run(): Promise<void> {
    const { table, node: { ports: { clock }, events } } = this.#dependencies;
    let isCurrent = false;
    let tickAt = -Infinity;
    let ticks = 0;
    while (!this.#over.aborted) {
      if (!isCurrent) this.#due = "all";
      if (this.#due === "all" || clock.now() >= tickAt) {
        tickAt = clock.now() + DEPLOY_TICK_MS;
        if (this.#due !== "all") this.#wake(dueInTick([...table.copy.apps.values()], ticks++));
      }
      const due = this.#due;
      this.#due = new Set();
      try {
        const apps = isCurrent ? table.copy.apps : await this.read();
        if (!isCurrent) await this.#dependencies.projects().takeOver();
        isCurrent = true;
        this.roster.prune();
        for (
          const member of obsoleteDrains(table.copy.drains.values(), this.#dependencies.membership)
        ) {
          await this.propose({ type: "apps-drain", ...member, isDrained: false });
        }
        const records = due === "all"
          ? [...apps.values()]
          : [...due].flatMap((app) => apps.get(app) ?? []);
        await Promise.all(records.map((record) => this.#step(record)));
        await this.stores?.prune();
      } catch (error) {
        // Lost leadership, a lost race for a record, or an outage: the next round starts afresh.
        isCurrent = false;
        if (!(error instanceof ClusterError)) {
          const message = `A rollout cannot proceed: ${messageOf(error)}`;
          events.emit({ event: "warning", code: "HANDLER_FAILED", message });
        }
        await sleep(clock, DEPLOY_RETRY_MS, this.#over);
      }
      if (this.#hasNews) continue;
      await nextEvent(clock, this.#onInput, Math.max(0, tickAt - clock.now()), this.#over);
    }
  }

  async #step(record: AppRecord): Promise<void> {
    const endsByItself = record.pause && !record.pause.restore;
    if (endsByItself && !this.#dependencies.projects().isOperating(record.project ?? "")) {
      return await this.write(record, { ...record, pause: null });
    }
    const lost = lostSecrets(this.#dependencies.secrets, record);
    if (lost.length < (record.lostSecrets?.length ?? 0)) {
      return await this.write(record, { ...record, lostSecrets: lost });
    }
    const tidied = withoutObsoleteRedirect(record, this.#dependencies.table.copy.apps);
    if (tidied !== record) return await this.write(record, tidied);
    // A move that is being prepared must end before a standby's promotion changes its source.
    const moved = this.#moves.step(record, (id) => this.roster.host(id));
    const withStandby = moved === record ? this.standbys.step(record) : record;
    if (withStandby !== record) return await this.write(record, this.placer.step(withStandby));
    const settled = this.placer.step(settle(this.copies.step(moved), this.#surroundings(record)));
    if (settled !== record) return await this.write(record, settled);
    if (movingVolume(record) !== undefined || this.standbys.holdsRollouts(record)) return;
    const rollout = rolloutOf(record);
    if (rollout === undefined) this.#waits.delete(record.name);
    const next = rollout === undefined
      ? this.#rollSecrets(record)
      : advance(record, this.#observe(record, rollout));
    if (next === record) return;
    // Each member has ended the pause as it switched: see `assignmentOf`.
    const ended = endsByItself && rolloutOf(next) === undefined ? { ...next, pause: null } : next;
    const { apps } = this.#dependencies.table.copy;
    await this.write(
      record,
      withFittingOutput(record, ended, apps, capacityOf(this.#dependencies).bytes),
    );
  }

  #observe(record: AppRecord, rollout: Rollout): Observed {
    const { clock } = this.#dependencies.node.ports;
    const key = waitOf(rollout);
    let wait = this.#waits.get(record.name);
    if (wait?.key !== key) {
      this.#waits.set(record.name, wait = { key, since: clock.now() });
      void this.#declare(record, rollout, wait);
      void this.#watchGroups(record, rollout, wait);
    }
    const { declared, grouped } = wait;
    const waitedMs = this.roster.awake.since(wait.since);
    return { ...this.#surroundings(record), waitedMs, declared, grouped };
  }

  #surroundings(record: AppRecord): Pick<Observed, "wallTime" | "member"> {
    return {
      wallTime: Math.floor(this.#dependencies.node.ports.clock.wallTime()),
      member: (id) => {
        const host = this.roster.host(id);
        if (host === undefined || !isAdmitted(record, host)) return undefined;
        const report = reportOn(host, record.name);
        return { ...host, report, outcome: report?.outcome };
      },
    };
  }

  async #declare(record: AppRecord, rollout: Rollout, wait: Wait): Promise<void> {
    const which = declarationOf(rollout);
    if (which === undefined) return;
    wait.declared = await this.declare(record, rollout, which)
      .then(() => ({}), (error) => ({ error: messageOf(error) }));
    this.#wake([record.name]);
  }

  /** Declares the queues and schedules of one side of a rollout, in place of the other's. */
  async declare(record: AppRecord, rollout: Rollout, which: "to" | "from"): Promise<void> {
    const { queues, membership, node, table } = this.#dependencies;
    const declared = (target: Rollout["to"]) => {
      const release = releaseOf(record, target);
      return release && withCron(release.application);
    };
    const declaration = {
      principal: membership.isSecured ? appPrincipal(record.name) : undefined,
      before: declared(which === "to" ? rollout.from : rollout.to),
      after: declared(rollout[which]),
      spared: rollout.adopted ?? [],
      others: declaredByOthers(record.name, table.copy.apps.values()),
    };
    await declare(node.ports.clock, queues, declaration, this.#over);
  }

  /** Keeps `wait.grouped` fresh while a rollout is between two members' turns. */
  async #watchGroups(record: AppRecord, rollout: Rollout, wait: Wait): Promise<void> {
    const { step, members } = rollout;
    if (step !== "switch" || members.some(({ state }) => state === "switching")) return;
    if (groupedPrograms(record, rollout).length === 0) return;
    const { rpc, node: { ports: { clock } } } = this.#dependencies;
    while (!this.#over.aborted && this.#waits.get(record.name) === wait) {
      const present = members.map(({ id }) => id).filter((id) => this.roster.host(id)?.isPresent);
      wait.grouped = await surveyGroups(rpc.client, clock, record.name, present);
      this.#wake([record.name]);
      await sleep(clock, GROUP_POLL_MS, this.#over);
    }
  }

  /** Starts a rollout of the live release if one of its secrets has a version not yet tried. */
  #rollSecrets(record: AppRecord): AppRecord {
    const { secrets, node: { ports: { clock, ids } } } = this.#dependencies;
    const { name, live } = record;
    if (secrets === undefined || live === null || this.#isHeld(record)) return record;
    if (record.pause) return record;
    // After a restore the files are gone too, and a doomed rollout would hold up the next deploy.
    if (!secrets.has(name, live.secrets)) return record;
    const untried = untriedSecrets(secrets, record);
    if (untried.length === 0 || !this.#hasHosts(record)) return record;
    return started(record, {
      id: ids.next(),
      kind: "secrets",
      to: { release: live.release, secrets: { ...live.secrets, ...Object.fromEntries(untried) } },
      by: { principal: null, user: null },
      startedAt: Math.floor(clock.wallTime()),
    }, this.roster.hosts());
  }
}

/** The applications whose time limits are short, and those of the others whose turn it is. */
export function dueInTick(records: readonly AppRecord[], tick: number): string[] {
  const turns = Math.ceil(records.length / APPS_PER_TICK);
  const isUrgent = (record: AppRecord): boolean =>
    Boolean(rolloutOf(record) ?? record.standby ?? copiedVolume(record) ?? movingVolume(record));
  return records.filter((record, at) => at % turns === tick % turns || isUrgent(record))
    .map(({ name }) => name);
}
