import type { ReplicationView } from "../../../hosting/apps/protocol/mod.ts";
import * as procedures from "../../../hosting/procedures/mod.ts";
import type { CommandContext } from "../../context.ts";
import { paletteFor } from "../../terminal/mod.ts";
import type { AppSession } from "./app_session.ts";
import { copiesText } from "./app_text.ts";

/** Waits for the copies of a replicated volume, and prints them. */
export async function awaitCopies(
  session: AppSession,
  { output }: CommandContext,
  app: string,
  wait?: procedures.CopiesWait,
): Promise<ReplicationView> {
  const replication = await procedures.awaitCopies(session, app, wait);
  const table = copiesText(replication.copies, paletteFor(false, output.columns));
  for (const line of table.split("\n")) session.say(line);
  return replication;
}
