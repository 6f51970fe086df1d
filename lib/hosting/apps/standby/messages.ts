/**
 * The messages between the master, the *holder* of an application's volumes, and their *standby*.
 * The holder runs programs under a lease, and sends the standby *rounds*: copies of the files.
 */
import { isJsonObject, type NodeId } from "../../../base/core/mod.ts";
import { boolean, expect, integer, object, type RequestOf } from "../../../base/core/shapes/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import { type LEASE_SERVICE, STANDBY_SERVICE, type StoredRound } from "../data_services.ts";
import { DESCRIBE_MS } from "./limits.ts";

export { type StoredRound, UNWRITABLE } from "../data_services.ts";

/** @internal A holder's request for its lease. */
export type HolderReport = RequestOf<typeof LEASE_SERVICE>;

/** A round that is durable on a standby. */
export type ConfirmedRound = NonNullable<HolderReport["round"]>;

/** A round that a standby has not confirmed. */
export type RoundFailure = NonNullable<HolderReport["failure"]>;

/** @internal A request to a standby. */
export type StandbyRequest = RequestOf<typeof STANDBY_SERVICE>;

const storedRound = object({ hasHeardHolder: boolean }, {
  round: object({
    number: integer(0),
    capturedAt: integer(0),
    volumes: expect(
      "markers",
      (all) => isJsonObject(all) && Object.values(all).every(isJsonObject),
    ),
  }),
});

/** Asks a standby what it has of a generation. */
export async function describeStandby(
  calls: MemberCalls,
  member: NodeId,
  wanted: { readonly app: string; readonly generation: string },
  signal?: AbortSignal,
): Promise<StoredRound> {
  const reply = await STANDBY_SERVICE.call(
    { op: "describe", ...wanted },
    (service, body) => calls.call(member, { service, body, timeoutMs: DESCRIBE_MS, signal }),
  );
  storedRound(reply, "round");
  return reply;
}
