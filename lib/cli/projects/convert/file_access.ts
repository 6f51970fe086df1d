/**
 * Decides whether a secret or config from a `file` gets the `uid`, `gid` and `mode` that its service
 * asks for. Docker ignores them, and shows the file as it is on the host, so they may be wrong
 * without anybody noticing. If they are right, the program may insist on them, as PostgreSQL does
 * for its key.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { objectOf, stringOf } from "../model/mod.ts";
import { HIGHEST_UID } from "./limits.ts";
import type { Service, Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

const READABLE_BY = { owner: 0o400, group: 0o040, others: 0o004 } as const;
const NUMERIC_ID = /^\d+$/;

/**
 * The owner and mode with which a service can read a file; `undefined` for the default ones. It is
 * `access` itself, unless that would lock the service's user out and is not deployed already.
 */
export function usableAccess(
  service: Service,
  { target, access }: { target: string; access: JsonObject },
  { liveFiles = {} }: Stack,
): JsonObject | undefined {
  const user = stringOf(service.options.programFields.user ?? service.user);
  const isLive = Object.values(liveFiles).some((file) => {
    const program = objectOf(fieldOf(objectOf(file?.["programs"]), service.name));
    const mount = objectOf(objectOf(program["mounts"])[target]);
    return stringOf(program["user"]) === user &&
      ["uid", "gid", "mode"].every((key) => mount[key] === access[key]);
  });
  const account = user || (service.config?.user ?? "");
  if (isLive || mayRead(account, service.groupAdd, access)) return access;
  // A bare uid has root's group, unless the image's `/etc/passwd` gives it another. As the owner, it
  // can read that group's file in both cases, and the mode need not be widened.
  if (!NUMERIC_ID.test(account) || !mayRead(`${account}:0`, [], access)) return undefined;
  const isOwnerAllowed = allows(access, READABLE_BY.owner);
  return isOwnerAllowed ? { ...access, uid: Math.min(Number(account), HIGHEST_UID) } : access;
}

/** Whether `USER[:GROUP]`, with these further groups, can read a file, as far as is known. */
function mayRead(account: string, groups: readonly string[], access: JsonObject): boolean {
  const [user = "", group = ""] = account.split(":");
  const { uid = 0, gid = 0 } = access;
  return ["", "0", "root"].includes(user) || allows(access, READABLE_BY.others) ||
    (allows(access, READABLE_BY.owner) && mayHaveId(user, uid)) ||
    (allows(access, READABLE_BY.group) && [group, ...groups].some((each) => mayHaveId(each, gid)));
}

function allows({ mode = "0444" }: JsonObject, bit: number): boolean {
  return (parseInt(stringOf(mode), 8) & bit) !== 0;
}

/** Whether a user or group, which is a number or a name, may be the one with this id. */
function mayHaveId(name: string, id: unknown): boolean {
  if (NUMERIC_ID.test(name)) return Number(name) === id;
  if (name === "root") return id === 0;
  // Only the image knows the id of another name, or of the group of a user that names none.
  return id !== 0;
}
