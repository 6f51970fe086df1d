import { ClusterError, type Need, type NodeId, type ProgramToken } from "../core/mod.ts";
import type { CallTracer } from "./call_tracer.ts";
import type { Interceptor, ServiceFeatures } from "./middleware.ts";
import type { FollowForward } from "./outgoing_call.ts";
import type { TransactionHost } from "./participation.ts";
import type { ServiceChooser } from "./served_call.ts";

/** The decisions of `AccessPolicy` about work that runs on this node. */
export interface ServiceAccess {
  /** See `AccessPolicy.isSecured`. */
  readonly isSecured: boolean;
  /** See `AccessPolicy.allows`. */
  readonly allows: (principal: string, need: Need) => boolean;
  /** See `AccessPolicy.mayVote`. */
  readonly mayVote: (node: NodeId) => boolean;
  /** See `AccessPolicy.mintToken`. */
  readonly mintToken: (
    program: string,
    rules: readonly string[],
    onStale: () => void,
  ) => ProgramToken | undefined;
}

/** The default policy. A program without a token would be unrestricted, so minting fails. */
export const DENY_ALL: ServiceAccess = {
  isSecured: true,
  allows: () => false,
  mayVote: () => false,
  mintToken: (program) => {
    throw new ClusterError("FORBIDDEN", `Cannot run ${program}: this node has no access policy`);
  },
};

/** What the parts above `rpc` do for it. Those are built later, so properties may be getters. */
export interface RpcHooks {
  /** Routes the calls of clients and handlers. Without it, clients' calls are served locally. */
  readonly chooser?: ServiceChooser;
  /** Present if the node records traces. */
  readonly tracer?: CallTracer | undefined;
  /** Serves the calls that are in a transaction. */
  readonly transactions?: TransactionHost;
  /** Makes the next call when a handler forwards one of this node's. */
  readonly followForward?: FollowForward;
  /** Sets up a service's features, or throws a `TypeError`. */
  readonly intercept?: (service: string, features: ServiceFeatures) => Interceptor | undefined;
  /** See {@linkcode ServiceRegistry.isExpected}. */
  readonly isExpected?: (service: string) => boolean;
  /** See {@linkcode ServiceRegistry.isStarting}. */
  readonly isStarting?: (service: string) => boolean;
}
