import {
  type Clock,
  firstWords,
  type Json,
  messageOf,
  type Processes,
  sleep,
} from "../../../base/core/mod.ts";
import type { ProcessSetting, ProgramPlan } from "../../workers/mod.ts";
import {
  type Delivery,
  MAX_WAIT_MS,
  type QueueEngine,
} from "../../../messaging/queues/protocol/mod.ts";
import type { Application } from "../config/mod.ts";
import type { CommandWanted } from "../live_command.ts";
import { FAILURE_CHARACTERS } from "../limits.ts";
import { type Ending, runGuarded } from "./guarded_run.ts";
import { Lease } from "./lease.ts";
import { CRON_DRAIN_MS, CRON_LEASE_MS, CRON_RETRY_MS, CRON_TICK_MS } from "./limits.ts";
import { lost, readRecord, type RunRecord, STOPPED_WITH_NODE } from "./run_record.ts";
import { type CronProgram, cronProgramsOf } from "./schedules.ts";

/** Where and how a run starts. Its release is kept until it is disposed of. */
export interface CronCommand extends ProcessSetting, Disposable {
  /** The release's number. */
  readonly release: number;
  /** The program's plan. */
  readonly plan: ProgramPlan | undefined;
}

/** A masked line of a run's output, or with a `level`, a note about it. */
export interface CronLine {
  /** The application. */
  readonly app: string;
  /** The release's number. */
  readonly release: number;
  /** The program. */
  readonly source: string;
  /** The id of the run's job. */
  readonly run?: string;
  /** The line. */
  readonly text: string;
  /** Set for a note of the node's own. */
  readonly level?: "info" | "warning" | "error";
}

/** What a member needs to run programs with `cron`. */
export interface CronDependencies {
  /** Its clock. */
  readonly clock: Clock;
  /** Its name. */
  readonly member: string;
  /** Executes queue operations. */
  readonly queues: QueueEngine;
  /** Starts processes. */
  readonly processes: Processes;
  /** The applications that it runs. */
  applications(): readonly {
    readonly application: Application;
    /** Whether a program is placed on it, and its release is known to be current. */
    mayRun(program: string): boolean;
  }[];
  /** Prepares a run. It throws if this member must not take one. */
  command(app: string, wanted: CommandWanted, signal: AbortSignal): Promise<CronCommand>;
  /** Adds a line to an application's log. */
  log(line: CronLine): void;
}

/** The consumption of one program's queue. */
interface Consuming {
  program: CronProgram;
  /** Aborted when it is to take no further run. */
  readonly retired: AbortController;
  /** Aborted, with a reason, when its run is to stop. */
  readonly stopped: AbortController;
  readonly done: Promise<void>;
  lease?: Lease;
  /** Whether it has a process. */
  isRunning?: boolean;
}

/** Takes and runs the occurrences of the programs with `cron` that are placed on this member. */
export class CronRunner {
  readonly #dependencies: CronDependencies;
  /** By the name of the queue. */
  readonly #consuming = new Map<string, Consuming>();
  readonly #programs = new WeakMap<Application, CronProgram[]>();
  readonly #over = new AbortController();

  /** Does nothing before `start`. */
  constructor(dependencies: CronDependencies) {
    this.#dependencies = dependencies;
  }

