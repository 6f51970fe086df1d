/**
 * Reserves an application's sites (its host names and path prefixes) in this member's HTTP proxy
 * until the application has started here. Its install may take minutes. Without a reservation,
 * another application on the same port would get its requests during that time.
 */
import type { ReservedSite } from "../../workers/mod.ts";
import { type AppProgram, programsOf } from "../config/mod.ts";
import { isPlaced } from "../placement/mod.ts";
import { type Assignment, type Deployment, identityOf } from "../rollout/mod.ts";
import type { AgentDependencies } from "./dependencies.ts";
import type { LocalState } from "./local_state.ts";

/** What `AppSites` uses of `LocalApp`, which runs one application on this member. */
export interface StartingApp {
  readonly name: string;
  readonly state: Pick<LocalState, "running" | "isUntrusted" | "liveSites">;
  /** Whether the programs of `state.running` have been started since the node started. */
  readonly isStarted: boolean;
}

/** Keeps the proxy's reservations for one application up to date. */
export class AppSites {
  readonly #app: StartingApp;
  readonly #dependencies: AgentDependencies;
  /** The live release and where its programs run, as last heard from the master. */
  #liveDeployment: Deployment | null = null;
  /** Set from a failed start until one succeeds, or there is something else to start. */
  #hasStartFailed = false;
  /** The reservations that the proxy has, as JSON, so that unchanged ones are not sent again. */
  #reservedJson = "[]";
  /** The end of a promise chain that runs the proxy's updates one at a time. */
  #lastUpdate: Promise<void> = Promise.resolve();

  constructor(app: StartingApp, dependencies: AgentDependencies) {
    this.#app = app;
    this.#dependencies = dependencies;
  }

  /** Updates the reservations when the master tells this member what to run. */
  record({ run, task, liveSites }: Assignment): void {
    const isSwitch = task?.step === "switch";
    const isUndeploy = isSwitch && run === null;
    // In a rollout's `switch` step, `run` is the new release, which may still fail its health
    // checks. Reserving its paths would take them from other applications before it has even
    // started.
    if (!isSwitch || isUndeploy) this.#setLive(run);
    const isAwaitingFirstStart = this.#app.state.running === null && !isUndeploy;
    this.#saveLiveSites(isAwaitingFirstStart ? liveSites : undefined);
    this.updateProxy();
  }

  /** Records a failed start. Requests do not wait for its retries. */
  recordFailure(): void {
    this.#hasStartFailed = true;
    this.updateProxy();
  }

  /**
   * Sends the current reservations to the proxy in the background. Errors are ignored here, because
   * the same cause also fails the application's start, which reports it.
   */
  updateProxy(): void {
    if (this.#isRunning) this.#hasStartFailed = false;
    this.#lastUpdate = this.#lastUpdate.then(() => this.#sendIfChanged()).catch(() => {});
  }

  get #isRunning(): boolean {
    return this.#app.state.running !== null && this.#app.isStarted;
  }

  #setLive(deployment: Deployment | null): void {
    const before = this.#liveDeployment ?? this.#app.state.running;
    const isNew = deployment !== null && identityOf(deployment) !== identityOf(before);
    if (isNew) this.#hasStartFailed = false;
    this.#liveDeployment = deployment;
  }

  /** Saves the sites, so that a restarted member reserves them before it hears from the master. */
  #saveLiveSites(liveSites: LocalState["liveSites"]): void {
    const { state } = this.#app;
    if (JSON.stringify(liveSites) === JSON.stringify(state.liveSites)) return;
    state.liveSites = liveSites;
    this.#dependencies.save().catch(() => {});
  }

  async #sendIfChanged(): Promise<void> {
    const sites = this.#sitesToReserve();
    const json = JSON.stringify(sites);
    if (json === this.#reservedJson) return;
    await this.#dependencies.workers.reserveSites(this.#app.name, sites);
    this.#reservedJson = json;
  }

  /**
   * Requests for a site that is marked `starting` wait in the proxy. Without that mark, the proxy
   * only keeps them from going to an application with a shorter path prefix, or from getting the
   * wrong certificate.
   */
  #sitesToReserve(): ReservedSite[] {
    const { name: app, state } = this.#app;
    const { running, liveSites = [] } = state;
    // A started application has real routes, which replace the reservations.
    if (this.#isRunning) return [];
    const toStart = running ?? this.#liveDeployment;
    if (toStart === null) return liveSites.map((http) => ({ http }));
    return programsOf(toStart.release.application).flatMap((program) => {
      const { name, http } = program.plan;
      if (http === undefined) return [];
      const shouldHoldRequests = this.#willServe(program, toStart) && !this.#hasStartFailed;
      return shouldHoldRequests ? { http, starting: `${app}/${name}` } : { http };
    });
  }

  /** Whether this member will run a web program, or forward its requests to a member that does. */
  #willServe(program: AppProgram, { placement }: Deployment): boolean {
    const { node: { id }, tags } = this.#dependencies;
    const willForward = program.plan.http?.forward && !this.#app.state.isUntrusted;
    return willForward || isPlaced(program, { id, tags }, placement);
  }
}
