import type { ProxyPortOptions } from "../../apps/mod.ts";
import { type Address, isWildcard } from "../../core/mod.ts";
import { addressOf, portOf } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The flags for the port that carries applications' traffic between hosts. */
export const PROXY_PORT_FLAGS: readonly Flag[] = [
  {
    name: "proxy-listen",
    value: "[HOST:]PORT",
    summary: "port for applications' traffic between hosts (--myport + 1000)",
  },
  {
    name: "proxy-advertise",
    value: "HOST[:PORT]",
    summary: "address at which others dial that port (inferred)",
  },
];

/** Reads those flags. Throws `UsageError`. */
export function proxyPortOf(args: ParsedArguments): ProxyPortOptions {
  const advertise = partialAddressOf(args, "proxy-advertise");
  if (advertise?.port === 0 || isWildcard(advertise?.host ?? "")) {
    const source = args.sourceOf("proxy-advertise");
    throw new UsageError(`Invalid ${source}: others cannot dial a wildcard or port 0`);
  }
  return { listen: partialAddressOf(args, "proxy-listen"), advertise };
}

/** Reads a host, a port, or both. */
function partialAddressOf(args: ParsedArguments, name: string): Partial<Address> | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  if (!args.isOn("deploys")) {
    throw new UsageError(`${args.sourceOf(name)} needs --deploys`, { missing: "deploys" });
  }
  if (/^\d+$/.test(text)) return { port: portOf(args, name) as number };
  const { host, port } = addressOf(args, name, 0) as Address;
  return port === 0 ? { host } : { host, port };
}