  /** Follows what is deployed from now on. */
  async start(): Promise<void> {
    while (!this.#over.signal.aborted) {
      this.#review();
      await sleep(this.#dependencies.clock, CRON_TICK_MS, this.#over.signal);
    }
  }

  /** Stops the runs gracefully, and gives them a moment to record that before the node leaves. */
  async drain(): Promise<void> {
    const ended = new AbortController();
    void this.#stopAll().then(() => ended.abort());
    await sleep(this.#dependencies.clock, CRON_DRAIN_MS, ended.signal);
  }

  /** Stops the runs gracefully, and resolves once they have ended. */
  async stop(): Promise<void> {
    this.#over.abort();
    for (const { lease, isRunning } of this.#consuming.values()) if (!isRunning) lease?.end();
    await this.#stopAll();
  }

  async #stopAll(): Promise<void> {
    const all = [...this.#consuming.values()];
    for (const { retired, stopped } of all) {
      retired.abort();
      stopped.abort(STOPPED_WITH_NODE);
    }
    await Promise.all(all.map(({ done }) => done));
  }

  #review(): void {
    const applications = this.#dependencies.applications();
    const wanted = applications.flatMap(({ application, mayRun }) =>
      this.#programsOf(application).filter(({ program }) => mayRun(program))
    );
    for (const { program: { app, name }, retired, stopped } of this.#consuming.values()) {
      if (!wanted.some((each) => each.name === name)) retired.abort();
      if (applications.some(({ application }) => application.name === app)) continue;
      stopped.abort("it was stopped with its application");
    }
    for (const program of wanted) {
      const known = this.#consuming.get(program.name);
      if (known !== undefined) known.program = program;
      else this.#add(program);
    }
  }

  #programsOf(application: Application): CronProgram[] {
    const programs = this.#programs.get(application) ?? cronProgramsOf(application);
    this.#programs.set(application, programs);
    return programs;
  }

  #add(program: CronProgram): void {
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const [retired, stopped] = [new AbortController(), new AbortController()];
    const consuming = { program, retired, stopped, done };
    this.#consuming.set(program.name, consuming);
    resolve(this.#consume(consuming).finally(() => this.#consuming.delete(program.name)));
  }

  async #consume(consuming: Consuming): Promise<void> {
    const { clock, queues } = this.#dependencies;
    const { program: { app, program, name }, retired: { signal } } = consuming;
    for (let warned: string | undefined; !signal.aborted;) {
      try {
        // A member that cannot run the program must leave its runs to the others.
        (await this.#dependencies.command(app, { program }, signal))[Symbol.dispose]();
        const lease = consuming.lease = await Lease.open(clock, queues, name, signal);
        warned = undefined;
        await this.#takeAll(consuming, lease).finally(() => lease.close());
      } catch (error) {
        if (signal.aborted) return;
        const text = `Cannot take runs: ${messageOf(error)}`;
        if (text !== warned && consuming.lease?.signal.reason !== error) {
          this.#dependencies.log({ app, release: 0, source: program, text, level: "warning" });
        }
        warned = text;
        await sleep(clock, CRON_RETRY_MS, signal);
      }
    }
  }

  async #takeAll(consuming: Consuming, lease: Lease): Promise<void> {
    const { queue, consumer } = lease;
    const signal = AbortSignal.any([consuming.retired.signal, lease.signal]);
    for (let cursor = 0; !signal.aborted;) {
      const request = { op: "take", queue, consumer, cursor, max: 1, waitMs: MAX_WAIT_MS } as const;
      const taken = await lease.execute(request, signal);
      cursor = taken.cursor;
      const [job] = taken.jobs;
      if (job === undefined) continue;
      const { token, schedule, checkpoint } = job;
      if (schedule?.name !== queue) {
        // PostgreSQL's `enqueue` function reaches any queue.
        await lease.execute({ op: "settle", queue, settle: [{ token, action: "done" }] });
        continue;
      }
      const result = checkpoint === undefined
        ? await this.#run(consuming, lease, job)
        : await this.#waitOut(lease, job, signal);
      if (result === undefined) return;
      // A node that stops does not wait for a quorum.
      const limit = this.#over.signal.aborted
        ? this.#dependencies.clock.setTimer(CRON_DRAIN_MS, () => lease.end())
        : undefined;
      await lease.execute({ op: "settle", queue, settle: [{ token, action: "done", result }] })
        .finally(() => limit?.cancel());
    }
  }

  /**
   * Holds a job that has been started before, which keeps the next run waiting. Its first lease has
   * normally expired already, but not if the queues were restored or moved, or a clock jumped.
   */
  async #waitOut(lease: Lease, job: Delivery, signal: AbortSignal): Promise<Json | undefined> {
    const record = readRecord(job.checkpoint);
    const checkpoint = record === undefined ? {} : lost(record);
    await lease.execute({ op: "save", queue: lease.queue, token: job.token, checkpoint });
    await sleep(this.#dependencies.clock, CRON_LEASE_MS, signal);
    return signal.aborted ? undefined : checkpoint;
  }

  /** Resolves to `undefined` if it leaves the run to another member. */
  async #run(consuming: Consuming, lease: Lease, job: Delivery): Promise<RunRecord | undefined> {
    const { clock, processes, member } = this.#dependencies;
    const { program: { app, program }, retired, stopped } = consuming;
    const { token, id: run } = job;
    this.#review();
    if (retired.signal.aborted) return undefined;
    const { timeoutMs } = consuming.program;
    const wanted = { program, isProgram: true };
    using command = await this.#dependencies.command(app, wanted, retired.signal);
    const { release, plan } = command;
    const startedAt = Math.floor(clock.wallTime());
    const checkpoint = { state: "running", member, release, startedAt } as const;
    await lease.execute({ op: "save", queue: lease.queue, token, checkpoint });
    if (lease.leftMs === 0) return undefined;
    const line = { app, release, source: program, run };
    this.#dependencies.log({ ...line, text: `Run ${run} started`, level: "info" });
    const cancelled = new AbortController();
    const unsubscribe = lease.onRenewed.subscribe(() => {
      if (lease.cancelled.includes(token)) cancelled.abort("it was cancelled");
    });
    const { command: words, stopSignal, supervision: { stopTimeoutMs } } = plan as NonNullable<
      typeof plan
    >;
    consuming.isRunning = true;
    const ending = await runGuarded(clock, processes, {
      setting: command,
      invocation: { command: words, stopSignal, stopTimeoutMs },
      timeoutMs,
      lease,
      stop: AbortSignal.any([stopped.signal, cancelled.signal]),
      print: (text) => this.#dependencies.log({ ...line, text }),
    }).catch((error): Ending => {
      return { state: "failed", reason: firstWords(messageOf(error), FAILURE_CHARACTERS) };
    });
    consuming.isRunning = false;
    unsubscribe();
    const { reason } = ending;
    const text = `Run ${run} ${reason === undefined ? "succeeded" : `failed: ${reason}`}`;
    this.#dependencies.log({ ...line, text, level: reason === undefined ? "info" : "error" });
    return { ...checkpoint, ...ending };
  }
}
