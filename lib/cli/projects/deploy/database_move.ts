/**
 * Lets a database server replace a service of a project, and moves the service's data.
 *
 *     refuse exec and tunnels ─► pause the clients ─► copy and compare ─► redirect ─► start them
 *
 * The redirect is one commit, and the pause ends with the project's lock. If the command dies, the
 * master therefore starts the clients again: on the server if that commit was made, and otherwise
 * on the service, which the move has only read. The master refuses the commit unless the pause has
 * lasted on every member, so no write can come between the copy and the redirect.
 */
import { ClusterError, isInDoubt, messageOf } from "../../../base/core/mod.ts";
import type { AppRequest, RedirectPlan } from "../../../hosting/apps/protocol/mod.ts";
import {
  type AppSession,
  awaitReady,
  clientsFirst,
  lockOf,
  pauseApps,
  unpauseApp,
} from "../../commands/apps/mod.ts";
import type { Deployment } from "./deployment.ts";
import { REDIRECT_OUTAGE_MS } from "./limits.ts";

/** A program of a project, and the server that is to replace it. */
export type Redirection = Pick<AppRequest<"redirect">, "project" | "program" | "server">;

/** Throws what the master has against a redirect. It changes nothing, and needs no server yet. */
export function checkRedirect(session: AppSession, wanted: Redirection): Promise<RedirectPlan> {
  return session.ask({ op: "redirect", ...wanted, isDryRun: true });
}

/** Redirects a program that does not run, and has no data to move. It is safe to repeat. */
export async function redirect(session: AppSession, wanted: Redirection): Promise<void> {
  await session.ask({ op: "redirect", ...wanted });
}

/**
 * Moves a running program's data to a server that is ready. The session needs the project's lock.
 *
 * @param copy replaces the server's data with the program's, and throws unless the two compare
 * equal. `fence` is greater for a later command, so the server can refuse one that has stalled.
 */
export async function moveDatabase(
  deployment: Pick<Deployment, "session" | "args" | "context">,
  wanted: Redirection,
  copy: (fence: number) => Promise<unknown>,
): Promise<void> {
  const { session } = deployment;
  const lock = lockOf(session);
  const plan = await checkRedirect(session, wanted);
  if (plan.isDone) return;
  const clients = await inStopOrder(session, plan.clients);
  const [old = ""] = wanted.program.split("/");
  try {
    // Said now, since a command that is killed says nothing.
    session.say(`If this is interrupted, ${old} keeps serving, and no data is lost`);
    // This comes first, so that the site stays up while somebody's session ends.
    session.say(`Closing ${old} to muster exec and muster tunnel`);
    await pauseApps(session, [old], { keepsPrograms: true });
    if (clients.length > 0) session.say(`Pausing ${clients.join(", ")}`);
    await pauseApps(session, clients);
    const stamp = await confirmPause(session, wanted);
    await copy(session.lock!.token).catch((error) => {
      throw withoutDoubt(error, old);
    });
    session.say(
      `Switching to ${wanted.server}. If this is interrupted, it serves unless the plan of the ` +
        'next deploy still says "moves"',
    );
    await session.ask({ op: "redirect", ...wanted, lock, stamp }, REDIRECT_OUTAGE_MS);
    session.say(`${wanted.server} now serves the clients; the old volume stays`);
    for (const app of clients.toReversed()) {
      await unpauseApp(session, app);
      await awaitReady(deployment, app);
    }
  } catch (error) {
    // If this fails too, the pauses end with the lock.
    for (const app of [old, ...clients.toReversed()]) {
      await unpauseApp(session, app).catch(() => {});
    }
    throw error;
  }
}

/** A copy that broke off has no effect that matters, since only the redirect serves its data. */
function withoutDoubt(error: unknown, old: string): unknown {
  if (!isInDoubt(error)) return error;
  const reason = `The copy was interrupted, and ${old} keeps serving: ${messageOf(error)}`;
  return new ClusterError("UNAVAILABLE", reason, { cause: error });
}

async function inStopOrder(session: AppSession, names: readonly string[]): Promise<string[]> {
  const { apps } = await session.ask({ op: "list" });
  return clientsFirst(apps.filter(({ name }) => names.includes(name))).map(({ name }) => name);
}

/** The master's proof that no client runs. It no longer matches once one could have. */
async function confirmPause(session: AppSession, wanted: Redirection): Promise<string> {
  const { stamp } = await checkRedirect(session, wanted);
  if (stamp !== undefined) return stamp;
  throw new ClusterError("ROLLOUT_CONFLICT", `The clients of ${wanted.program} have changed`);
}
