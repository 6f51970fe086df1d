import type { Link, Need, NodeId, ProgramToken, Rights, TokenGrant } from "../core/mod.ts";

/** What anyone may do in an unsecured cluster, which has no principals. */
export type OpenGrant = Omit<TokenGrant, "principal"> & { readonly principal: null };

/** The access decisions that a node's parts delegate. Each part takes those that it needs. */
export interface AccessPolicy {
  /** Whether members authenticate with certificates, and clients with tokens. */
  readonly isSecured: boolean;
  /**
   * Whether a principal that is not connected has a right now, for work that runs on its behalf.
   * Only members with a replica of the state can tell, or for a program, those that run it.
   */
  readonly allows: (principal: string, need: Need) => boolean;
  /**
   * Mints a token with these rules for one process of a program; `undefined` if none is needed.
   * `onStale` is called if, after CA rotations, the token can no longer verify this node.
   */
  readonly mintToken: (
    program: string,
    rules: readonly string[],
    onStale: () => void,
  ) => ProgramToken | undefined;
  /** Resolves the token that a client shows on a TLS link to its rights, or rejects. */
  readonly authenticate: (token: string, link: Link) => Promise<Rights>;
  /** As `authenticate`, for a whole token without a link, as in an HTTP request. */
  readonly checkToken: (text: string) => Promise<TokenGrant | OpenGrant>;
  /** Confirms a removal. A secured cluster does not trust gossip for that. */
  readonly isRemoved: (node: NodeId) => boolean;
  /** Whether a node was admitted. A secured cluster ignores gossip that introduces any other. */
  readonly wasLetIn: (node: NodeId) => boolean;
  /** Whether a member may vote, and so receive the log. */
  readonly mayVote: (node: NodeId) => boolean;
}
