/** `muster resume`, on the master. The hold ends last, so every step before that is repeatable. */
import { ClusterError, messageOf } from "../../../../base/core/mod.ts";
import type { QueueCaller, QueueEngine } from "../../../../messaging/queues/protocol/mod.ts";
import type { HoldItem } from "../../../../cluster/state/store/mod.ts";
import { withCron } from "../../cron/mod.ts";
import type { Application } from "../../config/mod.ts";
import { DEPLOY_CALL_MS, RESUME_BATCH } from "../../limits.ts";
import type { AppRequest, ResumeView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import { declarationOf } from "../../rollout/mod.ts";
import { listQueues, listSchedules } from "../declared_queues.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { untriedSecrets } from "../secret_versions.ts";

/** A queue or a schedule. */
interface Definition {
  readonly item: HoldItem;
  /** Whether the token that defined it is unknown in this cluster. */
  readonly isBlocked: boolean;
  bind(): Promise<unknown>;
  unpause(): Promise<unknown>;
}

/** One request to resume an application, or the whole cluster. */
export class Resumption {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #caller: QueueCaller;
  readonly #view: ResumeView = { bound: [], paused: [], notes: [] };

  /** Acts for that principal, until `signal` aborts. */
  constructor(
    dependencies: MasterDependencies,
    driver: Driver,
    principal: string | null,
    signal: AbortSignal,
  ) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#caller = {
      timeoutMs: DEPLOY_CALL_MS,
      principal: principal ?? undefined,
      signal,
      isResuming: true,
    };
  }

  /** Changes nothing if that is not held. */
  async serve({ app, force = false }: AppRequest<"resume">): Promise<ResumeView> {
    const { hold, unrecovered, hasExternalQueues } = this.#dependencies;
    if (app === undefined ? !hold.isHeld : !hold.holds(`app:${app}`)) return this.#view;
    const missing = await unrecovered(app);
    if (force) this.#view.notes.push(...missing.map((part) => `Not restored: ${part}`));
    else if (missing.length > 0) {
      const reason = `The restore is incomplete: ${missing.join("; ")}`;
      throw new ClusterError("UNAVAILABLE", `${reason}. Try again, or do without it with --force`, {
        retryable: false,
        details: { unrecovered: missing },
      });
    }
    if (app === undefined && missing.some((part) => part.startsWith("secrets"))) {
      this.#view.notes.push(
        "The recovery is given up: no release, volume or certificate is fetched, and backups are off",
      );
    }
    const apps = await this.#driver.read();
    for (const name of app === undefined ? [...apps.keys()] : [app]) {
      if (hold.holds(`app:${name}`)) await this.#prepare(apps.get(name) as AppRecord);
    }
    if (!hasExternalQueues()) {
      await this.#checkDeclared(
        [...apps.values()].filter(({ name }) => name === (app ?? name)),
        force,
      );
    }
    try {
      if (app === undefined) await this.#release(await this.#definitions());
      else await this.#releaseOwn(apps.get(app) as AppRecord);
    } catch (cause) {
      // If the master has changed, this throws what makes the caller ask the next.
      await this.#driver.read();
      if (!hasExternalQueues() || this.#caller.signal?.aborted) throw cause;
      const reason = `Cannot check the queues in PostgreSQL: ${messageOf(cause)}`;
      const advice = "If an application runs that database, resume it first; or use --force";
      if (!force) {
        throw new ClusterError("UNAVAILABLE", `${reason}. ${advice}`, { retryable: false, cause });
      }
      this.#view.notes.push(reason);
    }
    await (app === undefined ? hold.end() : hold.mark([`app:${app}`], "resumed"));
    this.#driver.changed();
    if (!hasExternalQueues()) await this.#driver.queues.refresh();
    return this.#view;
  }

  async #prepare(record: AppRecord): Promise<void> {
    const { secrets, hasExternalQueues } = this.#dependencies;
    const { live, rollouts: [latest] } = record;
    // The restore has ended that rollout without taking back its queues and schedules.
    if (
      latest?.isInterrupted && declarationOf({ ...latest, step: "revert" }) && !hasExternalQueues()
    ) {
      await this.#driver.declare(record, latest, "from").catch(async (error) => {
        await this.#driver.read();
        this.#view.notes.push(`${record.name}: ${messageOf(error)}`);
      });
    }
    if (secrets === undefined || live === null) return;
    // A rehearsal replaces production's secrets, with which no program may start first.
    await secrets.refresh();
    const untried = untriedSecrets(secrets, record);
    if (untried.length === 0) return;
    const versions = { ...live.secrets, ...Object.fromEntries(untried) };
    await this.#driver.write(record, { ...record, live: { ...live, secrets: versions } });
  }

  /** A backup lacks the queues and schedules that were in PostgreSQL. */
  async #checkDeclared(records: readonly AppRecord[], force: boolean): Promise<void> {
    const found = new Set((await this.#definitions()).map(({ item }) => item));
    const lacking = records.filter((record) => {
      const live = releaseOf(record, record.live)?.application;
      const { queues = {}, schedules = {} } = live ? withCron(live) : {};
      return Object.keys(queues).some((name) => !found.has(`queue:${name}`)) ||
        Object.keys(schedules).some((name) => !found.has(`schedule:${name}`));
    }).map(({ name }) => name).join(", ");
    if (lacking === "") return;
    const reason = `Queues, schedules or cron programs of ${lacking} are missing`;
    if (force) return void this.#view.notes.push(`${reason}: deploy again to create them`);
    const advice = "If they were in PostgreSQL, restart the members with --queues. Otherwise use " +
      "--force, and deploy again";
    throw new ClusterError("UNAVAILABLE", `${reason}. ${advice}`, { retryable: false });
  }

  async #releaseOwn(record: AppRecord): Promise<void> {
    const { hold, hasExternalQueues } = this.#dependencies;
    const live = releaseOf(record, record.live)?.application;
    if (live === undefined) return;
    const { notes } = this.#view;
    for (const used of new Set(live.uses?.map((program) => program.split("/")[0]))) {
      if (used === live.name || !hold.holds(`app:${used}`)) continue;
      notes.push(`${live.name} uses ${used}, which is still held: run muster resume ${used}`);
    }
    if (!hasExternalQueues()) return await this.#release(await this.#definitions(withCron(live)));
    notes.push("Queues, schedules and cron are in PostgreSQL, and wait for the whole cluster");
  }

  /** All queues and schedules, or those that can be resumed with `owner`. */
  async #definitions(owner?: Application): Promise<Definition[]> {
    const { queues } = this.#dependencies;
    const caller = this.#caller;
    const found: Definition[] = [];
    for (const { name: queue, options, problem } of await listQueues(queues, caller)) {
      if (owner && !Object.hasOwn(owner.queues, queue)) continue;
      if (owner && (options.transactional || options.onePhase)) {
        this.#view.notes.push(
          `The queue ${queue} needs transactions, and waits for the whole cluster`,
        );
        continue;
      }
      found.push({
        item: `queue:${queue}`,
        isBlocked: problem !== undefined,
        bind: () => queues.execute({ op: "alter", queue, options: { to: options.to } }, caller),
        unpause: () => queues.execute({ op: "resume", queue }, caller),
      });
    }
    for (const { name, problem } of await listSchedules(queues, caller)) {
      if (owner && !Object.hasOwn(owner.schedules, name)) continue;
      found.push({
        item: `schedule:${name}`,
        isBlocked: problem !== undefined,
        bind: () => setAgain(queues, name, caller),
        unpause: () => queues.execute({ op: "schedule-resume", name }, caller),
      });
    }
    return found;
  }

  async #release(definitions: readonly Definition[]): Promise<void> {
    const { hold, hasExternalQueues } = this.#dependencies;
    // A restore pauses nothing in PostgreSQL.
    const isExternal = hasExternalQueues();
    const left = definitions.filter(({ item, isBlocked }) =>
      isExternal ? isBlocked : hold.holds(item)
    );
    while (left.length > 0) {
      const batch = left.splice(0, RESUME_BATCH);
      await Promise.all(batch.map(async ({ item, isBlocked, bind, unpause }) => {
        if (isBlocked) await bind().then(() => this.#view.bound.push(item));
        if (isExternal) return;
        if (hold.markOf(item) === "paused") this.#view.paused.push(item);
        else if (hold.holds(item)) await unpause();
      }));
      await hold.mark(batch.map(({ item }) => item), "resumed");
    }
  }
}

/** Makes the caller the definer of a schedule. */
async function setAgain(queues: QueueEngine, name: string, caller: QueueCaller): Promise<void> {
  const { queue, body, cron, timeZone, everyMs, missed, overlap, priority } = await queues
    .execute({ op: "schedule-show", name }, caller);
  const given = Object.entries({ body, cron, timeZone, everyMs, missed, overlap, priority });
  const options = {
    queue,
    ...Object.fromEntries(given.filter(([, value]) => value !== undefined)),
  };
  await queues.execute({ op: "schedule-set", name, options }, caller);
}
