import { parseAddress } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { Client } from "../../../lib/messaging/client/mod.ts";

/** Connects a client to the member at an address. */
export function connectClient(address: string): Promise<Client> {
  return Client.connect(systemPorts(), [parseAddress(address)], 10_000);
}
