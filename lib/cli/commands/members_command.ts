import {
  type ClusterHealth,
  clusterHealth,
  hasTags,
  LISTED_STATES,
  timeOfView,
} from "../../messaging/client/surveys/mod.ts";
import { CALL_TIMEOUT_MS, isJsonObject } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { describeEvent, MemberNames } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { choiceOf, CLIENT_FLAGS, tagsOf, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import {
  filterMembers,
  healthLines,
  type MemberFilter,
  memberLine,
  membersTable,
  NO_MASTER,
  readMembersView,
  readMemberView,
} from "../output/members_table.ts";
import { onScreen } from "../output/on_screen.ts";
import { jsonLine, LineTimes, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { watchMember } from "../access/member_watch.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";

/** `muster members`: lists the members. */
export const membersCommand: Command = {
  name: "members",
  summary: "list the members and the master",
  usage: ["members [--state STATE] [--tag K=V] [--all] [--watch]"],
  flags: [
    { name: "state", value: LISTED_STATES.join("|"), summary: "only members in this state" },
    { name: "tag", value: "K=V", isRepeatable: true, summary: "only members with this tag" },
    { name: "all", summary: "include replaced and removed members, and observers that left" },
    { name: "watch", summary: "keep updating: redraw on a terminal, otherwise print each change" },
    ...CLIENT_FLAGS,
  ],
  details: "SINCE is how long the contacted node has seen that state, and RTT is the round-trip " +
    "time of its probes. --watch runs until --timeout; with --json it prints the whole list on " +
    "one line after each change. It fails if the node disconnects or is unresponsive for 15 s.",
  examples: [
    ["muster members", "the members as the node on port 8001 sees them"],
    ["muster members --state dead --json", "dead members, as JSON"],
    ["muster members --tag zone=a --watch", "watch one zone until Ctrl-C"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const filter = {
      state: choiceOf(args, "state", LISTED_STATES),
      tags: tagsOf(args, "tag"),
      isAll: args.isOn("all"),
    };
    await withClient(args, context, async (access) => {
      if (args.isOn("watch")) await follow(args, context, access, filter);
      else await show(args, context, access, filter);
    }, args.isOn("watch") ? { eachMs: CALL_TIMEOUT_MS } : undefined);
    return EXIT.done;
  },
};

/** The latest member list. */
interface Heard {
  /** The members that match the filter. */
  readonly view: MembersView;
  /** Computed from all members. */
  readonly health: (now: number) => ClusterHealth;
  /** Why there is no master, if so. */
  readonly notes: readonly string[];
}

async function hear(access: ClusterAccess, filter: MemberFilter): Promise<Heard> {
  const everybody = readMembersView(await access.ask({ type: "members" }));
  return {
    view: filterMembers(everybody, filter),
    health: (now) => clusterHealth(everybody, now),
    notes: everybody.master === null ? await noMaster(access) : [],
  };
}

async function show(
  args: ParsedArguments,
  { output, ports }: CommandContext,
  access: ClusterAccess,
  filter: MemberFilter,
): Promise<void> {
  const heard = await hear(access, filter);
  const now = timeOfView(heard.view, ports().clock.wallTime());
  output.out(
    args.isOn("json")
      ? jsonLine({ ...heard.view, health: heard.health(now) })
      : linesOf(heard, now, paletteFor(output.isTerminal, output.columns), output.isTerminal)
        .join("\n"),
  );
}

/** The health summary comes first on a terminal; piped output omits it. */
function linesOf(
  { view, health, notes }: Heard,
  now: number,
  paint: Paint,
  isTerminal: boolean,
): string[] {
  const above = isTerminal ? [...healthLines(health(now), paint), ""] : [];
  const table = membersTable(view, now, paint);
  return [...above, ...notes.map((note) => paint("bad", note)), ...table.split("\n")];
}

/** The node's notes on why there is no master, or a generic message. */
async function noMaster({ ask }: ClusterAccess): Promise<string[]> {
  const { notes } = await ask({ type: "status" });
  return Array.isArray(notes) && notes.length > 0
    ? notes.map((note) => sanitize(String(note)))
    : [NO_MASTER];
}

async function follow(
  args: ParsedArguments,
  context: CommandContext,
  access: ClusterAccess,
  filter: MemberFilter,
): Promise<void> {
  const { output, ports } = context;
  const { clock } = ports();
  if (args.isOn("json")) {
    const look = () => show(args, context, access, filter);
    return await watchMember(access, context, timeoutOf(args), { begun: look, happened: look });
  }
  if (output.isTerminal) {
    return await onScreen(context, async (screen) => {
      const look = async () => {
        const heard = await hear(access, filter);
        const offset = timeOfView(heard.view, clock.wallTime()) - clock.now();
        screen.show(({ columns }) =>
          linesOf(heard, clock.now() + offset, paletteFor(true, columns), true)
        );
      };
      await watchMember(access, context, timeoutOf(args), { begun: look, happened: look });
    });
  }
  const names = new MemberNames();
  const times = new LineTimes(clock, false, paletteFor(false));
  await watchMember(access, context, timeoutOf(args), {
    begun(answer) {
      const everybody = readMembersView(answer);
      for (const member of everybody.members) names.learn(member);
      for (const member of filterMembers(everybody, filter).members) output.out(memberLine(member));
    },
    happened(event) {
      const { member } = event;
      if (isJsonObject(member) && !hasTags(readMemberView(member), filter.tags)) return;
      for (const line of times.lines(describeEvent(event, names).text)) output.out(line);
    },
  });
}
