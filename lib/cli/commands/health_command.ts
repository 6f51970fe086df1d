import type { Ports } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { nameAndAddress } from "../../messaging/client/events/mod.ts";
import { EXIT } from "../exit_code.ts";
import { CLUSTER_FLAG, integerOf, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { withAccess } from "../access/cluster_access.ts";
import { checkHealth, type Health } from "../access/node_health.ts";
import { targetOf } from "../access/with_client.ts";

/** `muster health`: an exit code for service managers, deployments and load balancers. */
export const healthCommand: Command = {
  name: "health",
  summary: "check a node's health and report it as an exit code",
  usage: ["health [--wait] [--may-fail N] [--copies]"],
  flags: [
    {
      name: "wait",
      summary: "wait, up to --timeout, until it is healthy and its programs are ready",
    },
    {
      name: "may-fail",
      value: "N",
      summary: "also require that the cluster tolerates N voter failures (0)",
    },
    { name: "copies", summary: "also require that every database can fail over" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "timeout, like 500ms or 2m (5s; 1m with --wait)" },
  ],
  details: "A node is healthy if it is a member, knows the master, and can read from a quorum. " +
    "Exit code 0: healthy; 1: unhealthy; 3: unreachable. Use muster status for details. A " +
    "restarted node can be healthy before it votes again: use --may-fail 1 before you restart " +
    "the next one. With --wait, a program must not be crash-looping, and a worker that has " +
    "crashed must have been back for 10 s. A member must also have started its applications and " +
    "fetched their certificates. An application that fails and never ran there is only a warning.",
  examples: [
    ["muster health", "the node on port 8001"],
    ["muster health --wait --timeout 30s && ./deploy.sh", "deploy once the cluster is up"],
    ["muster health --wait --may-fail 1 --copies", "between the steps of a rolling upgrade"],
  ],
  arguments: [0, 0],
  checksOneNode: true,
  async run(args, context) {
    const health = await checkHealth(targetOf(args, context), {
      isWaiting: args.isOn("wait"),
      mayFail: integerOf(args, "may-fail") ?? 0,
      needsFailover: args.isOn("copies"),
      logIn: () => logIn(args, context),
    });
    for (const warning of args.isOn("json") ? [] : health.warnings ?? []) {
      context.output.err(`muster: ${sanitize(warning)}`);
    }
    context.output.out(args.isOn("json") ? jsonLine(health) : healthText(health));
    return health.healthy ? EXIT.done : EXIT.failed;
  },
};

/** If the node was down when the command began, no login could be matched to it then. */
async function logIn(args: ParsedArguments, context: CommandContext): Promise<Ports | undefined> {
  const access = await withAccess(healthCommand, args, context);
  return access.context === context ? undefined : access.context.ports();
}

function healthText(health: Health): string {
  const who = nameAndAddress(health);
  return health.healthy
    ? `healthy: ${who} is a member, and ${
      health.engine === undefined ? "a majority of the voters" : sanitize(health.engine)
    } answers`
    : `not healthy: ${who}: ${health.reasons.map(sanitize).join("; ")}`;
}
