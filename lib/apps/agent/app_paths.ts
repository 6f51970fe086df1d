import { sitePrefix } from "../../core/mod.ts";
import { programsOf } from "../files/mod.ts";
import type { Assignment, Deployment } from "../rollout/mod.ts";
import type { AgentGround } from "./ground.ts";

/** What `AppPaths` reads of a `LocalApp`. */
export interface StartingApp {
  readonly name: string;
  readonly state: { readonly running: Deployment | null };
  readonly isStarted: boolean;
}

/**
 * Reserves an application's path prefixes until this member has started it. Its install may take
 * minutes, in which another application on the same host name would get those requests.
 */
export class AppPaths {
  readonly #app: StartingApp;
  readonly #workers: AgentGround["workers"];
  #live: Deployment | null = null;
  #isReserved = false;
  #turn: Promise<void> = Promise.resolve();

  constructor(app: StartingApp, workers: AgentGround["workers"]) {
    this.#app = app;
    this.#workers = workers;
  }

  /** Notes the live release. One on trial takes no paths before it is ready. */
  record({ run, task }: Assignment): void {
    if (task?.step !== "switch" || run === null) this.#live = run;
    this.follow();
  }

  /** Updates the proxy. Whatever fails here also fails the start, which reports it. */
  follow(): void {
    this.#turn = this.#turn.then(() => this.#update()).catch(() => {});
  }

  async #update(): Promise<void> {
    const { name, state: { running }, isStarted } = this.#app;
    const awaited = running && isStarted ? null : running ?? this.#live;
    const programs = awaited ? programsOf(awaited.release.application) : [];
    const sites = programs.flatMap(({ plan: { http } }) => http && sitePrefix(http) ? http : []);
    if (sites.length === 0 && !this.#isReserved) return;
    this.#isReserved = sites.length > 0;
    await this.#workers.reservePaths(name, sites);
  }
}
