/** The client that makes a request, such as a deploy. */
export interface Operator {
  /** The identity of its token, in a secured cluster. */
  readonly principal: string | null;
  /** Whether it may see the output of programs and hooks. */
  readonly seesOutput: boolean;
  /** Whether it has `deploy` but not `admin`, and so may use only what an admin's deploy did. */
  readonly isRestricted?: boolean;
  /** Whether the member that relayed the request may vote, and so is trusted to check rights. */
  readonly isViaVoter?: boolean;
  /** Set for a step of its project's operation: the number of that. */
  readonly operation?: number;
  /** Aborts when the client stops waiting for the reply. */
  readonly signal: AbortSignal;
}
