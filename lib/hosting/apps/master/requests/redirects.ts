/**
 * The master's requests about a *redirect*, by which a database server replaces a project's program
 * (see `apps/redirects.ts`). A deploy pauses that `old` application and its *clients*, gets a
 * *stamp* of their state from `plan`, copies the data, and calls `commit` with that stamp.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { heldError } from "../../../../cluster/state/mod.ts";
import { privatePortsOf, publishedPortsOf } from "../../config/mod.ts";
import type { AppRequest, Author, Redirection, RedirectPlan } from "../../protocol/mod.ts";
import {
  type AppRecord,
  hasVolumes,
  isAdmitted,
  isDeployed,
  releaseOf,
  rolloutOf,
} from "../../records.ts";
import { appOfProgram, redirectOf } from "../../redirects.ts";
import { undeployedAtOnce } from "../../rollout/mod.ts";
import { checkProject, ownerOf } from "../checks/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import type { Host } from "../members/mod.ts";
import { checkNotPaused, newRecord, started } from "../starts.ts";
import { checkQuiet } from "../volumes/mod.ts";
import { findDeployed, type Records } from "./find_app.ts";

/** Serves one request about a redirect. */
export class RedirectRequests {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;

  /** Works with the master's records. */
  constructor(dependencies: MasterDependencies, driver: Driver) {
    this.#dependencies = dependencies;
    this.#driver = driver;
  }

  /** Throws what speaks against a redirect. It changes nothing, and needs no server yet. */
  async plan(request: Redirection, signal: AbortSignal): Promise<RedirectPlan> {
    // A new master learns from the members' reports that they are still paused.
    await this.#driver.awaitReports(signal);
    const { old, clients, isDone } = this.#check(request, await this.#driver.read());
    const stamp = isDone ? undefined : this.#confirmedStamp(request, old, clients);
    return { clients: clients.map(({ name }) => name), isDone, ...stamp && { stamp } };
  }

