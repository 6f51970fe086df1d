import type { Command } from "../command.ts";
import { silentLines } from "../programs/serving_members.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import {
  clusterStats,
  type ServiceDocument,
  serviceDocument,
  servicesOf,
  type SilentMember,
  silentView,
} from "../../client/surveys/mod.ts";
import { servicesTable, servingTable } from "../output/services_table.ts";
import { jsonLine, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { type ClusterAccess, withClient } from "../access/with_client.ts";

/** `muster services [NAME]`: what the cluster does. */
export const servicesCommand: Command = {
  name: "services",
  summary: "the services that members offer, and how they do",
  usage: ["services [SERVICE]"],
  flags: CLIENT_FLAGS,
  details:
    "CALLS/S and FAILED/S are averages of the last ten seconds; P50 and P99 are percentiles " +
    "of the duration since the members started. WORKERS counts programs: a - is a handler " +
    "in a member's own process. With SERVICE there is a row for each member that offers it, " +
    "and its policy. BREAKER lists callers that send a member no calls at present, because " +
    "their last ones failed there.",
  examples: [
    ["muster services", "all of them"],
    ["muster services greet", "who offers greet, and how each does"],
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
