/**
 * The messages between the master, the *holder* of an application's volumes, and their *standby*.
 * The holder runs programs under a lease, and sends the standby *rounds*: copies of the files.
 */
import { isJsonObject, type Json, type Millis, type NodeId } from "../../../base/core/mod.ts";
import {
  boolean,
  expect,
  integer,
  matching,
  object,
  string,
  tagged,
} from "../../../base/core/shapes/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { Markers } from "../records.ts";
import { LEASE_SERVICE, STANDBY_SERVICE } from "../sync.ts";
import { DESCRIBE_MS, ROUND_ERROR_CHARACTERS } from "./limits.ts";

/** The only `HolderReport.loss` after which the holder's files are still current. */
export const UNWRITABLE = "are on a disk that refuses writes";

/** A holder's request for its lease. The master answers whether it is granted. */
export interface HolderReport {
  /** The application. */
  readonly app: string;
  /** The last round that a standby has confirmed. */
  readonly round?: ConfirmedRound;
  /** Set if the last attempt at a round failed. */
  readonly failure?: RoundFailure;
  /** Set if the holder's files cannot be used. It completes the sentence "Its files …". */
  readonly loss?: "are missing" | "are older than the standby's" | typeof UNWRITABLE;
  /** Whether a command or cron run is in progress, which a planned move has to wait for. */
  readonly hasCommands: boolean;
}

/** A round that is durable on a standby. */
export interface ConfirmedRound {
  /** Counts the rounds that this holder has sent. */
  readonly number: number;
  /** That standby. */
  readonly member: NodeId;
  /** The volumes' ids and epochs, which change with a restore or a move: see `generationOf`. */
  readonly generation: string;
  /** The last `StandbyRecord.barrier` (the master's request for a round) before this one began. */
  readonly barrier: number;
  /** The time since the moment that its files are from. */
  readonly ageMs: Millis;
  /** For how long it paused the programs. */
  readonly pausedMs: Millis;
}

/** A round that a standby has not confirmed. */
export interface RoundFailure {
  /** As in a `ConfirmedRound`. */
  readonly barrier: number;
  /** The reason, for operators. */
  readonly message: string;
  /** Whether the standby had answered, so that the copying itself failed. */
  readonly hasBegun: boolean;
  /** Set if the standby or the connection to it has failed. */
  readonly isRemote?: true | undefined;
}

/** A request to a standby. `describe` returns a `StoredRound`; `receive` is a round's stream. */
export type StandbyRequest =
  & { readonly app: string; readonly generation: string }
  & ({ readonly op: "describe" } | { readonly op: "receive"; readonly number: number });

/** What a standby has on its disk. */
export interface StoredRound {
  /** Its complete round, if it has one. It lacks the volumes that are new in this generation. */
  readonly round?: {
    readonly number: number;
    readonly capturedAt: number;
    readonly volumes: Markers;
  };
  /** Whether it has received a round, or has handed over, since its node started. */
  readonly hasHeardHolder: boolean;
}

const app = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
const generation = matching("a generation", /^[ -~]{1,4096}$/);
const message = expect(
  "a short string",
  (value) => typeof value === "string" && value.length <= ROUND_ERROR_CHARACTERS,
);

const holderReport = object({ app, hasCommands: boolean }, {
  round: object({
    number: integer(0),
    member: string,
    generation,
    barrier: integer(0),
    ageMs: integer(0),
    pausedMs: integer(0),
  }),
  failure: object({ barrier: integer(0), message, hasBegun: boolean }, { isRemote: boolean }),
  loss: message,
});

const standbyRequest = tagged("op", {
  describe: object({ app, generation }),
  receive: object({ app, generation, number: integer(1) }),
});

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

/** Validates a holder's report, or throws `BAD_REQUEST`. */
export function parseHolderReport(body: unknown): HolderReport {
  holderReport(body, LEASE_SERVICE);
  return body as HolderReport;
}

/** Validates a request to a standby, or throws `BAD_REQUEST`. */
export function parseStandbyRequest(body: unknown): StandbyRequest {
  standbyRequest(body, STANDBY_SERVICE);
  return body as StandbyRequest;
}

/** Asks a standby what it has of a generation. */
export async function describeStandby(
  calls: MemberCalls,
  member: NodeId,
  wanted: { readonly app: string; readonly generation: string },
  signal?: AbortSignal,
): Promise<StoredRound> {
  const body: Json = { op: "describe", ...wanted };
  const request = { service: STANDBY_SERVICE, body, timeoutMs: DESCRIBE_MS, signal };
  const reply: unknown = await calls.call(member, request);
  storedRound(reply, "round");
  return reply as StoredRound;
}
