import { copyText, primaryOf } from "../../../hosting/apps/copies/mod.ts";
import type { CopyView } from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { findDatabase } from "../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { POSTGRES_SWITCHOVER_MS } from "../../limits.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession, awaitCopies } from "../apps/mod.ts";
import { warnBeforeMove } from "./database.ts";
import { FLAGS } from "./flags.ts";

/** `muster postgres switchover`. */
export const switchoverCommand: Command = {
  name: "postgres switchover",
  summary: "make a standby the primary",
  usage: ["postgres switchover DB [NODE] [FLAGS]"],
  flags: FLAGS,
  details: "The copy on NODE takes over, or by default the synchronous standby. Open connections " +
    "end, and writes pause for a few seconds.",
  examples: [
    ["muster postgres switchover db", "waits until all copies are ready again"],
    ["muster postgres switchover db node3", "does nothing if the primary is already there"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const [app = "", node] = args.positionals;
    const timeoutMs = timeoutOf(args) ?? POSTGRES_SWITCHOVER_MS;
    const endAt = context.ports().clock.now() + timeoutMs;
    await using session = await AppSession.open(args, context);
    const { copies: before } = (await findDatabase(session, app)).replication;
    const target = node === undefined ? undefined : readyCopyOn(node, app, before);
    const ignored = before.filter(({ isReady }) => !isReady).map(({ id }) => id);
    if (target?.role === "primary") session.say(`The primary is already on ${target.member.name}`);
    else {
      warnBeforeMove(session, before);
      // Older scripts refuse an unknown command, but would ignore an argument of `switchover`.
      const words = target === undefined ? ["switchover"] : ["switchover-to", target.id];
      await runAdmin(session, { app, words, purpose: "switch over", timeoutMs });
    }
    const { copies, warnings } = await awaitCopies(session, context, app, { endAt, ignored });
    const primary = primaryOf(copies)?.id;
    if (target === undefined ? primary === primaryOf(before)?.id : primary !== target.id) {
      const outcome = target === undefined ? "unchanged" : `not on ${target.member.name}`;
      throw new ClusterError("FAILED", `The primary is ${outcome}: see muster logs ${app}`);
    }
    session.warn(warnings);
    if (args.isOn("json")) context.output.out(jsonLine({ app, copies, warnings }));
    return EXIT.done;
  },
};

/** The copy on the member with that name or id. Throws if there is none, or it is not ready. */
function readyCopyOn(node: string, app: string, copies: readonly CopyView[]): CopyView {
  const copy = copies.find(({ member }) => member.name === node || member.id === node);
  if (copy === undefined) {
    const names = copies.map(({ member }) => member.name).join(", ");
    throw new ClusterError("BAD_REQUEST", `${app} has no copy on ${node}, only on ${names}`);
  }
  if (copy.isReady) return copy;
  throw new ClusterError("FAILED", `Cannot switch over: ${copyText(copy)}`);
}
