/** Lets one command change a project at a time, or it could end up with parts of two deploys. */
import { ClusterError, sleep } from "../../../base/core/mod.ts";
import {
  type AppRequest,
  projectLockName,
  type ProjectView,
} from "../../../hosting/apps/protocol/mod.ts";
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
): Promise<AsyncDisposable> {
  // A deploy token sees the file only of the applications that it may deploy.
  const app = apps.find(({ live }) => live?.application)?.name;
  const request = { op: "lock-project", project, ...app && { app } } as const;
  let reply;
  try {
    reply = await session.ask(request);
  } catch (cause) {
    if (app !== undefined || ClusterError.from(cause).code !== "FORBIDDEN") throw cause;
    const reason = `This token may deploy no live application of ${project}. An admin must make ` +
      "the first deploy";
    throw new ClusterError("FORBIDDEN", reason, { cause });
  }
  if (reply.held === null) {
    const hint = `muster locks ${projectLockName(project)} shows it`;
    session.say(`Waiting for another deploy or command of ${project}; ${hint}`);
  }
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

function lostError(project: string): ClusterError {
  return new ClusterError("LEASE_NOT_FOUND", `This command has lost the lock of ${project}`);
}
