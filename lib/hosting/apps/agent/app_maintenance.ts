import { diskMessageOf } from "../../../base/core/mod.ts";
import { maintenancePages } from "../files/mod.ts";
import type { ReleaseContents } from "../records.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Keeps this member's proxy in line with an application's maintenance. */
export class AppMaintenance {
  /** Whether the proxy answers with the page. */
  isShown = false;
  readonly #app: string;
  readonly #state: { isInMaintenance?: true };
  readonly #dependencies: AgentDependencies;
  /** The releases whose pages are needed: two during a switch, of which the last one wins. */
  #releases: readonly ReleaseContents[] = [];
  #turn: Promise<void> = Promise.resolve();

  /** `state` is saved, for a boot without a master. */
  constructor(app: string, state: { isInMaintenance?: true }, dependencies: AgentDependencies) {
    this.#app = app;
    this.#state = state;
    this.#dependencies = dependencies;
  }

  /** Takes the master's word. If that is news, the result resolves once it is in effect. */
  record(isOn: true | undefined): Promise<void> | undefined {
    if (isOn === this.#state.isInMaintenance && Boolean(isOn) === this.isShown) return undefined;
    if (isOn) this.#state.isInMaintenance = true;
    else delete this.#state.isInMaintenance;
    return this.#dependencies.save().catch((error) =>
      this.#warn("Cannot store the maintenance", error)
    )
      .then(() => this.follow(this.#releases));
  }

  /** Gives the proxy the pages of these releases, if they are needed. Never rejects. */
  follow(releases: readonly ReleaseContents[]): Promise<void> {
    this.#releases = releases;
    return this.#turn = this.#turn.then(async () => {
      const isOn = this.#state.isInMaintenance === true;
      if (!isOn && !this.isShown) return;
      await this.#dependencies.workers.setMaintenance(
        this.#app,
        isOn ? await this.#pages() : undefined,
      );
      this.isShown = isOn;
    }).catch((error) => this.#warn("Cannot switch the maintenance", error));
  }

  async #pages(): Promise<Record<string, string>> {
    const pages: Record<string, string> = {};
    for (const { number: release, files, application } of this.#releases) {
      const paths = maintenancePages(application);
      if (paths.length === 0) continue;
      await this.#dependencies.store.readPages({ app: this.#app, release, files }, paths).then(
        (read) => Object.assign(pages, read),
        (error) => this.#warn("Showing the built-in maintenance page", error),
      );
    }
    return pages;
  }

  #warn(what: string, error: unknown): void {
    const message = `${this.#app}: ${what}: ${diskMessageOf(error)}`;
    this.#dependencies.node.events.emit({ event: "warning", code: "STORE_FAILED", message });
  }
}
