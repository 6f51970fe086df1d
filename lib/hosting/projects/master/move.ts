/**
 * Moves a Compose service's PostgreSQL data to the replicated server that replaces it.
 * Its *clients* are the applications that use it. The *redirect* points its name at the server.
 *
 *     refuse exec and tunnels ─► pause the clients ─► copy and compare ─► redirect
 *
 * The redirect is one commit. Before it, the clients return to the service, which the move has only
 * read. After it, they stay paused until their own steps start them, with their new release if they
 * have one. The commit is refused unless the pause has lasted on every member, so no write can come
 * between the copy and the redirect.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { clientsFirst, type Redirection } from "../../apps/protocol/mod.ts";
import { awaitReady } from "../../procedures/mod.ts";
import type { Action } from "../protocol/mod.ts";
import { MoveScript } from "./move_script.ts";
import { endPauses, pauseApps } from "./pauses.ts";
import type { StepSession } from "./step_session.ts";

type Move = Action<"move" | "try-move">;

/** Tries a move without the rows, so that most failures come before the pause. */
export async function tryMove(session: StepSession, move: Move): Promise<void> {
  session.say("Trying the move without rows, while the clients still run");
  await new MoveScript(session, move).run("try");
}

/** Redirects a program that does not run, and has no data to move. */
export async function redirect(session: StepSession, action: Action<"redirect">): Promise<void> {
  await commit(session, redirectionOf(session, action));
}

/** Moves a running program's data to a server that is ready. */
export async function moveData(session: StepSession, move: Move): Promise<void> {
  const { service } = move;
  const wanted = redirectionOf(session, move);
  const { driver } = await session.dependencies.apps.onMaster();
  try {
    const plan = await session.ask({ op: "plan-redirect", ...wanted });
    if (plan.isDone) return;
    const { apps } = await session.ask({ op: "list" });
    const clients = clientsFirst(apps.filter(({ name }) => plan.clients.includes(name)))
      .map(({ name }) => name);
    // Block only exec and tunnels at first, so the site stays up while somebody's session ends.
    session.say(`Closing ${service} to muster exec and muster tunnel`);
    await pauseApps(session, [service], /* keepsPrograms */ true);
    // The move of another database may have stopped it, as one of its clients.
    await awaitReady(session, service);
    if (clients.length > 0) session.say(`Pausing ${clients.join(", ")}`);
    await pauseApps(session, clients);
    // The stamp identifies these pauses, so that the commit can check that they have lasted.
    const { stamp } = await session.ask({ op: "plan-redirect", ...wanted });
    if (stamp === undefined) {
      throw new ClusterError("ROLLOUT_CONFLICT", `The clients of ${wanted.program} have changed`);
    }
    const { databases, tables, rows } = await new MoveScript(session, move).run("move");
    session.say(`The copy is equal (databases: ${databases}, tables: ${tables}, rows: ${rows})`);
    await commit(session, wanted, stamp);
    session.say(`${wanted.server} now serves the clients; the old volume stays`);
  } catch (error) {
    // Resume the clients now, rather than keep the site down until the retry.
    await endPauses(driver, wanted.project);
    throw error;
  }
}

function redirectionOf(
  { operation: { project }, step: { app: server } }: StepSession,
  { service, program }: Pick<Move, "service" | "program">,
): Redirection {
  return { project, program: `${service}/${program}`, server };
}

async function commit(session: StepSession, wanted: Redirection, stamp?: string): Promise<void> {
  const { redirects } = await session.dependencies.apps.onMaster();
  await redirects.commit(wanted, stamp, session.operation.by, session.signal);
}
