import {
  type Clock,
  ClusterError,
  firstWords,
  Masker,
  onAbort,
  type Processes,
  type ProgramStart,
  sleep,
} from "../../../base/core/mod.ts";
import { startIn } from "../../workers/mod.ts";
import { type Application, hasDatabaseLayout } from "../config/mod.ts";
import type { LiveCommand } from "../live_command.ts";
import type { HostSoftware, ServerUsage, UsageRequest } from "../protocol/mod.ts";
import {
  MEASURE_ERROR_CHARACTERS,
  MEASURE_GRACE_MS,
  MEASURE_MS,
  MEASURE_OUTPUT_BYTES,
  MEASURE_PAUSE_MS,
} from "./limits.ts";
import { readUsage, withoutQueryText } from "./report.ts";
import { LIST_SOFTWARE, readSoftware } from "./software.ts";

const COMMAND = ["/usr/bin/python3", "-B", "admin.py", "usage"];

/** What measuring needs of its member. */
export interface UsageSource {
  /** Times the pauses and the script. */
  readonly clock: Clock;
  /** Starts the script. */
  readonly processes: Pick<Processes, "startCommand">;
  /** The configuration of an application that runs here. */
  application(app: string): Application | undefined;
  /** Prepares a one-off process in the application's live release. */
  command(app: string, signal: AbortSignal): Promise<LiveCommand>;
}

/** How the script has ended, and what it has printed. */
interface Outcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Measures this member's PostgreSQL servers with their `admin.py`. Callers share one run. */
export class UsageMeter {
  readonly #source: UsageSource;
  readonly #over = new AbortController();
  /** The measurement that is waiting or running, by application. */
  readonly #pending = new Map<string, Promise<ServerUsage>>();
  /** When the last measurement of any server ended. */
  #endedAt = -Infinity;

  /** Runs nothing until it is asked. */
  constructor(source: UsageSource) {
    this.#source = source;
  }

  /** Serves a caller that is authorized. */
  async serve({ app, text }: UsageRequest): Promise<ServerUsage> {
    const application = this.#source.application(app);
    // A read-only token may call this, and must not run the `admin.py` of an arbitrary application.
    if (application === undefined || !hasDatabaseLayout(application)) {
      throw new ClusterError("APP_NOT_FOUND", `That member runs no database server named ${app}`);
    }
    const pending = this.#pending.get(app) ?? this.#measure(app).finally(() => {
      this.#pending.delete(app);
      this.#endedAt = this.#source.clock.now();
    });
    this.#pending.set(app, pending);
    return text ? await pending : withoutQueryText(await pending);
  }

  /** What this host has installed. It needs no server, so a plan can ask. */
  async software(settings: readonly string[]): Promise<HostSoftware> {
    const command = [...LIST_SOFTWARE, ...settings];
    const start = { command, cwd: "/", stopTimeoutMs: MEASURE_GRACE_MS };
    const { code, out } = await this.#run(start);
    if (code !== 0) throw new ClusterError("FAILED", `Its script exited with ${code}`);
    return readSoftware(out);
  }

  /** Ends the scripts that are running. */
  async stop(): Promise<void> {
    this.#over.abort(new ClusterError("SHUTTING_DOWN", "That member is stopping"));
    await Promise.allSettled(this.#pending.values());
  }

  async #measure(app: string): Promise<ServerUsage> {
    const { clock } = this.#source;
    const { signal } = this.#over;
    // Measurements are spaced out instead of cached: a cache could show a database that the caller
    // has just dropped.
    const pauseMs = this.#endedAt + MEASURE_PAUSE_MS - clock.now();
    if (pauseMs > 0) await sleep(clock, pauseMs, signal);
    signal.throwIfAborted();
    using live = await this.#source.command(app, signal);
    const start = startIn(live, { command: COMMAND, stopTimeoutMs: MEASURE_GRACE_MS });
    return usageFrom(await this.#run(start), new Masker(Object.values(live.secrets)));
  }

  async #run(start: ProgramStart): Promise<Outcome> {
    const { clock, processes } = this.#source;
    const printed = { out: "", err: "" };
    let leftBytes = MEASURE_OUTPUT_BYTES;
    const process = await processes.startCommand(start, {
      bytes(stream, bytes) {
        leftBytes -= bytes.length;
        // The script's JSON is ASCII, so no character of it spans two chunks.
        if (leftBytes >= 0) printed[stream] += new TextDecoder().decode(bytes);
        return Promise.resolve();
      },
    });
    process.end();
    const timer = clock.setTimer(MEASURE_MS, () => process.stop());
    const stopListening = onAbort(this.#over.signal, () => process.stop());
    if (this.#over.signal.aborted) process.stop();
    try {
      const { code } = await process.ended;
      return { code, ...printed };
    } finally {
      timer.cancel();
      stopListening();
    }
  }
}

function usageFrom({ code, out, err }: Outcome, masker: Masker): ServerUsage {
  if (code !== 0) {
    const reason = masker.mask(err).trim().split("\n").at(-1) || `its script exited with ${code}`;
    throw new ClusterError("FAILED", firstWords(reason, MEASURE_ERROR_CHARACTERS));
  }
  try {
    return readUsage(out);
  } catch {
    // The parser's message would quote the output, which has the text of queries.
    throw new ClusterError("FAILED", "its script printed an invalid report");
  }
}