  /**
   * Commits a redirect. The driver's turn keeps rollouts and the end of a pause from racing it.
   *
   * @param stamp if the program runs, that of a plan from before its data was copied.
   */
  commit(
    request: Redirection,
    stamp: string | undefined,
    by: Author,
    signal: AbortSignal,
  ): Promise<void> {
    return this.#driver.inTurn(async (apps) => {
      const { project, program, server } = request;
      const { old, clients, isDone } = this.#check(request, apps);
      if (isDone) return;
      signal.throwIfAborted();
      const target = targetIn(findDeployed(apps, server), request);
      if (isDeployed(old) && stamp !== stampOf(old, clients)) {
        throw refusal(request, "it may have changed since its data was copied. Deploy again");
      }
      const since = Math.floor(this.#dependencies.node.ports.clock.wallTime());
      const redirect = { program, target, since, lastRelease: old.lastRelease };
      const undeployed = this.#undeployed(old, by, since);
      await this.#driver.write(old, { ...undeployed, project, redirect, pause: null });
    });
  }

  #check(
    request: Redirection,
    apps: Records,
  ): { old: AppRecord; clients: AppRecord[]; isDone: boolean } {
    const name = appOfProgram(request.program);
    const old = apps.get(name) ?? newRecord(name);
    const clients = clientsOf(request, apps);
    const isDone = redirectOf(old)?.target.startsWith(`${request.server}/`) === true;
    if (!isDone) this.#checkPossible(request, old, clients);
    return { old, clients, isDone };
  }

  /** Ends the redirect to a server, and returns the application that may run again. */
  end({ server }: AppRequest<"end-redirect">): Promise<{ app: string }> {
    return this.#driver.inTurn(async (apps) => {
      const old = apps.values().find(({ redirect }) => redirect?.target.startsWith(`${server}/`));
      if (!old?.redirect) {
        throw new ClusterError("APP_NOT_FOUND", `${server} has replaced no service of a project`);
      }
      // Its open connections would go on writing, while new ones reach the old program.
      if (isDeployed(apps.get(server) ?? newRecord(server))) {
        const reason = `${server} still runs: first run muster undeploy ${server}`;
        throw new ClusterError("BAD_REQUEST", `${reason}, which keeps its data`);
      }
      await this.#driver.write(old, { ...old, redirect: { ...old.redirect, isEnded: true } });
      return { app: old.name };
    });
  }

  /** The checks that need neither the server nor a pause, and so precede both. */
  #checkPossible(request: Redirection, old: AppRecord, clients: readonly AppRecord[]): void {
    const { secrets, hold } = this.#dependencies;
    checkProject(ownerOf(old, secrets), { name: old.name, project: request.project });
    if (hold.holds(`app:${old.name}`)) throw heldError("No database is replaced");
    // A move that fails ends its clients' pauses, and half-restored data would then be served.
    for (const record of [old, ...clients]) if (record.pause?.restore) checkNotPaused(record);
    checkQuiet(old);
    checkLosesNoData(request, old);
    if (!isDeployed(old)) return;
    checkOnlyNamesReach(request, old);
    for (const client of clients) checkQuiet(client);
  }

  /**
   * Refuses a move while a member is away, and returns its stamp once all confirm the pauses.
   * Those last for as long as the stamp stays the same, even on a member that is cut off later.
   */
  #confirmedStamp(
    request: Redirection,
    old: AppRecord,
    clients: readonly AppRecord[],
  ): string | undefined {
    if (!isDeployed(old)) return undefined;
    const away = this.#driver.roster.hosts().filter(({ isPresent }) => !isPresent);
    if (away.length > 0) {
      const reason = `its clients cannot be stopped on ${
        away.map(({ name }) => name).join(", ")
      }. ` +
        "Start that, or use muster remove for a member that is gone for good";
      throw refusal(request, reason);
    }
    const isPaused = (record: AppRecord) =>
      record.pause && unpausedHosts(record, this.#driver).length === 0;
    const isStopped = (client: AppRecord) => isPaused(client) && !client.pause?.keepsPrograms;
    return isPaused(old) && clients.every(isStopped) ? stampOf(old, clients) : undefined;
  }

  /** A rollout could fail or be canceled, and would then bring the old program back. */
  #undeployed(old: AppRecord, by: Author, startedAt: number): AppRecord {
    const id = this.#dependencies.node.ports.ids.next();
    return undeployedAtOnce(started(old, { id, kind: "undeploy", to: null, by, startedAt }, []));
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

/** The applications with a name for the program in any release, since a member may be behind. */
function clientsOf({ project, program }: Redirection, apps: Records): AppRecord[] {
  return [...apps.values()].filter((record) =>
    record.name !== appOfProgram(program) &&
    [...record.releases, rolloutOf(record)?.pending ?? []].flat().some(({ application }) =>
      application.project === project &&
      Object.values(application.names ?? {}).some((name) => name.program === program)
    )
  );
}

/** A string that changes with the old program's release or volumes, or with any of the pauses. */
function stampOf(old: AppRecord, clients: readonly AppRecord[]): string {
  const epochs = Object.values(old.volumes ?? {}).map(({ epoch }) => epoch);
  const pauses = [old, ...clients].map(({ name, pause }) => [name, pause?.id]);
  return JSON.stringify([old.rollouts[0]?.id, epochs, pauses]);
}

/** The server's program that gets the connections, as `APP/PROGRAM`. */
function targetIn(server: AppRecord, request: Redirection): string {
  const application = releaseOf(server, server.live)?.application;
  const [port, ...others] = application === undefined ? [] : privatePortsOf(application);
  if (port !== undefined && others.length === 0 && server.project === request.project) {
    return port.program;
  }
  throw refusal(request, `${server.name} is not a live server of the project ${request.project}`);
}

/** Refuses to leave the old volume behind unread, or to overwrite what a server has served. */
function checkLosesNoData(request: Redirection, old: AppRecord): void {
  const { name, redirect } = old;
  if (redirectOf(old)) throw refusal(request, `${redirect?.target} has replaced it already`);
  // The old program has not run since the redirect ended, so the server's data is the latest.
  if (
    redirect?.lastRelease === old.lastRelease && appOfProgram(redirect.target) === request.server
  ) {
    return;
  }
  if (redirect) {
    const server = appOfProgram(redirect.target);
    const reason = `${server} still has the data from before it was detached, and any databases ` +
      "that you have linked to it. Save what you need of those, and delete all with " +
      `muster volume delete ${server}/data and muster undeploy ${server} --purge`;
    throw refusal(request, reason);
  }
  if (old.live !== null || !(hasVolumes(old) || isDeployed(old))) return;
  const reason = `it does not run, so its data cannot be moved. First deploy with ` +
    `replicated: false, or delete the data with muster undeploy ${name} --purge`;
  throw refusal(request, reason);
}

/** Refuses writers that a pause of the program's clients would not stop. */
function checkOnlyNamesReach(request: Redirection, old: AppRecord): void {
  const application = releaseOf(old, old.live)?.application;
  if (application === undefined) return;
  const programs = Object.keys(application.programs).map((name) => `${old.name}/${name}`);
  if (programs.join() !== request.program) {
    throw refusal(
      request,
      `${old.name} has to be only that program, and has ${programs.join(", ")}`,
    );
  }
  const [fixed] = [...privatePortsOf(application), ...publishedPortsOf(application)];
  if (fixed === undefined) return;
  const reason = `clients outside the project could write through the hosts' port ${fixed.port} ` +
    `during the move. First deploy without that port, and with replicated: false`;
  throw refusal(request, reason);
}

function refusal({ program, server }: Redirection, reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `Cannot replace ${program} with ${server}: ${reason}`);
}
