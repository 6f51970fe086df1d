import type { Millis, UsageOfGroups } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { ProgramNews, SupervisedProgram, WorkerNumber } from "../supervision/mod.ts";
import type { WorkerAbout } from "./codec.ts";
import type { NodeEvent, ProgramView } from "../../../base/wire/mod.ts";

/**
 * One program, as `ps` shows it.
 *
 * @param said the workers' reported versions and descriptions.
 * @param isWaiting whether it waits for its group's lock.
 * @param usage resource use by process id, where known.
 */
export function viewOf(
  { name, app, services, group }: ProgramPlan,
  { state, waiting, workers }: SupervisedProgram,
  said: ReadonlyMap<WorkerNumber, { readonly about: WorkerAbout | undefined }>,
  isWaiting = false,
  usage: UsageOfGroups = new Map(),
): ProgramView {
  const descriptions = [...said.values()].flatMap(({ about }) => about?.description ?? []);
  return {
    program: name,
    ...app && { app: app.name, release: app.release },
    services,
    state: isWaiting ? "waiting" : state,
    description: descriptions.at(-1) ?? null,
    group: group ?? null,
    waiting,
    workers: workers.map(({ id, ...worker }) => {
      const taken = worker.pid === null ? undefined : usage.get(worker.pid);
      return {
        ...worker,
        pid: taken?.pid ?? worker.pid,
        sinceMs: Math.round(worker.sinceMs),
        version: id === null ? null : said.get(id)?.about?.version ?? null,
        memoryBytes: taken?.residentBytes ?? null,
        cpuMs: taken?.cpuMs ?? null,
      };
    }),
  };
}

const MIB = 2 ** 20;

/** What happened to a program, as a fragment of a sentence that begins with its name. */
export function messageOfNews(news: ProgramNews): string {
  switch (news.news) {
    case "ready":
      return "is ready";
    case "failing":
      return news.restartInMs === Infinity
        ? `is failing: ${news.reason}; it keeps running`
        : `is failing: ${news.reason}; restarting it if that lasts ${seconds(news.restartInMs)}`;
    case "crashed":
      return news.againInMs === Infinity
        ? `ended: ${news.reason}; waiting for a file to change`
        : `ended: ${news.reason}; restarting in ${seconds(news.againInMs)}`;
    case "crash-looping":
      return `ended ${news.crashes} times in a row; retrying with increasing backoff`;
    case "hung":
      return `is hung: ${news.reason}; stopping it`;
    case "too-large":
      return `uses ${
        Math.round(news.residentBytes / MIB)
      } MiB of memory, over its limit: replacing it`;
  }
}

/** The event for an operator's request, so that the log shows that the change was intended. */
export function doneEvent(program: string, order: "stop" | "restart" | "reload"): NodeEvent {
  const change = ({ stop: "stopped", restart: "restarted", reload: "reloaded" } as const)[order];
  return { event: "program", program, change, message: `was ${change} on request` };
}

function seconds(durationMs: Millis): string {
  return `${Number((durationMs / 1_000).toFixed(1))} s`;
}
