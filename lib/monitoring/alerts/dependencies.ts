/** The node components that alerting depends on. */
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { Secrets } from "../../hosting/secrets/mod.ts";
import type { VoterKeys } from "../../cluster/security/mod.ts";
import type { AgreedTable, SharedState } from "../../cluster/state/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { HealthWatch } from "../health_watch/mod.ts";
import type { HistoryPart } from "../history/mod.ts";
import type { AlertsTable, AlertsWrite } from "./alerts_table.ts";

/** The parts that alerts depend on. */
export interface AlertsParts {
  /** The member list. */
  readonly membership: MembershipService;
  /** The member list in the form that `muster members` shows. */
  readonly members: { all(): MembersView };
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** Calls to specific members. */
  readonly rpc: { readonly client: MemberCalls };
  /** The applications, by name. */
  readonly apps: { readonly records: ReadonlyMap<string, unknown> };
  /** Whether this is a restored cluster that has not been resumed. */
  readonly hold: { readonly isHeld: boolean };
  /** Finds the problems. */
  readonly health: Pick<HealthWatch, "survey">;
  /** Keeps the alerts that were sent, for the console. */
  readonly history: Pick<HistoryPart, "share">;
  /** Says who may vote. */
  readonly keys: VoterKeys;
  /** The secrets, among which are the channels. */
  readonly secrets: Secrets;
}

/** The dependencies of the code in `sending/`. */
export interface AlertsDependencies extends AlertsParts {
  readonly node: NodeContext;
  readonly table: AgreedTable<AlertsTable, AlertsWrite>;
}
