/** Lets one deploy of a project run at a time, or the project could end up with parts of two. */
import { ClusterError } from "../../../base/core/mod.ts";
import { acquireLock } from "../../../cluster/state/access/mod.ts";
import { ClientEngine } from "../../../messaging/client/mod.ts";
import type { Deployment } from "./deployment.ts";
import { PROJECT_LOCK_MS } from "./limits.ts";

/**
 * Waits for the project's lock. A token that may not take it deploys without, as it could before
 * 0.8.0. So does a deploy that loses it: the master still refuses two rollouts of one service.
 */
export async function lockProject(
  { context, project, session }: Deployment,
): Promise<AsyncDisposable | undefined> {
  // The prefix avoids a lock such as `deploy/shop`, which a script may hold around this command.
  const name = `muster-project/${project.name}`;
  const engine = new ClientEngine(context.ports().clock, session.client);
  const warning = `This deploy has lost the lock ${name}. If another one runs meanwhile, deploy ` +
    "again with the file that you want";
  async function acquire(wait: boolean): Promise<AsyncDisposable> {
    const options = { ttlMs: PROJECT_LOCK_MS, wait, signal: session.signal };
    const lock = await acquireLock(engine, name, options);
    void lock.lost.then(() => session.warn([warning]));
    return lock;
  }
  try {
    return await acquire(false);
  } catch (error) {
    const { code } = ClusterError.from(error);
    if (code === "FORBIDDEN") {
      session.say(`Note: To keep two deploys from running at once, add lock:${name} to the role`);
      return undefined;
    }
    if (code !== "LOCKED") throw error;
  }
  session.say(`Waiting for another deploy of ${project.name}; muster locks ${name} shows it`);
  return await acquire(true);
}
