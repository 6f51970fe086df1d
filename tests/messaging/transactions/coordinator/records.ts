import type {
  Enlistment,
  TxRecord,
} from "../../../../lib/messaging/transactions/coordinator/mod.ts";
import {
  branchId,
  type PreparedBranch,
} from "../../../../lib/messaging/transactions/protocol/mod.ts";

export const ID = "cluster1-epoch001-000000000001";

export function participantOf(...services: string[]): Enlistment {
  return { node: "n", services, nonce: "1", isLocal: false };
}

export function branchOf(participant: number, resource: string | null = "db"): PreparedBranch {
  return { gid: branchId(ID, participant), resource };
}

/** By default an active transaction with two participants and a timeout of 30 s. */
export function recordOf(fields: Partial<TxRecord> = {}): TxRecord {
  return {
    id: ID,
    state: "active",
    secret: "s",
    startedAt: 0,
    timeoutMs: 30_000,
    participants: [participantOf("a"), participantOf("b", "c")],
    branches: [],
    ...fields,
  };
}
