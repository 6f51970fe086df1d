/** The private topics on which clients are notified. */
import { isNonEmptyString, SERVICE_NAME_CHARACTERS } from "../core/mod.ts";

const PREFIX = "$client.";
/** Such an id gets a topic that fits an XATMI `CLIENTID`: 31 characters after the prefix. */
const SHORT_ID = /^_[\w-]{15}$/;
/** Characters that stand for the principal in such a topic. */
const OWNER_TAG_CHARACTERS = 14;

/** The topic of an inbox. It names the principal, so that no other can subscribe to it. */
export function inboxTopic(id: string, principal = "-"): string {
  const isShortened = principal.length > OWNER_TAG_CHARACTERS && SHORT_ID.test(id);
  return `${PREFIX}${isShortened ? tagOf(principal) : principal}.${id}`;
}

/** A call's `inbox` from a sender that may name any: a member, or a worker of this node. */
export function trustedInbox(inbox: unknown): string | undefined {
  return isNonEmptyString(inbox, SERVICE_NAME_CHARACTERS) && inbox.startsWith(PREFIX)
    ? inbox
    : undefined;
}

/** A client's `inbox`, a topic or a short id. The result is always an inbox of that principal. */
export function ownInbox(inbox: unknown, principal = "-"): string | undefined {
  if (!isNonEmptyString(inbox, SERVICE_NAME_CHARACTERS)) return undefined;
  const id = inbox.slice(inbox.lastIndexOf(".") + 1);
  const isOwn = inbox.startsWith(`${PREFIX}${principal}.`);
  if (!SHORT_ID.test(id)) return isOwn ? inbox : undefined;
  const topic = inboxTopic(id, principal);
  return inbox === id || inbox === topic ? topic : undefined;
}

/** A 64-bit hash. It need not resist forgery, because no client chooses its principal. */
function tagOf(principal: string): string {
  let [first, second] = [0x811c9dc5, 0x9e3779b9];
  for (let at = 0; at < principal.length; at++) {
    first = Math.imul(first ^ principal.charCodeAt(at), 0x01000193);
    second = Math.imul(second ^ (second >>> 15) ^ first, 0x85ebca6b);
  }
  const digits = (half: number) =>
    (half >>> 0).toString(36).padStart(OWNER_TAG_CHARACTERS / 2, "0");
  return digits(first) + digits(second);
}
