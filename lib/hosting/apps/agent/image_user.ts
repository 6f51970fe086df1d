import { posix } from "node:path";
import { type ImageUser, isWithin } from "../../../base/core/mod.ts";

/** The id where an image names none. As root, entrypoints that drop privileges loop for ever. */
const DEFAULT_ID = 1_000;
/** The name of an id that the image lacks. */
const ADDED_NAME = "muster";

/** What an image says about its users. */
export interface ImageAccounts {
  /** Its `USER`, or an empty string. */
  readonly user: string;
  /** The owner of its `VOLUME` or `WORKDIR`, unless that is root. */
  readonly owner: number | undefined;
  /** The contents of `/etc/passwd`. */
  readonly passwd: string;
  /** The contents of `/etc/group`. */
  readonly group: string;
  /** Where its application's volumes are mounted, without links. */
  readonly resolved: readonly string[];
}

/**
 * Chooses a process's one user, and its `HOME`.
 *
 * @param wanted a program's `user`.
 * @throws {Error} for a name that the image lacks.
 */
export function chooseUser(
  accounts: ImageAccounts,
  wanted?: string | number,
): { user: ImageUser; home: string } {
  const isRoot = /^(?:root|0*)(?::|$)/.test(accounts.user);
  const chosen = wanted ?? (isRoot ? accounts.owner : accounts.user);
  const [name = "", groupName] = String(chosen ?? DEFAULT_ID).split(":");
  const account = lookUp(accounts.passwd, name, "user");
  const [login = ADDED_NAME, , , ownGroup, , ownHome] = account.row ?? [];
  const group = lookUp(accounts.group, groupName || ownGroup || String(account.id), "group");
  // An image that expects root keeps its files in root's home.
  const hasRootVolume = accounts.resolved.some((path) => isWithin(path, "/root"));
  // Its entrypoint may switch to the account, whose home must then stay in its volume.
  const keepsOwnHome = chosen !== undefined || overlapsVolume(accounts, ownHome);
  const standsForRoot = wanted === undefined && isRoot && (hasRootVolume || !keepsOwnHome);
  const home = standsForRoot ? "/root" : ownHome || "/";
  const user = {
    uid: account.id,
    gid: group.id,
    // Java and SSH take the home directory from there.
    ...home !== ownHome && { passwd: `${login}:x:${account.id}:${group.id}::${home}:/bin/sh` },
    ...!group.row && { group: `${ADDED_NAME}:x:${group.id}:` },
  };
  return { user, home };
}

function overlapsVolume({ resolved }: ImageAccounts, directory = "/"): boolean {
  const home = posix.resolve("/", directory);
  return home !== "/" && resolved.some((path) => isWithin(path, home) || isWithin(home, path));
}

/** Both files have the name in their first field, and the id in their third. */
function lookUp(
  file: string,
  key: string,
  noun: string,
): { id: number; row: string[] | undefined } {
  const isId = (text = "") => /^\d+$/.test(text) && Number(text) < 2 ** 31;
  const rows = file.split("\n").map((line) => line.split(":")).filter(([, , id]) => isId(id));
  const row = rows.find(([name, , id]) => isId(key) ? Number(id) === Number(key) : name === key);
  if (row !== undefined || isId(key)) return { id: Number(row?.[2] ?? key), row };
  if (key === "root") return { id: 0, row };
  throw new Error(`the image has no ${noun} "${key}": set "user" to a name that it has, or an id`);
}
