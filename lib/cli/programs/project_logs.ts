/** One search of the logs of all applications of a project. */
import { type Clock, ClusterError, sleep } from "../../base/core/mod.ts";
import type { LogFilter } from "../../hosting/logs/mod.ts";
import { LogSearch, type SearchOptions } from "../../hosting/logs/search/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { peekProjectApps, peekProjectServers } from "../commands/apps/mod.ts";
import { LOGS_LOOK_MS } from "../limits.ts";

/** Opens the logs that the token may read, which may be those of only some of the applications. */
export class ProjectLogs {
  /** The applications whose logs were refused, each with its error. */
  readonly refused: Map<string, ClusterError> = new Map();
  readonly #access: ClusterAccess;
  readonly #clock: Clock;
  readonly #filter: Omit<LogFilter, "app">;
  readonly #options: SearchOptions;
  readonly #readable = new Set<string>();

  /** `filter` and `options` apply to each application. */
  constructor(
    access: ClusterAccess,
    clock: Clock,
    filter: Omit<LogFilter, "app">,
    options: SearchOptions,
  ) {
    this.#access = access;
    this.#clock = clock;
    this.#filter = filter;
    this.#options = options;
  }

  /** Starts the search. It throws if the token may read none of the logs. */
  async open(apps: readonly string[]): Promise<LogSearch> {
    const [search, ...others] = await this.#openEach(apps);
    if (search === undefined) throw this.refused.values().next().value;
    for (const other of others) search.include(other);
    return search;
  }

  /** Whether logs were refused, other than those of the project's database servers. */
  async lacksService(project: string): Promise<boolean> {
    if (this.refused.size === 0) return false;
    const servers = await peekProjectServers(this.#access, project);
    return this.refused.keys().some((app) => !servers.includes(app));
  }

  /** For `--follow`: updates the search as the project's applications change, until aborted. */
  async track(search: LogSearch, project: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const apps = await peekProjectApps(this.#access, project);
      if (apps !== undefined) {
        const added = apps.filter((app) => !this.#readable.has(app) && !this.refused.has(app));
        // After a failure, the next round tries again.
        await this.#openEach(added).catch(() => {});
        search.followApps(apps.filter((app) => this.#readable.has(app)));
      }
      await sleep(this.#clock, LOGS_LOOK_MS, signal);
    }
  }

  async #openEach(apps: readonly string[]): Promise<LogSearch[]> {
    const opened = await Promise.all(apps.map(async (app) => {
      const filter = { ...this.#filter, app };
      try {
        const search = await LogSearch.open(this.#access, this.#clock, filter, this.#options);
        this.#readable.add(app);
        return [search];
      } catch (thrown) {
        const error = ClusterError.from(thrown);
        if (error.code !== "FORBIDDEN") throw thrown;
        this.refused.set(app, error);
        return [];
      }
    }));
    return opened.flat();
  }
}
