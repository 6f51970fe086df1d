import type { Command } from "../command.ts";
import { silentLines } from "../programs/silent_lines.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import {
  clusterStats,
  type ServiceDocument,
  serviceDocument,
  servicesOf,
  type SilentMember,
  silentView,
} from "../../messaging/client/surveys/mod.ts";
import { servicesTable, servingTable } from "../output/services_table.ts";
import { jsonLine, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";

/** `muster services [NAME]`: lists the services, or describes one. */
export const servicesCommand: Command = {
  name: "services",
  summary: "list services with their call rates and latency",
  usage: ["services [SERVICE]"],
  flags: CLIENT_FLAGS,
  details: "CALLS/S and FAILED/S are averages over the last ten seconds. P50 and P99 are latency " +
    "percentiles since the members started. WORKERS is - for a handler inside a member's own " +
    "process. With SERVICE, shows its policy and one row per member. BREAKER lists the " +
    "callers whose circuit breaker for that member is open.",
  examples: [
    ["muster services", "all of them"],
    ["muster services greet", "greet, by member"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [name] = args.positionals;
    const paint = paletteFor(output.isTerminal, output.columns);
    if (name !== undefined) {
      const ask = (access: ClusterAccess) => serviceDocument(access, name);
      const { document, silent } = await withClient(args, context, ask);
      output.out(
        args.isOn("json") ? jsonLine(document) : serviceText(document, silent, paint),
      );
      return EXIT.done;
    }
    const found = await withClient(args, context, clusterStats);
    const services = servicesOf(found);
    output.out(
      args.isOn("json")
        ? jsonLine({ services, silent: silentView(found) })
        : [servicesTable(services, paint), ...silentLines(found.silent, paint)].join("\n"),
    );
    return EXIT.done;
  },
};

function serviceText(
  { description, policy, members }: ServiceDocument,
  silent: readonly SilentMember[],
  paint: Paint,
): string {
  return [
    ...(description === null ? [] : [sanitize(description)]),
    `policy: ${policy === null ? "none" : sanitize(JSON.stringify(policy))}`,
    ...members.length === 0 ? [] : [servingTable(members, paint)],
    ...silentLines(silent, paint),
  ].join("\n");
}
