/**
 * The *user pool* is a user namespace with 65,536 ids for the users of container images. Root
 * creates it for the node, and keeps it alive by mounting it on a file. Its id 0 is the node's
 * user, and the others belong to no account of the host. The node cannot create it itself, because
 * `newuidmap` fails under systemd's `NoNewPrivileges`.
 *
 * The node owns the pool, so it can signal and measure the processes in it from outside. It must
 * enter the pool to open their files.
 */
import type { SandboxHost } from "../sandbox_host.ts";
import { hostShell } from "./host_tools.ts";

const FIX = "Run muster machine upgrade, or see docs/reference/deployment.md#the-user-pool";

/** Prints what is wrong with the pool that its arguments enter, or nothing. */
const CHECK = `maps=$("$@" cat /proc/self/uid_map /proc/self/gid_map /proc/self/setgroups 2>&1) ||
  { echo "it cannot be entered: $maps"; exit; }
case $(echo $maps) in "0 $(id -u) 1 1 "*" 65535 0 $(id -g) 1 1 "*" 65535 allow") ;;
*) echo "it must map 0 to the node's user and group, and 1 to a range of 65535 ids" ;; esac`;

/** The options of `bwrap` that let a tool in the pool handle the files of all its users. */
export const TOOL_CAPABILITIES: readonly string[] = bwrapCapabilities(
  ["chown", "dac_override", "fowner", "fsetid"],
);

/** The options of `bwrap` that keep these capabilities, after `--cap-drop ALL`. */
export function bwrapCapabilities(names: readonly string[]): string[] {
  return names.flatMap((name) => ["--cap-add", `CAP_${name.toUpperCase()}`]);
}

/** The prefix that runs a command as the pool's root. Throws if the node has no pool. */
export function enterPool({ userPool }: SandboxHost): string[] {
  if (userPool === undefined) throw new Error(`the node has no --user-pool. ${FIX}`);
  return ["nsenter", `--user=${userPool}`, "--preserve-credentials"];
}

/** Throws unless the node can enter its pool, and that has the right ids. */
export async function checkPool(host: SandboxHost): Promise<void> {
  const problem = (await hostShell(CHECK, enterPool(host))).trim();
  if (problem !== "") throw new Error(`--user-pool ${host.userPool}: ${problem}. ${FIX}`);
}
