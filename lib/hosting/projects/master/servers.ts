/** Steps that set up a `replicated` service's PostgreSQL server: see `hosting/postgres/service`. */
import { ClusterError } from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import { BACKUPS_SERVICE } from "../../backups/protocol/mod.ts";
import { findDatabase } from "../../procedures/mod.ts";
import { reportChange, runAdmin } from "../../procedures/postgres/mod.ts";
import { MASTER_CALL_MS } from "../limits.ts";
import {
  type Action,
  APPLIED_SECRET,
  appliedSecrets,
  decodeServer,
  type ServerSettings,
  WANTED_SECRET,
} from "../protocol/mod.ts";
import type { StepSession } from "./step_session.ts";
import { readUpload } from "./uploads.ts";

/** What the server is to have, from the secrets of the application `service`. */
export function settingsOf({ data: { secrets } }: StepSession, service: string): ServerSettings {
  const value = secrets.ownValue(service, WANTED_SECRET) ??
    secrets.ownValue(service, APPLIED_SECRET);
  if (value !== undefined) return decodeServer(value);
  throw new ClusterError("UNAVAILABLE", `The master cannot read the secrets of ${service} yet`);
}

/** Gives a ready server the service's settings, user and extensions. */
export async function setUpServer(
  session: StepSession,
  { service, mode, encoding, locale, major, scripts }: Action<"set-up">,
): Promise<void> {
  const { app } = session.step;
  const { user, password, database, extensions, settings } = settingsOf(session, service);
  const run = (command: string, purpose: string, json: string): Promise<string> => {
    const input = new TextEncoder().encode(json);
    const words = ["service", command];
    return runAdmin(session, { app, words, purpose, input, timeoutMs: undefined });
  };
  // The settings come first, since an extension may need its library preloaded.
  const changed = await run("settings", `change the settings of ${app}`, JSON.stringify(settings));
  if (changed !== "") reportChange(session, await findDatabase(session, app), changed.split("\n"));
  const wanted = JSON.stringify({ user, password, database, encoding, locale, extensions, major });
  const uploaded = scripts ? new TextDecoder().decode(await readUpload(session, scripts)) : "[]";
  const request = `{"service":${wanted},"scripts":${uploaded}}`;
  const outcome = JSON.parse(await run(mode, `set up ${app}`, request));
  if (outcome.isJustComplete) await startBackup(session);
}

/** A server's first backup starts with the server, and so lacks the service's roles and data. */
async function startBackup(session: StepSession): Promise<void> {
  const task = session.dependencies.node.ports.ids.next();
  const send: Send = (service, body) =>
    session.client.call({ service, body, timeoutMs: MASTER_CALL_MS });
  try {
    const { settings } = await BACKUPS_SERVICE.call({ op: "status" }, send);
    if (settings !== null) await BACKUPS_SERVICE.call({ op: "run", task }, send);
  } catch {
    session.warn([`No backup has the data of ${session.step.app} yet: run muster backups run`]);
  }
}

/** Records that the server has its settings. Until then, the next deploy repeats its steps. */
export async function recordServer(
  session: StepSession,
  { service }: Action<"record">,
): Promise<void> {
  await session.data.secrets.writer.stage({
    app: service,
    project: session.operation.project,
    values: appliedSecrets(settingsOf(session, service)),
    isDryRun: false,
    isRestricted: false,
    isNeeded: (name) => name !== WANTED_SECRET,
  });
}
