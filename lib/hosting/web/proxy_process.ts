import { ClusterError, messageOf, type RunningProcess, type Timer } from "../../base/core/mod.ts";
import { PROJECT_DISK, repositoryOf } from "../exclusions/mod.ts";
import { PROXY_SILENCE_MS, PROXY_START_MS, REPORT_MS } from "./limits.ts";
import type { Command, Reply, Report, StandbyQuery } from "./messages.ts";
import { proxyCommand, proxyPreamble } from "./proxy_entry.ts";
import type { ProxyContext } from "./types.ts";

/** These would send requests through an outbound proxy, or relax the HTTP parser. */
const ENVIRONMENT = { NODE_USE_ENV_PROXY: "0", NODE_OPTIONS: "", NO_COLOR: "1" };

/** What a proxy process tells its owner. */
export interface ProxyEvents {
  report(report: Report): void;
  /** See `AwaitedStandby.confirm`. */
  confirm(app: string): Promise<void>;
  /** It ended, other than by `stop`. */
  lost(why: string, hadStarted: boolean): void;
}

/** One run of the proxy process: sends it commands, and kills it if it stops reporting. */
export class ProxyProcess {
  readonly #context: ProxyContext;
  readonly #events: ProxyEvents;
  readonly #process: RunningProcess;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  readonly #ended = Promise.withResolvers<void>();
  #nextId = 0;
  #watchdog: Timer | undefined;
  /** Counted in timer ticks, so that a stall of the node is not blamed on the proxy. */
  #silentMs = 0;
  #hasStarted = false;
  #isStopped = false;
  #killedFor: string | undefined;

  /** Starts the process. Throws a `ClusterError` if that is not possible or not permitted. */
  constructor(context: ProxyContext, events: ProxyEvents, project?: string) {
    this.#context = context;
    this.#events = events;
    // The ignore files of a project's repository decide what is served.
    const source = project && (repositoryOf(PROJECT_DISK, project) ?? project);
    const start = {
      command: proxyCommand([context.apps ?? [], source ?? []].flat(), context.checksUsers),
      env: ENVIRONMENT,
      stopTimeoutMs: REPORT_MS,
      priority: "node" as const,
    };
    this.#process = context.processes.spawn(start, {
      line: (text) => this.#receive(text),
      errorLine: (text) => context.warn(`HTTP proxy: ${text}`),
      tooLong: () => this.#kill("sent an oversized report"),
      writable() {},
      ended: ({ code, signal }) =>
        this.#end(signal === null ? `exited with code ${code}` : `was killed by ${signal}`),
    });
    for (const line of proxyPreamble()) this.#process.write(line);
    this.#watch();
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** Sends a command. If the process ends first, the reply has an error. */
  ask(command: Command): Promise<Reply> {
    const id = this.#nextId++;
    this.#process.write(JSON.stringify([id, command]));
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  /** Kills the process, and resolves when it is gone. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#kill("was stopped");
    return this.#ended.promise;
  }

  #receive(text: string): void {
    let report: Report | StandbyQuery;
    try {
      report = JSON.parse(text);
    } catch (error) {
      return this.#kill(`sent an invalid report (${messageOf(error)})`);
    }
    if (!("replies" in report)) return void this.#answer(report);
    this.#hasStarted = true;
    this.#silentMs = 0;
    this.#events.report(report);
    for (const [id, reply] of report.replies) {
      this.#pending.get(id)?.(reply);
      this.#pending.delete(id);
    }
  }

  async #answer([id, app]: StandbyQuery): Promise<void> {
    const isConfirmed = await this.#events.confirm(app).then(() => true, () => false);
    this.#process.write(JSON.stringify([id, isConfirmed]));
  }

  #watch(): void {
    this.#watchdog = this.#context.clock.setTimer(REPORT_MS, () => {
      this.#silentMs += REPORT_MS;
      const limitMs = this.#hasStarted ? PROXY_SILENCE_MS : PROXY_START_MS;
      if (this.#silentMs < limitMs) this.#watch();
      else this.#kill(`did not respond for ${limitMs / 1_000} s`);
    });
  }

  #kill(why: string): void {
    this.#killedFor ??= why;
    this.#process.end();
    this.#process.kill("KILL");
  }

  #end(how: string): void {
    this.#watchdog?.cancel();
    const why = `The HTTP proxy ${this.#killedFor ?? how}`;
    const error = new ClusterError("UNAVAILABLE", why).toJSON();
    for (const resolve of this.#pending.values()) resolve({ error });
    this.#ended.resolve();
    if (!this.#isStopped) this.#events.lost(why, this.#hasStarted);
  }
}
