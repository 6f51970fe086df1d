import type { FailureRisk, InstanceCount, MemberInstance, Tags } from "../placement/mod.ts";

/** Where a program of the live release runs. */
export interface PlacementView extends InstanceCount {
  /** The tags that a member must have. */
  readonly on: Tags;
  /** How long a worker must stay up for its start to count. */
  readonly minHealthyMs: number;
  /** The mode and the counts as a phrase. */
  readonly summary: string;
  /** Each member's part in it. Absent in `list`. */
  readonly members?: readonly MemberInstance[];
}

/** What the failure of one member would do to an application. */
export interface RiskView extends FailureRisk {
  /** The same as a phrase, which names the application but not the member. */
  readonly text: string;
}

/** What the loss of any one host would do to an application after a deploy. */
export interface HostLossView {
  /** The failures that would interrupt it. */
  readonly risks: readonly RiskView[];
  /** The programs that it needs and no member runs, as `APP/PROGRAM`. These have no risks. */
  readonly idle?: readonly string[];
  /** Both in a few lines, or one that says that it keeps running. */
  readonly effects: readonly string[];
  /** A line for each change that would improve that. */
  readonly advice: readonly string[];
}

/** How available an application is. */
export interface AvailabilityView {
  /** The programs of the live release. */
  readonly placement: readonly PlacementView[];
  /** The failures of one member that would interrupt it. */
  readonly risks: readonly RiskView[];
  /** Its own private ports, and those that it uses, by `APP/PROGRAM`. */
  readonly privatePorts: readonly { readonly program: string; readonly port: number }[];
}
