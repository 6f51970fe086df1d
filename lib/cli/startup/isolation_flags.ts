import type { IsolationOptions } from "../../base/core/mod.ts";
import { type Flag, hasFlag, type ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";

/** The flags that isolate deployed applications. */
export const ISOLATION_FLAGS: readonly Flag[] = [
  {
    name: "isolate",
    summary: "sandbox deployed programs (on if secured); --isolate=false turns it off",
  },
  {
    name: "isolate-path",
    value: "DIR",
    isRepeatable: true,
    summary: "a path that isolated programs can read, besides /usr and /etc",
  },
  {
    name: "user-pool",
    value: "FILE",
    summary: "the pinned user namespace in which images get their own users",
  },
];

/** The flags whose files hold a node's credentials or configuration. */
const PRIVATE_FILES: readonly string[] = [
  ...["services", "config", "resources"],
  ...["new-admin-token", "state-key", "state-password-file"],
];
/** The same for the program of `muster serve`. They are relative to `--cwd`. */
const PROGRAM_FILES: readonly string[] = ["env-file", "web-key"];

/** Reads those flags; `undefined` if the node does not isolate. Throws `UsageError`. */
export async function isolationOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "environment">,
): Promise<IsolationOptions | undefined> {
  const visible = args.texts("isolate-path");
  // The systemd unit sets the pool's variable whether or not the node isolates.
  const asking = args.isOn("isolate")
    ? "--isolate"
    : visible.length > 0
    ? "--isolate-path"
    : hasFlag(args, "user-pool")
    ? "--user-pool"
    : undefined;
  const isOff = args.text("isolate") === "false";
  if (isOff || !args.isOn("deploys")) {
    if (asking === undefined) return undefined;
    if (isOff) throw new UsageError(`${asking} cannot be combined with --isolate=false`);
    const reason = `${asking} needs --deploys: only deployed programs are isolated`;
    throw new UsageError(reason, { missing: "deploys" });
  }
  const invalid = visible.find((path) => !path.startsWith("/") || /\/\.\.?(\/|$)/.test(path));
  if (invalid !== undefined) {
    const source = args.sourceOf("isolate-path");
    throw new UsageError(`${source} takes an absolute path without "." or "..", not "${invalid}"`);
  }
  const { contextsPath } = await import("../../messaging/client/logins/mod.ts");
  const hidden = [
    ...PRIVATE_FILES.map((flag) => args.text(flag)),
    ...PROGRAM_FILES.flatMap((flag) => args.text(flag) ?? [])
      .map((path) => path.startsWith("/") ? path : `${args.text("cwd") ?? "."}/${path}`),
    /^@(?!\/dev\/)(.+)/s.exec(args.text("token") ?? "")?.[1],
    // Its directory, because each login replaces the file.
    contextsPath(context)?.replace(/\/[^/]*$/, ""),
  ];
  return {
    visible: visible.map((path) => `/${path.split("/").filter(Boolean).join("/")}`),
    hidden: hidden.flatMap((path) => path || []),
    userPool: args.text("user-pool") || undefined,
    isDefault: asking === undefined,
  };
}
