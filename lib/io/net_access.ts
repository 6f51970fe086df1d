import { type Address, ClusterError, formatAddress, messageOf } from "../core/mod.ts";
import { IS_DENO } from "./runtime.ts";

/**
 * The flag without which Deno would refuse to listen at an address, or to connect to it;
 * `undefined` when it may. It asks nobody: on a terminal the attempt itself would stop the whole
 * program with a question, and nothing would come through any more, no message and no signal.
 */
export function missingNetFlag(address: Address): string | undefined {
  if (!IS_DENO) return undefined;
  const host = formatAddress(address);
  const { state } = Deno.permissions.querySync({ name: "net", host });
  return state === "granted" ? undefined : `--allow-net=${host}`;
}

/**
 * Makes sure that an address may be listened at.
 *
 * @throws {ClusterError} `NOT_PERMITTED`, naming the permission that is missing.
 */
export function checkMayListen(address: Address): void {
  const flag = missingNetFlag(address);
  if (flag === undefined) return;
  throw new ClusterError(
    "NOT_PERMITTED",
    `Cannot listen on ${address.host} port ${address.port}: start with --allow-net, or with ${flag} ` +
      "and the addresses of the other members",
    { details: { missing: [flag] } },
  );
}

/**
 * The error for a listening address that cannot be had.
 *
 * @param flag by which another port is chosen.
 */
export function listenError(error: unknown, address: Address, flag = "myport"): ClusterError {
  const { host, port } = address;
  if (error instanceof Deno.errors.AddrInUse) {
    return new ClusterError(
      "ADDRESS_TAKEN",
      `Cannot listen on ${host} port ${port}: the port is already in use; choose another port ` +
        `with --${flag} (0: any free one)`,
      { cause: error },
    );
  }
  const advice = error instanceof Deno.errors.AddrNotAvailable
    ? "this machine has no such address; give one of its own with --host"
    : error instanceof Deno.errors.PermissionDenied
    ? `ports below 1024 need privileges; choose another with --${flag}`
    : messageOf(error);
  return new ClusterError("NOT_PERMITTED", `Cannot listen on ${host} port ${port}: ${advice}`, {
    cause: error,
  });
}
