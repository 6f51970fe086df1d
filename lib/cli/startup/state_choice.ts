import { ClusterError } from "../../base/core/mod.ts";
import type { Engine } from "../../cluster/state/mod.ts";
import { engineOnEtcd, readEtcdAccess } from "../../messaging/etcd/mod.ts";
import type { EventListener } from "../../base/wire/mod.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { aboutFlags, UsageError } from "../exit_code.ts";

/** The alternative to `--state-password-file`. */
const PASSWORD_VARIABLE = "MUSTER_STATE_PASSWORD";

/** Creates a node's state engine at startup. */
export type StartEngine = (listener?: EventListener, signal?: AbortSignal) => Promise<Engine>;

/**
 * Reads the `--state…` flags into an etcd engine; `undefined` for the embedded backend. Throws
 * `UsageError` if they are invalid.
 */
export async function stateOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "environment" | "readFile" | "connectEtcd" | "ports">,
): Promise<StartEngine | undefined> {
  const file = args.text("state-password-file");
  const user = args.text("state-user");
  if (file !== undefined && user === undefined) {
    throw new UsageError("--state-password-file needs --state-user");
  }
  const password = user === undefined
    ? undefined
    : file === undefined
    ? context.environment(PASSWORD_VARIABLE)
    : (await context.readFile(file)).replace(/\r?\n$/, "");
  const choice = {
    url: args.text("state") ?? "embedded",
    ca: args.text("state-ca"),
    cert: args.text("state-cert"),
    key: args.text("state-key"),
    user,
    password,
  };
  const found = await readEtcdAccess(choice, (path) => context.readFile(path)).catch((error) => {
    throw aboutFlags(error);
  });
  if (found === undefined) return undefined;
  if (args.isOn("force-new-cluster")) {
    throw new ClusterError("NOT_SUPPORTED", "The state is stored in etcd: use etcdctl snapshot");
  }
  const connect = await context.connectEtcd();
  return async (listener, signal) =>
    await engineOnEtcd(connect(found.access), context.ports(), found.prefix, listener, signal);
}
