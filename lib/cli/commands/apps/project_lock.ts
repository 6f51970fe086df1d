/** Lets one command change a project at a time, or it could end up with parts of two deploys. */
import { ClusterError, sleep } from "../../../base/core/mod.ts";
import { acquireLock } from "../../../cluster/state/access/mod.ts";
import {
  type AppRequest,
  PROJECT_LOCK_MS,
  projectLockName,
  type ProjectView,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClientEngine } from "../../../messaging/client/mod.ts";
import type { AppSession } from "./app_session.ts";
import { LOCK_CHECK_MS, LOCK_RELEASE_MS, LOCK_RENEWAL_MS } from "./limits.ts";

/**
 * Waits for a project's lock, and sets `session.lock`. The master then refuses the session's
 * changes once the lock is lost, and the session is aborted.
 */
export async function lockProject(
  session: AppSession,
  project: string,
  { apps }: ProjectView,
): Promise<AsyncDisposable | undefined> {
  // A deploy token sees the file only of the applications that it may deploy.
  const app = apps.find(({ live }) => live?.application)?.name;
  const request = { op: "lock-project", project, ...app && { app } } as const;
  let reply;
  try {
    reply = await session.askNew(request);
  } catch (cause) {
    if (needsUpgrade(cause)) return await lockInOlderCluster(session, project);
    if (app !== undefined || ClusterError.from(cause).code !== "FORBIDDEN") throw cause;
    const reason = `This token may deploy no live application of ${project}. An admin must make ` +
      "the first deploy";
    throw new ClusterError("FORBIDDEN", reason, { cause });
  }
  if (reply.held === null) sayWaiting(session, project);
  while (reply.held === null) {
    await sleep(session.clock, LOCK_CHECK_MS, session.signal);
    session.signal.throwIfAborted();
    reply = await session.ask(request);
  }
  const { lease, token } = reply.held;
  session.lock = { project, lease, token };
  const ending = new AbortController();
  const renewing = renew(session, { ...request, lease }, ending.signal);
  return {
    async [Symbol.asyncDispose](): Promise<void> {
      ending.abort();
      await renewing;
      // After Ctrl-C, the session's own signal is aborted. A lock that is not released expires.
      const { signal } = new AbortController();
      await session.ask({ ...request, lease, release: true }, LOCK_RELEASE_MS, signal)
        .catch(() => {});
    },
  };
}

/** A renewal that fails is repeated. Only the master decides that the lock is lost. */
async function renew(
  session: AppSession,
  request: AppRequest<"lock-project">,
  ending: AbortSignal,
): Promise<void> {
  while (true) {
    await sleep(session.clock, LOCK_RENEWAL_MS, ending);
    if (ending.aborted) return;
    const reply = await session.ask(request, LOCK_RENEWAL_MS, ending).catch(() => undefined);
    if (reply?.held === null) return session.abort(lostError(request.project));
  }
}

function needsUpgrade(error: unknown): boolean {
  if (!(error instanceof ClusterError) || error.code !== "NOT_READY") return false;
  const { retryable, details, cause } = error;
  return cause instanceof ClusterError
    ? cause.code === "BAD_REQUEST"
    : !retryable && details?.["missing"] !== undefined;
}

/** Before 0.8.0, the command takes the lock itself if its token may, and nothing is fenced. */
async function lockInOlderCluster(
  session: AppSession,
  project: string,
): Promise<AsyncDisposable | undefined> {
  const name = projectLockName(project);
  const engine = new ClientEngine(session.clock, session.client);
  async function acquire(wait: boolean): Promise<AsyncDisposable> {
    const options = { ttlMs: PROJECT_LOCK_MS, wait, signal: session.signal };
    const lock = await acquireLock(engine, name, options);
    void lock.lost.then(() => session.abort(lostError(project)));
    return lock;
  }
  try {
    return await acquire(false);
  } catch (error) {
    const { code } = ClusterError.from(error);
    if (code === "FORBIDDEN") {
      session.warn([`Until all members are upgraded, this token needs lock:${name} to lock`]);
      return undefined;
    }
    if (code !== "LOCKED") throw error;
  }
  sayWaiting(session, project);
  return await acquire(true);
}

function sayWaiting(session: AppSession, project: string): void {
  const name = projectLockName(project);
  session.say(`Waiting for another deploy or command of ${project}; muster locks ${name} shows it`);
}

function lostError(project: string): ClusterError {
  return new ClusterError("LEASE_NOT_FOUND", `This command has lost the lock of ${project}`);
}
