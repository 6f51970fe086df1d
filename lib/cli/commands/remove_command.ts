import { isJsonObject, isoTime, type JsonObject } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import { nameAndAddress } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLUSTER_FLAG, FORCE_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import { hostTokenLines } from "../output/host_tokens.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { removeMember } from "../access/remove_member.ts";
import { targetOf } from "../access/with_client.ts";

/** `muster remove NODE`: removes a member permanently. */
export const removeCommand: Command = {
  name: "remove",
  summary: "remove a member permanently",
  usage: ["remove NODE"],
  flags: [
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "how long to wait, like 500ms, 5s or 1m30s (20s)" },
    FORCE_FLAG,
  ],
  details: "NODE is a name, an address, an id or an id prefix. If it is ambiguous, the matching " +
    "ids are listed and nothing is removed. A removed node exits with code 4 and can rejoin " +
    "only as a new node; members --all lists it. A voter is not removed if the others would " +
    "lose their quorum, or a volume needs its copy, unless you pass --force.",
  examples: [
    ["muster remove node3", "through the node on port 8001"],
    ["muster remove 01a214f0-4c2e", "by id, when two share a name"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [node = ""] = args.positionals;
    const answer = await removeMember(targetOf(args, context), node, args.isOn("force"));
    if (args.isOn("json")) context.output.out(jsonLine(answer));
    else {
      const removed = isJsonObject(answer["removed"]) ? answer["removed"] : {};
      const wasGone = answer["was"] === "dead" || answer["was"] === "left";
      context.output.out(`${nameAndAddress(removed)} is ${wasGone ? "forgotten" : "removed"}`);
      const { unheard } = answer;
      if (Array.isArray(unheard) && unheard.length > 0) {
        const names = sanitize(unheard.join(", "));
        context.output.err(
          `These members have not learned of the removal and still accept the node: ${names}`,
        );
      }
      for (const line of hostTokenLines(answer)) context.output.err(line);
      const advice = adviceAfter(answer);
      if (advice !== undefined) context.output.err(advice);
    }
    return EXIT.done;
  },
};

/** Warns that a removed member's certificate is still valid: only members know of the removal. */
function adviceAfter({ certificateEndsAt, knewAuthority }: JsonObject): string | undefined {
  if (typeof certificateEndsAt !== "number") return undefined;
  const until = isoTime(certificateEndsAt);
  const danger = `Until ${until} it can still impersonate a member to clients and new machines`;
  const more = knewAuthority === true ? ", and it knew the CA key" : "";
  return `${danger}${more}: if it may be compromised, run muster ca --rotate --stolen`;
}
