import { type Address, ClusterError, formatAddress, messageOf } from "../core/mod.ts";
import { IS_DENO } from "./runtime.ts";

/**
 * The permission flag needed to listen at or dial an address; `undefined` if it is granted.
 * Checking first avoids Deno's prompt, which on a terminal would block the whole process.
 */
export function missingNetFlag(address: Address): string | undefined {
  if (!IS_DENO) return undefined;
  const host = formatAddress(address);
  const { state } = Deno.permissions.querySync({ name: "net", host });
  return state === "granted" ? undefined : `--allow-net=${host}`;
}

/** Throws `NOT_PERMITTED`, naming the missing permission, unless the address may be bound. */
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

/** Explains a failure to listen. `flag` is the option that selects another port. */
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
