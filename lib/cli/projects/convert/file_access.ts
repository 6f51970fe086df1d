/**
 * Decides whether a secret or config from a `file` gets the `uid`, `gid` and `mode` that its service
 * asks for. Docker ignores them, and shows the file as it is on the host, so they may be wrong
 * without anybody noticing. If they are right, the program may insist on them, as PostgreSQL does
 * for its key.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { objectOf, stringOf } from "../model/mod.ts";
import type { Service, Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

const READABLE_BY = { owner: 0o400, group: 0o040, others: 0o004 } as const;

/** Whether `access` applies: unless it locks the service's user out, or is deployed already. */
export function keepsAccess(
  service: Service,
  { target, access }: { target: string; access: JsonObject },
  { liveFiles = {} }: Stack,
): boolean {
  const user = stringOf(service.options.programFields.user ?? service.user);
  const isLive = Object.values(liveFiles).some((file) => {
    const program = objectOf(fieldOf(objectOf(file?.["programs"]), service.name));
    const mount = objectOf(objectOf(program["mounts"])[target]);
    return stringOf(program["user"]) === user &&
      ["uid", "gid", "mode"].every((key) => mount[key] === access[key]);
  });
  return isLive || mayRead(user || (service.config?.user ?? ""), service.groupAdd, access);
}

/** Only the image knows the id behind a name, so a name may be any id but root's. */
function mayRead(account: string, groups: readonly string[], access: JsonObject): boolean {
  const [user = "", group = ""] = account.split(":");
  const { uid = 0, gid = 0, mode = "0444" } = access;
  const mayBe = (name: string, id: unknown) =>
    /^\d+$/.test(name) ? Number(name) === id : (name === "root") === (id === 0);
  const allows = (bit: number) => (parseInt(stringOf(mode), 8) & bit) !== 0;
  return ["", "0", "root"].includes(user) || allows(READABLE_BY.others) ||
    (allows(READABLE_BY.owner) && mayBe(user, uid)) ||
    (allows(READABLE_BY.group) && [group, ...groups].some((each) => mayBe(each, gid)));
}
