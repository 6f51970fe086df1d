import { ClusterError, findMember, type Json, type NodeId } from "../../base/core/mod.ts";
import type { MembersView, MemberView } from "../../base/wire/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { readMembersView } from "../output/members_table.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";

/** `muster transfer [NODE]`: transfers leadership. */
export const transferCommand: Command = {
  name: "transfer",
  summary: "transfer leadership to another voter",
  usage: ["transfer [NODE]"],
  flags: CLIENT_FLAGS,
  details:
    "NODE is the name, address or id of a voter; the default is the most up-to-date one. Writes " +
    "pause briefly. If NODE does not take over in time, the master stays and the exit code is " +
    "1.",
  examples: [
    ["muster transfer node2", "before the master's machine is restarted"],
    ["muster transfer", "to the most up-to-date voter"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const [text] = args.positionals;
    const { view, master } = await withClient(
      args,
      context,
      async (access) => {
        const { client, ask } = access;
        const view = readMembersView(await ask({ type: "members" }));
        if (view.master === null) {
          throw new ClusterError("NO_QUORUM", "There is no master to transfer leadership from");
        }
        const heir = text === undefined ? undefined : findMember(view.members, text);
        if (heir?.id === view.master) return { view, master: view.master };
        checkVotes(heir, view);
        const request = {
          service: "muster.transfer",
          // Only the master can transfer leadership.
          node: view.master,
          body: (heir === undefined ? {} : { to: heir.id }) as Json,
          timeoutMs: access.timeoutMs,
        };
        return { view, master: await client.call(request) as NodeId };
      },
    );
    const member = view.members.find(({ id }) => id === master);
    const { name = String(master), address = "" } = member ?? {};
    context.output.out(
      args.isOn("json")
        ? jsonLine({ master, name, address, previous: view.master })
        : master === view.master
        ? `${sanitize(name)} is already the master`
        : `${sanitize(name)} is the master now`,
    );
    return EXIT.done;
  },
};

/** Rejects an ineligible successor early, naming the voters that could take over. */
function checkVotes(heir: MemberView | undefined, { members, stateIn }: MembersView): void {
  if (heir === undefined) return;
  const isHere = heir.state === "alive" || heir.state === "suspect";
  // With the etcd backend there are no voters, so the master checks eligibility.
  if (isHere && stateIn !== undefined) return;
  if (isHere && heir.role === "voter") return;
  const voters = members.filter(({ role, state }) => role === "voter" && state === "alive");
  const others = voters.length === 0
    ? "the master is the only available voter"
    : `of the others ${voters.map(({ name }) => name).join(", ")} can take over`;
  const flaw = isHere ? "not a voter" : heir.state;
  throw new ClusterError("BAD_REQUEST", `${heir.name} is ${flaw}: ${others}`);
}
