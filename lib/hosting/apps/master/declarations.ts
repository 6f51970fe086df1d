import { type Clock, ClusterError, isCronName, messageOf, retry } from "../../../base/core/mod.ts";
import {
  DEFAULT_HISTORY_MS,
  keepsIdsByDefault,
  type QueueEngine,
  type QueueOptions,
  type QueueRequest,
} from "../../../messaging/queues/protocol/mod.ts";
import { withCron } from "../cron/mod.ts";
import { type Application, DECLARED_QUEUE_DEFAULTS } from "../config/mod.ts";
import { DEPLOY_CALL_MS, DEPLOY_RETRY_MS, TRANSIENT_MS } from "../limits.ts";

/** A change of an application's queues and schedules. */
export interface Declaration {
  /** Defines them. Unlike the deployer's token, it never expires. */
  readonly principal: string | undefined;
  /** What was declared before. */
  readonly before: Application | undefined;
  /** What to declare. */
  readonly after: Application | undefined;
  /** Schedules that stay although `after` lacks them. */
  readonly spared: readonly string[];
  /** The other applications, whose options of a shared queue stay. */
  readonly others?: readonly Application[];
}

/**
 * Declares queues and schedules. It may be repeated. A queue is never deleted, since it may hold
 * jobs. A schedule is, since it would enqueue jobs for ever that no program expects.
 *
 * @throws {Error} naming the queue or schedule.
 */
export async function declare(
  clock: Clock,
  queues: QueueEngine,
  { principal, before, after, spared, others = [] }: Declaration,
  signal: AbortSignal,
): Promise<void> {
  /** Resolves to the reply, or to `undefined` if it failed with the code `expected`. */
  const execute = async <Request extends QueueRequest>(
    what: string,
    request: Request,
    expected?: string,
  ) => {
    const attempt = () => {
      signal.throwIfAborted();
      return queues.execute(request, { timeoutMs: DEPLOY_CALL_MS, signal, principal });
    };
    try {
      return await retry(clock, attempt, {
        pauseMs: DEPLOY_RETRY_MS,
        giveUpAt: clock.now() + TRANSIENT_MS,
        shouldRetry: (error) => error instanceof ClusterError && error.retryable,
      });
    } catch (cause) {
      if (cause instanceof ClusterError && cause.code === expected) return undefined;
      throw new Error(`Declaring the ${what} failed: ${messageOf(cause)}`, { cause });
    }
  };
  for (const [queue, given] of Object.entries(after?.queues ?? {})) {
    // An option that the file no longer sets returns to its default.
    const earlier = Object.keys(before?.queues[queue] ?? {}) as (keyof QueueOptions)[];
    const shared = others.map(({ queues }) => queues[queue]);
    const keepIds = keepsIdsByDefault(given);
    const fallback = Object.assign({ keepIds }, DECLARED_QUEUE_DEFAULTS, ...shared);
    const defaults = earlier.map((option) => [option, fallback[option] ?? null]);
    const options = { ...Object.fromEntries(defaults), ...given };
    const what = `queue ${queue}`;
    // This default depends on other options. A queue from before `keepIds` stays without it.
    const former = before?.queues[queue];
    if (former !== undefined && keepIds !== keepsIdsByDefault(former)) {
      const shown = await execute(what, { op: "show", queue }, "QUEUE_NOT_FOUND");
      if (shown?.options.keepIds !== undefined) options.keepIds ??= fallback.keepIds;
    }
    const withHistory = { historyMs: DEFAULT_HISTORY_MS, ...options };
    if (await execute(what, { op: "create", queue, options: withHistory }, "QUEUE_EXISTS")) {
      continue;
    }
    // Like any option that the file does not set, an operator's period stays.
    const isSet = (await execute(what, { op: "show", queue }))?.options.historyMs !== undefined;
    await execute(what, { op: "alter", queue, options: isSet ? options : withHistory });
  }
  for (const [name, options] of Object.entries(after?.schedules ?? {})) {
    await execute(`schedule ${name}`, { op: "schedule-set", name, options });
  }
  for (const name of Object.keys(before?.schedules ?? {})) {
    if (Object.hasOwn(after?.schedules ?? {}, name) || spared.includes(name)) continue;
    await execute(`schedule ${name}`, { op: "schedule-remove", name }, "SCHEDULE_NOT_FOUND");
    if (!isCronName(name)) continue;
    // A run that is still waiting would start whenever the program is next deployed.
    const purge = { op: "purge", queue: name, state: "queued" } as const;
    await execute(`schedule ${name}`, purge, "QUEUE_NOT_FOUND");
  }
}

/**
 * Checks, without changing anything, that an application's queues and schedules can be declared.
 *
 * @returns the schedules that exist although `live` does not declare them.
 */
export async function checkDeclarations(
  queues: QueueEngine,
  application: Application,
  live: Application | undefined,
): Promise<string[]> {
  const [first] = Object.keys(withCron(application).queues);
  // It fails if the cluster has no queue engine, or cannot reach it.
  if (first !== undefined) await hasQueue(queues, first);
  const adopted: string[] = [];
  for (const [name, { queue }] of Object.entries(application.schedules)) {
    const isDeclared = Object.hasOwn(application.queues, queue);
    if (!isDeclared && !await hasQueue(queues, queue)) {
      const reason = `The schedule ${name} needs the queue ${queue}: declare it under "queues"`;
      throw new ClusterError("QUEUE_NOT_FOUND", reason);
    }
    if (Object.hasOwn(live?.schedules ?? {}, name)) continue;
    if (await hasSchedule(queues, name)) adopted.push(name);
  }
  return adopted;
}

/** Names the existing queues whose jobs would go to another service, unless `live` chose it. */
export async function redirections(
  queues: QueueEngine,
  application: Application,
  live: Application | undefined,
): Promise<string[]> {
  const notes: string[] = [];
  for (const [queue, { to }] of Object.entries(application.queues)) {
    if (to === undefined || !await hasQueue(queues, queue)) continue;
    const { options } = await queues.execute({ op: "show", queue }, { timeoutMs: DEPLOY_CALL_MS });
    if ([null, to, live?.queues[queue]?.to].includes(options.to)) continue;
    notes.push(`The queue ${queue} exists, and now feeds ${to ?? "no service"}, not ${options.to}`);
  }
  return notes;
}

/** Whether all queues and schedules of an application exist. An operator may have deleted one. */
export async function allExist(queues: QueueEngine, given: Application): Promise<boolean> {
  const application = withCron(given);
  for (const queue of Object.keys(application.queues)) {
    if (!await hasQueue(queues, queue)) return false;
  }
  for (const name of Object.keys(application.schedules)) {
    if (!await hasSchedule(queues, name)) return false;
  }
  return true;
}

function hasQueue(queues: QueueEngine, queue: string): Promise<boolean> {
  return exists(queues, { op: "show", queue }, "QUEUE_NOT_FOUND");
}

function hasSchedule(queues: QueueEngine, name: string): Promise<boolean> {
  return exists(queues, { op: "schedule-show", name }, "SCHEDULE_NOT_FOUND");
}

function exists(queues: QueueEngine, request: QueueRequest, absent: string): Promise<boolean> {
  return queues.execute(request, { timeoutMs: DEPLOY_CALL_MS }).then(() => true, (error) => {
    if (error instanceof ClusterError && error.code === absent) return false;
    throw error;
  });
}
