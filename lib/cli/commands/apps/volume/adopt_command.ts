import { failoverText } from "../../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../../base/core/mod.ts";
import type { Command } from "../../../command.ts";
import { AppSession } from "../app_session.ts";
import { copyIn, deadlineOf, FLAGS, viewIn, volumeOf } from "./arguments.ts";
import { afterMove, failoverBetween } from "./moving.ts";
import { finish } from "./outcome.ts";

/** `muster volume adopt`. */
export const adoptCommand: Command = {
  name: "volume adopt",
  summary: "use the files that a member has as a lost volume",
  usage: ["volume adopt VOLUME NODE [FLAGS]"],
  flags: [
    {
      name: "previous",
      summary: "undo the last restore or move: use the copy that it left on NODE",
    },
    {
      name: "copy",
      value: "ID",
      summary: "use this previous copy, as muster volume list names it",
    },
    { name: "force", summary: 'with "copies": even if another copy may have later writes' },
    ...FLAGS,
  ],
  details: "Use it after a restore, or after the loss of a disk. The files must be in " +
    'volumes/APP/NAME/data in the data directory of NODE, or in the "source". It is refused ' +
    "while the volume is intact elsewhere, or its member is down and has not been removed. " +
    "With --previous or --copy it replaces an intact volume too, and keeps the replaced files.\n" +
    "If NODE is the standby of a member that has failed, it takes over all the application's " +
    "volumes after 15 s. Unless it is in sync, acknowledged writes may be missing.",
  examples: [["muster volume adopt shop/uploads grace", "programs then start on that copy"]],
  arguments: [2, 2],
  async run(args, context) {
    const { app, volume } = volumeOf(args);
    const [title, node] = args.positionals as [string, string];
    await using session = await AppSession.open(args, context);
    const run = { session, args, context, endAt: deadlineOf(args, context) };
    const copy = copyIn(args);
    // The master takes a new request id in `previous` as the order to return to a previous copy.
    const undoing = (args.isOn("previous") || copy) &&
      { previous: context.ports().ids.next(), ...copy };
    const started = await session.ask({
      op: "adopt-volume",
      app,
      volume,
      node,
      ...undoing,
      force: args.isOn("force"),
    });
    for (const line of started.positions ?? []) session.say(line);
    const { standby, movingTo } = viewIn(started, args) ?? {};
    const isPromoted = standby?.state === "taking-over";
    if (isPromoted) {
      session.say(
        `Promoting the standby on ${movingTo}, once the old lease has expired`,
      );
    }
    // These adoptions go on in the background. Only a replicated volume's reply has `positions`.
    const isReplaced = undoing || isPromoted || started.positions !== undefined;
    const list = isReplaced ? await afterMove(run, started) : started;
    session.warn(list.warnings);
    const view = viewIn(list, args);
    if (isReplaced && view?.moveFailure) {
      throw new ClusterError("FAILED", `${title} is unchanged: ${view.moveFailure}`);
    }
    if (isPromoted) {
      const failover = failoverBetween(viewIn(started, args), view);
      if (failover === undefined) {
        const reason = `The standby was not promoted: see muster volume list ${app}`;
        throw new ClusterError("FAILED", reason);
      }
      session.warn([failoverText(app, failover)]);
    }
    return await finish(run, list);
  },
};
