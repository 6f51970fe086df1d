/**
 * Advice for the operator, as a code with fields. The master also supplies a `text`, written for
 * the author of a `services.json`. A command that deploys another kind of file, such as a Compose
 * file, writes its own text from the code and the fields.
 */

/** What a standby, the spare copy of the volumes, needs to take over: see `STANDBY_NEEDS`. */
export type StandbyNeed =
  | "isolate"
  | "voting-holder"
  | "three-voters"
  | "second-member"
  | "tagged-member";

/** A piece of advice. A command that does not know its `code` prints its `text`. */
export type Advice =
  & { readonly text: string }
  & (
    // In errors.
    | { readonly code: "LOGIN_MISSING"; readonly registry: string }
    | { readonly code: "LISTEN_MISSING" | "COMMAND_MISSING"; readonly program: string }
    | { readonly code: "NAME_TAKEN"; readonly app: string }
    | { readonly code: "BUILDER_MISSING" }
    // In a plan's notes and warnings.
    | { readonly code: "VOLUMES_PLACED" | "RESPONSES_WAIT" }
    | { readonly code: "HEALTH_PATH_MISSING"; readonly program: string }
    | {
      readonly code: "HEALTHCHECK_IGNORED";
      readonly program: string;
      readonly readyOnceIt: "listens" | "runs";
    }
    | {
      readonly code: "VOLUME_FROM_IMAGE";
      readonly volume: string;
      readonly member: string;
      /** The members that could not be asked whether they have a copy. */
      readonly silent: readonly string[];
    }
    | { readonly code: "FIRST_START"; readonly minutes: number }
    // In a plan's advice on the loss of a host.
    | { readonly code: "STANDBY_MISSING"; readonly needs: readonly StandbyNeed[] }
    | { readonly code: "REPLICA_MISSING" | "MEMBER_MISSING" }
  );

/** A line for the operator. It is a plain string if it reads the same for any kind of file. */
export type Remark = string | Advice;

/** The lines of a deploy's plan, as data. */
export interface PlanRemarks {
  /** The plan's `notes`. */
  readonly notes: readonly Remark[];
  /** The plan's `warnings`. */
  readonly warnings: readonly Remark[];
  /** The lines of `hostLoss.advice` that concern the whole cluster. */
  readonly clusterAdvice: readonly Remark[];
  /** Its other lines, by the application that they concern. */
  readonly appAdvice: Readonly<Record<string, readonly Remark[]>>;
}

/** The `details` with which a deploy's errors say what to do. */
export type AdviceDetails = {
  /** Its `text` is the part of the error's message that gives this advice. */
  readonly advice?: Advice;
  /** The other applications that are in the way, for example because they have the same port. */
  readonly rivals?: readonly string[];
};

const STANDBY_NEEDS: Readonly<Record<StandbyNeed, string>> = {
  "isolate": "--isolate",
  "voting-holder": "its volumes on a member that may vote",
  "three-voters": "three voters",
  "second-member": "a second member that may vote, has --deploys, is up and is not drained",
  "tagged-member": 'a second member that may vote, matches "on", is up and is not drained',
};

/** Lists what a standby, or a program that should be able to move, still needs. */
export function needsText(needs: readonly StandbyNeed[]): string {
  return needs.map((need) => STANDBY_NEEDS[need]).join(" and ");
}

/** A remark in the terms of `services.json`. */
export function remarkText(remark: Remark): string {
  return typeof remark === "string" ? remark : remark.text;
}
