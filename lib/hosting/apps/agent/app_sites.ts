import type { HttpOptions, ReservedSite } from "../../workers/mod.ts";
import { programsOf } from "../config/mod.ts";
import { isPlaced } from "../placement/mod.ts";
import type { Assignment, Deployment } from "../rollout/mod.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** What `AppSites` uses of a `LocalApp`. */
export interface StartingApp {
  readonly name: string;
  readonly state: {
    readonly running: Deployment | null;
    readonly isUntrusted?: boolean | undefined;
    liveSites?: readonly HttpOptions[] | undefined;
  };
  readonly isStarted: boolean;
}

/**
 * Reserves an application's host names and path prefixes until this member has started it. Its
 * install may take minutes, in which another application on the same port would answer for them.
 */
export class AppSites {
  readonly #app: StartingApp;
  readonly #dependencies: AgentDependencies;
  #live: Deployment | null = null;
  #hasFailed = false;
  #reserved = "[]";
  #turn: Promise<void> = Promise.resolve();

  constructor(app: StartingApp, dependencies: AgentDependencies) {
    this.#app = app;
    this.#dependencies = dependencies;
  }

  /** Notes the live release. One on trial takes no paths from others before it starts. */
  record({ run, task, liveSites }: Assignment): void {
    const { state } = this.#app;
    const isSwitch = task?.step === "switch";
    if (!isSwitch || run === null) this.#live = run;
    const isUndeploy = isSwitch && run === null;
    const kept = state.running === null && !isUndeploy ? liveSites : undefined;
    if (JSON.stringify(kept) !== JSON.stringify(state.liveSites)) {
      state.liveSites = kept;
      this.#dependencies.save().catch(() => {});
    }
    this.follow();
  }

  /** After a failed start, clients are refused at once instead of waiting for the next attempt. */
  recordFailure(): void {
    this.#hasFailed = true;
    this.follow();
  }

  /** Updates the proxy. Whatever fails here also fails the start, which reports it. */
  follow(): void {
    this.#turn = this.#turn.then(() => this.#update()).catch(() => {});
  }

  async #update(): Promise<void> {
    const sites = this.#sites();
    const reserved = JSON.stringify(sites);
    if (reserved === this.#reserved) return;
    await this.#dependencies.workers.reserveSites(this.#app.name, sites);
    this.#reserved = reserved;
  }

  #sites(): ReservedSite[] {
    const { name: app, state: { running, isUntrusted, liveSites = [] }, isStarted } = this.#app;
    if (running !== null && isStarted) return [];
    const awaited = running ?? this.#live;
    if (awaited === null) return liveSites.map((http) => ({ http }));
    const { node: { id }, tags } = this.#dependencies;
    return programsOf(awaited.release.application).flatMap((program) => {
      const { name, http } = program.plan;
      if (http === undefined) return [];
      const isServedHere = (http.forward && !isUntrusted) ||
        isPlaced(program, { id, tags }, awaited.placement);
      return isServedHere && !this.#hasFailed ? { http, starting: `${app}/${name}` } : { http };
    });
  }
}
