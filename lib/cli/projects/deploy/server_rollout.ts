/** Makes the server of a `replicated` service ready. Each step is safe to repeat. */
import type { AppSession } from "../../commands/apps/mod.ts";
import { applyService, ensureServer, runMove, tryMove } from "../../commands/postgres/mod.ts";
import { moveDatabase, redirect } from "./database_move.ts";
import { type Deployment, labelOf, sendSecrets } from "./deployment.ts";
import { type PlannedServer, redirectionOf, withRecord, withVoidRecord } from "./server_plan.ts";

/** Returns once the service's name leads to the server, and that has the file's settings. */
export async function rollOutServer(
  deployment: Deployment,
  session: AppSession,
  app: PlannedServer,
): Promise<void> {
  const { args, context } = deployment;
  const { service, change } = app;
  // After a failure, the server may match neither this file nor the earlier one. And a first
  // password is recorded before the redirect, so that a rollback does not take it for a change.
  await sendSecrets(deployment, withVoidRecord(app), { op: "stage" });
  await ensureServer(session, args, context, service);
  if (change === "moves") {
    await applyService(session, service, "receive");
    await moveData({ ...deployment, session }, app);
  }
  await applyService(session, service, change === "new" ? "initialize" : "update");
  if (change === "new") await redirect(session, redirectionOf(app));
  // This comes last, so that the next deploy repeats whatever was interrupted.
  await sendSecrets(deployment, withRecord(app), { op: "stage" });
  session.say(`It is ready, as ${labelOf(app)}`);
}

/** Tries the move without the rows first, so that most failures come before the pause. */
async function moveData(deployment: Deployment, app: PlannedServer): Promise<void> {
  const { context, session } = deployment;
  const { program, port, movableExtensions: extensions } = app.server;
  const { server, user, password } = app.service;
  const move = { server, source: { app: app.name, program, port }, user, password, extensions };
  session.say("Trying the move without rows, while the clients still run");
  await tryMove(session, context, move);
  await moveDatabase(
    deployment,
    redirectionOf(app),
    (fence) => runMove(session, context, move, { fence, signal: session.signal }),
  );
}
