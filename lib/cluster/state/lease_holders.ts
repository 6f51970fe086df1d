import { formatAddress, isInteger, setNewest } from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { ServedCall, SystemServices } from "../../base/rpc/mod.ts";
import type { HeldLeases, StateRequest } from "./access/mod.ts";
import { LEASE_HOLDERS_KEPT } from "./limits.ts";

const HOLDERS_SERVICE = singleService("muster.holders", { from: "anyone" }, {
  request: unchecked(),
  reply: reply<{ own: number[]; clients: [lease: number, address: string][] }>(),
  rights: ["see"],
});

/**
 * Reports which leases this member holds, and which its clients use. The replicated state does not
 * record that. It is for display only: nothing may depend on it.
 */
export class LeaseHolders {
  /** `muster.holders` answers with its `own` leases, and those of its `clients`. */
  readonly services: SystemServices;
  /** The most recently used lease is last. */
  readonly #clients = new Map<number, string>();

  /** Takes the leases that this member holds itself. */
  constructor(own: Pick<HeldLeases, "ids">) {
    this.services = HOLDERS_SERVICE.offer(() => ({
      own: own.ids.slice(-LEASE_HOLDERS_KEPT),
      clients: [...this.#clients],
    }));
  }

  /** Remembers the client that requests a lock or renews a lease. */
  record(request: StateRequest, { remote }: ServedCall): void {
    if (request.op !== "apply" || remote === undefined) return;
    const { command } = request;
    if (command.type !== "lock-acquire" && command.type !== "keep-alive") return;
    // The command has not been validated yet.
    for (const lease of [command.type === "lock-acquire" ? command.lease : command.leases].flat()) {
      if (!isInteger(lease, 1)) continue;
      setNewest(this.#clients, lease, formatAddress(remote), LEASE_HOLDERS_KEPT);
    }
  }
}
