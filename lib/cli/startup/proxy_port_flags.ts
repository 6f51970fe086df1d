import type { ProxyPortOptions } from "../../hosting/apps/mod.ts";
import { type Address, isWildcard } from "../../base/core/mod.ts";
import { addressOf, portOf } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { UsageError } from "../exit_code.ts";

/** The flags for the ports that carry applications' traffic between hosts. */
export const PROXY_PORT_FLAGS: readonly Flag[] = [
  {
    name: "proxy-listen",
    value: "[HOST:]PORT",
    summary: "port for applications' traffic between hosts (--myport + 1000)",
  },
  {
    name: "proxy-advertise",
    value: "ADDR",
    summary: "HOST[:PORT] at which others dial that port (inferred)",
  },
  { name: "tcp-host", value: "IP", summary: "the loopback address of private ports (127.0.0.1)" },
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

/** Reads `--tcp-host`. Throws `UsageError`. */
export function tcpHostOf(args: ParsedArguments): string | undefined {
  const host = args.text("tcp-host");
  if (host === undefined || /^127(\.(25[0-5]|(2[0-4]|1\d|[1-9]?)\d)){3}$/.test(host)) return host;
  const rule =
    "takes a loopback address like 127.0.0.2, since private ports have no authentication";
  throw new UsageError(`${args.sourceOf("tcp-host")} ${rule}`);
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
