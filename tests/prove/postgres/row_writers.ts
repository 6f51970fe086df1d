import { until } from "../support/host_nodes.ts";
import type { HostCommand, IsolatedHost } from "../support/isolated_host.ts";

const SCRIPT = new URL("write_rows.py", import.meta.url).pathname;
/** How many new rows prove progress: more than can have been in flight when a fault began. */
const PROGRESS_ROWS = 10;

/**
 * Runs `write_rows.py` on each host and collects the rows that PostgreSQL acknowledged, to detect
 * lost writes and measure outages. The clients have no timeout, so they recover only if their
 * host's proxy closes its connections to a dead primary.
 */
export class RowWriters implements AsyncDisposable {
  readonly #running = new Map<IsolatedHost, HostCommand>();
  #started = 0;

  start(host: IsolatedHost, url: string): void {
    const command = `DATABASE_URL='${url}' /usr/bin/python3 ${SCRIPT} ${this.#started++}`;
    this.#running.set(host, host.start(command));
  }

  /** The rows that have been acknowledged so far, oldest first. */
  get rows(): { row: string; at: number }[] {
    return [...this.#running.values()].flatMap(({ lines }) => lines)
      .map((line) => line.split(" ")).map(([row = "", at]) => ({ row, at: Number(at) }))
      .sort((a, b) => a.at - b.at);
  }

  /** Waits until further rows have been acknowledged through each of these hosts. */
  async progress(hosts: readonly IsolatedHost[]): Promise<void> {
    await Promise.all(hosts.map((host) => {
      const { lines } = this.#running.get(host) as HostCommand;
      // Compare timestamps, not counts: lines about earlier rows may still be in the output pipe.
      const since = Date.now();
      const hasProgress = (): boolean => Number(lines.at(-PROGRESS_ROWS)?.split(" ")[1]) > since;
      return until(`rows are written through ${host.name}`, hasProgress);
    }));
  }

  /** The longest time without an acknowledged row, in seconds. */
  longestPause(since: number): number {
    const all = this.rows.map(({ at }) => at);
    const times = all.slice(Math.max(0, all.findLastIndex((at) => at <= since)));
    const gapsMs = times.map((at, index) => at - (times[index - 1] ?? at));
    return gapsMs.reduce((longest, gap) => Math.max(longest, gap), 0) / 1_000;
  }

  /** Stops the clients, and forgets their rows. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.values().map((command) => command.kill()));
    this.#running.clear();
  }
}
