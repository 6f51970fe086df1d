import {
  type CertificatesView,
  type CertificateView,
  CERTS_REQUEST_MS,
  CERTS_SERVICE,
  type CertsRequest,
} from "../../hosting/certificates/mod.ts";
import { readPem } from "../../base/core/mod.ts";
import { askSecured } from "../access/security_request.ts";
import { targetOf } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { readWhole } from "../arguments/secret_input.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { formatAge, formatTable, jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster certs`: the certificates of programs with `"tls": "auto"`. */
export const certsCommand: Command = {
  name: "certs",
  summary: "list automatic HTTPS certificates, or set up their CA",
  usage: ["certs [list|setup] [FLAGS]"],
  flags: [],
  examples: [["muster certs", "the same as muster certs list"]],
  arguments: [0, 0],
  subcommands: {
    list: () => Promise.resolve(listCommand),
    setup: () => Promise.resolve(setupCommand),
  },
  defaultSubcommand: "list",
  run: () => Promise.resolve(EXIT.usage),
};

const listCommand: Command = {
  name: "certs list",
  summary: "list the certificates, and why an order has failed",
  usage: ["certs list [FLAGS]"],
  flags: CLIENT_FLAGS,
  details: 'Lists the host names of programs with "tls": "auto", when their certificates expire, ' +
    "and why an order has failed. It needs a secured cluster.",
  examples: [["muster certs list", "each name, its expiry and its next order"]],
  arguments: [0, 0],
  async run(args, context) {
    const view = await ask(args, context, { op: "list" });
    const now = context.ports().clock.wallTime();
    context.output.out(args.isOn("json") ? jsonLine(view) : textOf(view, now));
    return EXIT.done;
  },
};

const setupCommand: Command = {
  name: "certs setup",
  summary: "choose the CA, and accept its terms of service",
  usage: ["certs setup --email ADDRESS [--directory URL] [FLAGS]"],
  flags: [
    { name: "email", value: "ADDRESS", summary: "the contact address that the CA gets" },
    {
      name: "directory",
      value: "URL",
      summary: "the CA's ACME directory; required the first time",
    },
    { name: "directory-ca", value: "FILE", summary: "a root certificate to trust for that URL" },
    { name: "reset", summary: "discard the account and all certificates, and order again" },
    ...CLIENT_FLAGS,
  ],
  details: "Nothing is ordered until an admin has run this. Running it again retries failed " +
    "orders at once. With another directory, all certificates are replaced.",
  examples: [[
    "muster certs setup --email ops@example.com --directory https://ca.test/dir",
    "a private CA",
  ]],
  arguments: [0, 0],
  async run(args, context) {
    const [email, directory, path] = ["email", "directory", "directory-ca"].map((name) =>
      args.text(name)
    );
    if (email === undefined) throw new UsageError("certs setup needs --email ADDRESS");
    if (path !== undefined && directory === undefined) {
      throw new UsageError("--directory-ca needs --directory");
    }
    const directoryCa = path &&
      readPem(new TextDecoder().decode(await readWhole(context, path))).certificates.join("\n");
    if (directoryCa === "") throw new UsageError(`--directory-ca: ${path} has no PEM certificate`);
    const view = await ask(args, context, {
      op: "setup",
      email,
      ...directory !== undefined && { directory },
      ...directoryCa !== undefined && { directoryCa },
      reset: args.isOn("reset"),
    });
    if (view.warning && !args.isOn("json")) context.output.err(`muster: ${sanitize(view.warning)}`);
    const text =
      `certificates are ordered from ${view.account?.directory}, under its terms of service`;
    context.output.out(args.isOn("json") ? jsonLine(view) : sanitize(text));
    return EXIT.done;
  },
};

function textOf({ account, certificates }: CertificatesView, now: number): string {
  const ca = sanitize(account ? `CA: ${account.directory} (${account.email})` : "CA: not set up");
  if (certificates.length === 0) return `${ca}\nNo deployed program has "tls": "auto"`;
  const header = ["HOST", "APP", "STATE", "EXPIRES", "NEXT ORDER"];
  const problems = certificates.flatMap(({ host, problem }) =>
    problem ? sanitize(`${host}: ${problem}`) : []
  );
  return [ca, formatTable([header, ...certificates.map((each) => cellsOf(each, now))]), ...problems]
    .join("\n");
}

function cellsOf(view: CertificateView, now: number): string[] {
  const { host, apps, state, expiresAt, nextOrderAt, isOrdering } = view;
  const relative = (at: number | null) =>
    at === null ? "-" : at < now ? `${formatAge(now - at)} ago` : `in ${formatAge(at - now)}`;
  const next = isOrdering
    ? "in progress"
    : (nextOrderAt ?? Infinity) <= now
    ? "due"
    : relative(nextOrderAt);
  return [host, apps.join(", ") || "-", state, relative(expiresAt), next].map(sanitize);
}

function ask(
  args: ParsedArguments,
  context: CommandContext,
  request: CertsRequest,
): Promise<CertificatesView> {
  return CERTS_SERVICE.call(request, (service, body) =>
    askSecured(targetOf(args, context), {
      service,
      body,
      lack: "it cannot store certificates",
      isRepeatable: true,
      wholeMs: timeoutOf(args) ?? CERTS_REQUEST_MS,
    }));
}
