import { isJsonObject, type JsonObject } from "../../core/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS, durationOf } from "../arguments/flag_values.ts";
import { askSecurity } from "../access/security_request.ts";
import { formatTable, jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster ca`: the authority that signs the members' certificates, and its replacement. */
export const caCommand: Command = {
  name: "ca",
  summary: "secured clusters: the authority that signs certificates; --rotate replaces it",
  usage: ["ca", "ca --export", "ca --rotate [--over DURATION]", "ca --rotate --stolen"],
  flags: [
    { name: "export", summary: "print the certificates that are trusted, in PEM: for other tools" },
    { name: "rotate", summary: "make a new authority, and give every member its certificate" },
    { name: "stolen", summary: "with --rotate: its key is in wrong hands, so no token counts on" },
    { name: "over", value: "DURATION", summary: "how long members take to change over (0s)" },
    ...CLIENT_FLAGS,
  ],
  details: "Any member that may vote knows the authority's key, with which one can pass for the " +
    "cluster to all who have a token. When such a machine was removed and may be hostile, " +
    "say --stolen: the token that is then printed is the only valid one, for you to log in " +
    "with.\n" +
    "The change has three steps, while calls go on: all members trust both authorities, " +
    "then they get certificates of the new one, then the old one is no longer valid. " +
    "Members that are off are waited for, for ten minutes (with --stolen not at all): start " +
    "one that comes later once with a new --token, and it keeps its identity. Without " +
    "--stolen, tokens remain valid for three such changes.",
  examples: [
    ["muster ca --export > ca.pem", "for openssl s_client -CAfile, or a client of your own"],
    ["muster ca", "who signs, and who is waited for"],
    ["muster ca --rotate --stolen > admin.token", "when somebody has the key who should not"],
    ["muster ca --rotate --over 1h", "in a large cluster, a few members at a time"],
  ],
  arguments: [0, 0],
  async run(args, context) {
    const body: JsonObject = args.isOn("rotate")
      ? { op: "ca-rotate", overMs: durationOf(args, "over") ?? 0, isStolen: args.isOn("stolen") }
      : { op: "ca-status" };
    const view = await askSecurity(args, context, body);
    if (args.isOn("export")) {
      const all = Array.isArray(view["authorities"]) ? view["authorities"] : [];
      const texts = all.filter(isJsonObject).map(({ certificate }) => String(certificate).trim());
      context.output.out(texts.join("\n"));
      return EXIT.done;
    }
    if (args.isOn("json")) context.output.out(jsonLine(view));
    else if (typeof view["admin"] === "string") {
      context.output.out(view["admin"]);
      context.output.err(
        "That is the only token that counts soon: log in with it (muster login), and make others anew. " +
          "muster ca says how far it is",
      );
    } else {
      const all = Array.isArray(view["authorities"])
        ? view["authorities"].filter(isJsonObject)
        : [];
      const rows = all.map(({ pin, signs }) => [String(pin).slice(0, 12), signs ? "yes" : "no"]);
      context.output.out(formatTable([["AUTHORITY", "SIGNS"], ...rows]));
      const awaited = Array.isArray(view["awaited"]) ? view["awaited"].map(String) : [];
      if (view["step"] !== null) {
        const what = view["step"] === "announced" ? "hear of the new one" : "get its certificates";
        context.output.out(
          awaited.length === 0
            ? "The authority is being replaced: it is over in a moment"
            : `The authority is being replaced: still to ${what}: ${sanitize(awaited.join(", "))}`,
        );
      }
    }
    return EXIT.done;
  },
};
