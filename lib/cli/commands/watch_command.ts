import { CALL_TIMEOUT_MS } from "../../base/core/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { Command } from "../command.ts";
import { describeEvent, MemberNames } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../arguments/flag_values.ts";
import { jsonLine, LineTimes, paletteFor, sanitize } from "../terminal/mod.ts";
import { watchMember } from "../access/member_watch.ts";
import { readMembersView } from "../output/members_table.ts";
import { withClient } from "../access/with_client.ts";

/** `muster watch`: streams membership and leadership changes. */
export const watchCommand: Command = {
  name: "watch",
  summary: "stream membership and leadership changes",
  usage: ["watch"],
  flags: [
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print one JSON object per line" },
    { ...TIMEOUT_FLAG, summary: "stop after this time, like 30s or 5m (never)" },
  ],
  details: "Each line shows the time, the change, its reason, and the members that reported it. " +
    "Runs until Ctrl-C or --timeout, and fails if the node disconnects or is unresponsive for " +
    "15 s.",
  examples: [
    ["muster watch", "until Ctrl-C"],
    ["muster watch --json --timeout 1m", "a minute of changes, as JSON"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const { output, ports } = context;
    const { clock } = ports();
    const paint = paletteFor(output.isTerminal, output.columns);
    const names = new MemberNames();
    const times = new LineTimes(clock, output.isTerminal, paint);
    await withClient(args, context, (access) =>
      watchMember(access, context, timeoutOf(args), {
        begun(answer) {
          const view = readMembersView(answer);
          for (const member of view.members) names.learn(member);
          // Show a user that the watch has started; scripts get only the events.
          if (output.isTerminal && !args.isOn("json")) output.out(paint("gone", beginning(view)));
        },
        happened(event) {
          if (args.isOn("json")) {
            const time = new Date(clock.wallTime()).toISOString();
            output.out(jsonLine({ event: event["event"], time, ...event }));
            return;
          }
          const { text, tone } = describeEvent(event, names);
          for (const line of times.lines(paint(tone, text))) output.out(line);
        },
      }), { eachMs: CALL_TIMEOUT_MS });
    return EXIT.done;
  },
};

/** The first line of a watch. */
function beginning({ members, master, term }: MembersView): string {
  const count = members.filter(({ state }) => state === "alive" || state === "suspect").length;
  const { name } = members.find(({ id }) => id === master) ?? {};
  const led = name === undefined
    ? "there is no master"
    : `${sanitize(name)} is the master, term ${term}`;
  return `watching ${count} member${count === 1 ? "" : "s"}: ${led}`;
}
