import { failoverText } from "../../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../../base/core/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../../../arguments/flag_values.ts";
import type { Command } from "../../../command.ts";
import { AppSession } from "../app_session.ts";
import { awaitCopies } from "../copies.ts";
import { deadlineOf, viewIn, volumeOf } from "./arguments.ts";
import { afterMove, failoverBetween } from "./moving.ts";
import { finish, holdersOf, placeLines } from "./outcome.ts";
import { printResult } from "../../../output/print_result.ts";
import { EXIT } from "../../../exit_code.ts";

/** `muster volume move`. */
export const moveCommand: Command = {
  name: "volume move",
  summary: "copy a volume to another member, and use it there",
  usage: ["volume move VOLUME NODE [FLAGS]"],
  flags: [
    { name: "from", value: "NODE", summary: 'with "copies": the copy that starts empty on NODE' },
    { name: "force", summary: "with --from: even if only one ready copy remains meanwhile" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "stop waiting after this long; the move goes on (no limit)" },
  ],
  details: "The files are copied while the programs run, and those stop only for the last " +
    'changes. They start on NODE if their "on" matches it, or where they were if the move fails. ' +
    "If they do not stay up on NODE, the exit code is 1, and you can move the volume back. Old " +
    "copies stay until you delete them. Ctrl-C does not stop a move. To cancel it, move the " +
    "volume to the member that it comes from.\n" +
    'With "standby", all volumes move together, and the member that they leave becomes the standby.',
  examples: [["muster volume move shop/uploads grace", "waits until the programs run on grace"]],
  arguments: [2, 2],
  async run(args, context) {
    const { app, volume } = volumeOf(args);
    const [title, node] = args.positionals as [string, string];
    await using session = await AppSession.open(args, context);
    const run = { session, args, context, endAt: deadlineOf(args, context) };
    const from = args.text("from");
    const force = args.isOn("force");
    const request = { app, volume, node, ...from !== undefined && { from }, force };
    const { target, ...started } = await session.ask({ op: "move-volume", ...request });
    const { movingTo, problem } = viewIn(started, args) ?? {};
    const moving = started.volumes.filter((each) =>
      each.name === volume || (each.standby && each.movingTo)
    )
      .map(({ name }) => `${app}/${name}`);
    if (movingTo) session.say(`Moving ${moving.join(", ")} to ${movingTo}`);
    if (movingTo && problem) session.say(`Warning: ${problem}`);
    // A replica that `--from` names is not moved: its program fills a new, empty one on the target.
    const isCloned = from !== undefined && movingTo === undefined;
    if (isCloned) {
      const wait = { endAt: run.endAt, needed: target };
      session.warn((await awaitCopies(session, context, app, wait)).warnings);
    }
    const list = isCloned
      ? await session.ask({ op: "volumes", app })
      : await afterMove(run, started);
    const view = viewIn(list, args);
    const failover = failoverBetween(viewIn(started, args), view);
    if (failover !== undefined) {
      throw new ClusterError("FAILED", `The move was interrupted. ${failoverText(app, failover)}`);
    }
    if (!holdersOf(view).some(({ id }) => id === target)) {
      const why = view?.moveFailure ?? view?.replication?.warnings[0] ??
        "another command has changed the volume";
      throw new ClusterError("FAILED", `${title} was not moved: ${why}`);
    }
    if (isCloned && view) {
      printResult(args, context, list, placeLines(view));
      return EXIT.done;
    }
    const source = holdersOf(viewIn(started, args)).find(({ id }) => id !== target);
    return await finish(run, list, source && `muster volume move ${title} ${source.name}`);
  },
};
