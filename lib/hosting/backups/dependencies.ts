import type { Apps } from "../apps/mod.ts";
import type { Certificates } from "../certificates/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { Processes } from "../../base/core/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { Secrets } from "../secrets/mod.ts";
import type { VoterKeys } from "../../cluster/security/mod.ts";
import type { ClusterVersion, SharedState } from "../../cluster/state/mod.ts";
import type { Backends } from "../../base/transport/mod.ts";

/** The parts that backups depend on. */
export interface BackupsParts {
  /** The member list. */
  readonly membership: MembershipService;
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** The cluster version. */
  readonly version: ClusterVersion;
  /** Calls to specific members. */
  readonly rpc: { readonly client: MemberCalls };
  /** Where the state and the queues are stored. */
  readonly backends: Backends;
  /** Starts processes. */
  readonly workers: { processes(): Promise<Processes> };
  /** The applications. */
  readonly apps: Apps;
  /** Whether this is a restored cluster that has not been resumed. */
  readonly hold: { readonly isHeld: boolean };
  /** Says who may vote. */
  readonly keys: VoterKeys;
  /** The secrets, among which are the repository's credentials. */
  readonly secrets: Secrets;
  /** The certificates for HTTPS. */
  readonly certificates: Certificates;
}
