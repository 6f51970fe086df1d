import type { AppMemberView, AppView } from "../../../hosting/apps/protocol/mod.ts";
import { legibleLine, sleep } from "../../../base/core/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession } from "./app_session.ts";
import { MAINTENANCE_CHECK_MS, MAINTENANCE_WAIT_MS } from "./limits.ts";

/** `muster maintenance`: takes an application's sites offline, or back online. */
export const maintenanceCommand: Command = {
  name: "maintenance",
  summary: "show a maintenance page for an application, and pause its cron",
  usage: ["maintenance APP [--off]"],
  flags: [
    { name: "off", summary: "serve requests and run cron again" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "how long to wait for the members to confirm (15s)" },
  ],
  details: "New requests get 503, with the page in http.maintenancePage or a built-in one, and " +
    "no cron run starts. Programs and queues keep running. It lasts through deploys and " +
    "restarts, until --off.\n" +
    "A member that does not confirm is named, and the exit code is then 1.",
  examples: [
    ["muster maintenance shop", "before a long migration"],
    ["muster maintenance shop --off", "afterwards"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const app = args.positionals[0] as string;
    const off = args.isOn("off");
    const { clock } = context.ports();
    await using session = await AppSession.open(args, context);
    let view = await session.ask({ op: "maintenance", app, off });
    const endAt = clock.now() + (timeoutOf(args) ?? MAINTENANCE_WAIT_MS);
    while (unconfirmed(view).some(({ state }) => state !== "away") && clock.now() < endAt) {
      await sleep(clock, MAINTENANCE_CHECK_MS);
      view = await session.ask({ op: "show", app });
    }
    const { maintenance = null } = view;
    const names = unconfirmed(view).map(({ name }) => name);
    if (args.isOn("json")) context.output.out(jsonLine({ app, maintenance, unconfirmed: names }));
    session.say(
      maintenance
        ? `${app} is in maintenance; to end that, run muster maintenance ${app} --off`
        : `${app} is not in maintenance`,
    );
    for (const name of names) {
      session.say(legibleLine(`${name} has not confirmed: it follows once it reaches the master`));
    }
    return names.length === 0 && off === !maintenance ? EXIT.done : EXIT.failed;
  },
};

/** `isolates` is absent until a member has reported to this master. */
function unconfirmed({ members, maintenance }: AppView): AppMemberView[] {
  return members.filter(({ state, isolates, isInMaintenance }) =>
    state === "away" ||
    (state !== "unapproved" && (isolates === undefined || !isInMaintenance !== !maintenance))
  );
}
