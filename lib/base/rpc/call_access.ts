/**
 * The access rules for system services that do not depend on how a call arrives.
 *
 * A token is checked where it enters, against `needsOfCall`. Every call then passes `checkCaller`
 * on the member that serves it, so a handler checks neither.
 */
import { ClusterError, isCronName, type Json, type Need, NO_NEEDS } from "../core/mod.ts";
import type { Callers } from "../core/shapes/mod.ts";
import type { ServedCall } from "./served_call.ts";

/** What a system service declares about its callers. */
export interface CallAccess extends Callers {
  /**
   * The rights that a call requires in a secured cluster. Required if clients may call it. Among
   * members, only voters may make a call that needs the right to operate.
   */
  readonly needs?: (body: Json) => readonly Need[];
}

/** The rights that a call requires. Only operators may touch the jobs of cron programs. */
export function needsOfCall({ from, needs }: CallAccess, body: Json): readonly Need[] {
  const declared = needs?.(body) ?? NO_NEEDS;
  // Members that may not operate still run those programs.
  if (from !== "anyone" || !declared.some(isOfCronQueue)) return declared;
  return declared.map((need) => isOfCronQueue(need) ? { action: "operate" } : need);
}

function isOfCronQueue({ action, name }: Need): boolean {
  return (action === "enqueue" || action === "consume") && isCronName(name);
}

/** In a secured cluster, throws `FORBIDDEN` if a call lacks the token that its service requires. */
export function checkCaller(
  access: CallAccess,
  body: Json,
  { rights, principal, from }: Pick<ServedCall, "rights" | "principal" | "from">,
  self: string | undefined,
): void {
  const { token } = access;
  if (token === undefined) return;
  const isVouchedFor = token === "direct-or-relayed"
    ? principal !== undefined
    : token === "direct-or-self" && from !== undefined && from === self;
  const isAllowed = (need: Need) => rights?.allows(need) ?? (isVouchedFor || need.action === "see");
  if (needsOfCall(access, body).every(isAllowed)) return;
  throw new ClusterError("FORBIDDEN", "That requires an admin token");
}
