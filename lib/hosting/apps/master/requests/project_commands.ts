/** The requests by which a command takes a project's lock, and changes the project under it. */
import { ClusterError } from "../../../../base/core/mod.ts";
import { DEPLOY_TICK_MS } from "../../limits.ts";
import type { AppReply, AppRequest, ProjectLock } from "../../protocol/mod.ts";
import { type AppRecord, isAdmitted } from "../../records.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import type { Host } from "../members/mod.ts";
import { checkProjectLock, serveProjectLock } from "../project_lock.ts";
import { checkIdle, checkNotPaused } from "../starts.ts";
import type { Records } from "./find_app.ts";
import type { Operator } from "./operator.ts";

/** Serves one such request. */
export class ProjectCommands {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;

  constructor(dependencies: MasterDependencies, driver: Driver) {
    this.#dependencies = dependencies;
    this.#driver = driver;
  }

  /** Takes, renews or releases the lock. */
  async lock(
    request: AppRequest<"lock-project">,
    apps: Records,
    { principal, signal }: Operator,
  ): Promise<AppReply<"lock-project">> {
    const { project, app, lease } = request;
    // The caller may have no right but to deploy `app`.
    if (app !== undefined) recordIn(apps, project, app);
    const reply = await serveProjectLock(this.#dependencies.state, request, principal);
    if (lease === undefined && reply.held) await this.#awaitFormerHolder(project, signal);
    return reply;
  }

  async #awaitFormerHolder(project: string, signal: AbortSignal): Promise<void> {
    // One of its requests may have passed the check of the lock, and still be writing.
    await this.#driver.inTurn(() => Promise.resolve());
    // Its pauses would refuse the new holder's rollouts, until the driver's next round ends them.
    const hasNoPause = (apps: Records) =>
      !apps.values().some((record) => record.project === project && record.pause?.lock);
    this.#driver.changed();
    await this.#driver.until(hasNoPause, DEPLOY_TICK_MS, signal);
  }

  /** Stores an application's place in the order. */
  async setNeeds({ app, needs, lock }: AppRequest<"set-needs">): Promise<Record<string, never>> {
    await this.#update(lock, app, (record) => ({ ...record, needs }));
    return {};
  }

  /** Begins or ends a pause, and names the members that may still run the application. */
  async pause(request: AppRequest<"pause">, signal: AbortSignal): Promise<AppReply<"pause">> {
    const { app, lock, restore, keepsPrograms, off } = request;
    const { pause } = await this.#update(lock, app, (record) => {
      if (off) return { ...record, pause: null };
      // A pause that ends by itself must not replace one that guards half-restored data.
      if (restore === undefined && record.pause?.restore) checkNotPaused(record);
      if (!record.pause) checkIdle(record);
      // What members have confirmed of one kind of pause does not hold for the other.
      const isSame = record.pause && !record.pause.keepsPrograms === !keepsPrograms;
      const id = isSame ? record.pause.id : record.version;
      const end = restore ? { restore } : { lock };
      return { ...record, pause: { id, ...end, ...keepsPrograms && { keepsPrograms } } };
    });
    await this.#driver.awaitReports(signal);
    const running = unpausedHosts(
      recordIn(await this.#driver.read(), lock.project, app),
      this.#driver,
    );
    const away = running.filter(({ isPresent }) => !isPresent);
    return {
      ...pause && { id: pause.id },
      running: running.map(({ name }) => name),
      away: away.map(({ name }) => name),
    };
  }

  #update(
    lock: ProjectLock,
    app: string,
    change: (record: AppRecord) => AppRecord,
  ): Promise<AppRecord> {
    return this.#driver.inTurn(async (apps) => {
      const record = recordIn(apps, lock.project, app);
      await checkProjectLock(this.#dependencies, lock);
      const next = change(record);
      if (JSON.stringify(next) !== JSON.stringify(record)) await this.#driver.write(record, next);
      return next;
    });
  }
}

/** The members that have not confirmed an application's pause, and so may be running it. */
export function unpausedHosts(record: AppRecord, { roster }: Driver): Host[] {
  if (record.live === null) return [];
  return roster.hosts().filter((host) =>
    isAdmitted(record, host) &&
    !host.reports.some(({ app, pause }) =>
      app === record.name && record.pause && pause === record.pause.id
    )
  );
}

function recordIn(apps: Records, project: string, app: string): AppRecord {
  const record = apps.get(app);
  if (record?.project === project) return record;
  throw new ClusterError("APP_NOT_FOUND", `The project ${project} has no application ${app}`);
}
