import type { JsonObject } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { CLIENT_FLAGS, durationOf } from "../arguments/flag_values.ts";
import { askSecurity } from "../access/security_request.ts";
import { targetOf } from "../access/with_client.ts";
import { hostTokenLines } from "../output/host_tokens.ts";
import { secretLines } from "../output/secret_names.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";
import type { AuthorityView, HostTokens } from "../../cluster/security/rules/operations/mod.ts";

/** `muster ca`: the authority that signs the members' certificates, and its replacement. */
export const caCommand: Command = {
  name: "ca",
  summary: "show, export or rotate the certificate authority (CA)",
  usage: ["ca", "ca --export", "ca --rotate [--over DURATION]", "ca --rotate --stolen"],
  flags: [
    { name: "export", summary: "print the trusted CA certificates as PEM" },
    { name: "rotate", summary: "create a new CA and reissue every member's certificate" },
    { name: "stolen", summary: "with --rotate: the CA key is compromised, so revoke every token" },
    {
      name: "over",
      value: "DURATION",
      summary: "spread the certificate renewals over this time (0s)",
    },
    ...CLIENT_FLAGS,
  ],
  details: "Every member that may vote knows the CA key, which is enough to impersonate the " +
    "cluster. If such a machine was removed and may be compromised, use --stolen. It prints a " +
    "new admin token, which becomes the only valid token, and lists the secrets to change.\n" +
    "Rotation needs no downtime: members first trust both CAs, then get new certificates, and " +
    "finally drop the old CA. It waits up to ten minutes for offline members (not at all with " +
    "--stolen). If a member missed the rotation, start it once with a new --token; it keeps its " +
    "identity. Without --stolen, tokens survive three rotations.",
  examples: [
    ["muster ca --export > ca.pem", "for client libraries, or openssl s_client -CAfile"],
    ["muster ca", "show the active CA and the rotation's progress"],
    ["muster ca --rotate --stolen > admin.token", "after the CA key was compromised"],
    ["muster ca --rotate --over 1h", "in a large cluster, a few members at a time"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    if (args.isOn("stolen") && (!args.isOn("rotate") || args.isOn("export"))) {
      throw new UsageError("--stolen needs --rotate, and prints a token, so omit --export");
    }
    const target = targetOf(args, context);
    const view: AuthorityView & HostTokens & JsonObject = args.isOn("rotate")
      ? await askSecurity(target, {
        op: "ca-rotate",
        overMs: durationOf(args, "over") ?? 0,
        isStolen: args.isOn("stolen"),
      })
      : await askSecurity(target, { op: "ca-status" });
    for (const line of hostTokenLines(view)) context.output.err(line);
    if (args.isOn("export")) {
      context.output.out(view.authorities.map(({ certificate }) => certificate.trim()).join("\n"));
      return EXIT.done;
    }
    if (args.isOn("json")) context.output.out(jsonLine(view));
    else if (view.admin !== undefined) {
      context.output.out(view.admin);
      context.output.err(
        "This will be the only valid token: log in with it (muster login), and reissue the " +
          "others. muster ca shows the progress",
      );
      const heading = "The thief may know these secrets. Change each at its source, then with " +
        "muster secret set:";
      for (const line of secretLines(heading, view["secrets"])) context.output.err(line);
      if (typeof view["backups"] === "string") context.output.err(sanitize(view["backups"]));
    } else {
      const { authorities, step, awaited } = view;
      const rows = authorities.map(({ pin, signs }) => [pin.slice(0, 12), signs ? "yes" : "no"]);
      context.output.out(formatTable([["AUTHORITY", "SIGNS"], ...rows]));
      if (step !== null) {
        const what = step === "announced" ? "trust the new CA" : "get new certificates";
        context.output.out(
          awaited.length === 0
            ? "The CA is being rotated: almost done"
            : `The CA is being rotated: yet to ${what}: ${sanitize(awaited.join(", "))}`,
        );
      }
    }
    return EXIT.done;
  },
};
