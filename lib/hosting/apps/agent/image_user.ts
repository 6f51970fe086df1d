/**
 * Chooses the user, group and home directory of a process that runs in a container image. With
 * `"users": "image"`, the image's real users are mapped to the *pool*, the host's range of
 * subordinate user IDs. Otherwise the sandbox has *one user*, who owns every file.
 */
import { posix } from "node:path";
import { type ImageUser, isWithin } from "../../../base/core/mod.ts";
import { HIGHEST_IMAGE_ID } from "../images/mod.ts";

/**
 * The user id if the image suggests no user other than root. It is not 0, because `setuid` does
 * nothing in the sandbox: an entrypoint that restarts itself through `gosu` until it is no longer
 * root would loop for ever.
 */
const DEFAULT_ID = 1_000;
/** The name that we add to `/etc/passwd` or `/etc/group` for an id that the image lacks. */
const ADDED_NAME = "muster";
/** The `USER` of an image that starts as root. */
const ROOT = /^(?:root|0*)(?::|$)/;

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
  /** The mount paths of the application's volumes, with symbolic links resolved. */
  readonly resolved: readonly string[];
}

/**
 * With the image's real users: a process's user, groups and `HOME`, by Docker's rules. The user is
 * `wanted`, or else the image's `USER`, or else root. An id beyond the pool becomes the pool's
 * highest, as it does on the image's files.
 *
 * @param wanted the program's `user` in `services.json`, as `USER` or `USER:GROUP`.
 * @param further the program's `userGroups`.
 * @throws {Error} for a name that the image lacks.
 */
export function resolveUser(
  accounts: Pick<ImageAccounts, "user" | "passwd" | "group">,
  wanted: string | number = accounts.user,
  further: readonly string[] = [],
): { user: ImageUser; home: string } {
  const [name, groupName] = String(wanted).split(":");
  const { id: uid, row = [] } = lookUp(accounts.passwd, name || "0", "user");
  const [login, , , ownGroup, , ownHome] = row;
  const { id: gid } = lookUp(accounts.group, groupName || ownGroup || "0", "group");
  // A group that is named explicitly replaces all those that list the user.
  const listed = groupName || !login ? [] : groupsListing(accounts.group, login);
  const added = further.map((group) => lookUp(accounts.group, group, "group", "userGroups").id);
  const inPool = (id: number) => Math.min(id, HIGHEST_IMAGE_ID);
  const groups = [...new Set([gid, ...listed, ...added].map(inPool))];
  return {
    user: { uid: inPool(uid), gid: inPool(gid), groups },
    home: ownHome || "/",
  };
}

/** The groups that have a user as a member. */
function groupsListing(groupFile: string, login: string): number[] {
  // A row of `/etc/group` is `name:password:gid:member,member`.
  return rowsOf(groupFile).filter(([, , , members = ""]) => members.split(",").includes(login))
    .map(([, , gid]) => Number(gid));
}

/**
 * With one user: guesses that user, and `HOME`. The user is the first of: `wanted`, the image's
 * `USER` unless that is root, `accounts.owner`, and `DEFAULT_ID`.
 *
 * @param wanted the program's `user` in `services.json`, as `USER` or `USER:GROUP`.
 * @throws {Error} for a name that the image lacks.
 */
export function chooseUser(
  accounts: ImageAccounts,
  wanted?: string | number,
): { user: ImageUser; home: string } {
  const expectsRoot = ROOT.test(accounts.user);
  const chosen = wanted ?? (expectsRoot ? accounts.owner : accounts.user);
  const [name = "", groupName] = String(chosen ?? DEFAULT_ID).split(":");
  const account = lookUp(accounts.passwd, name, "user");
  // A row of `/etc/passwd` is `name:password:uid:gid:comment:home:shell`.
  const [login = ADDED_NAME, , , ownGroup, , ownHome] = account.row ?? [];
  const group = lookUp(accounts.group, groupName || ownGroup || String(account.id), "group");
  // An image that expects root keeps its files in `/root`. If a volume is mounted there, the user
  // who replaces root needs the same home, or the files would be written outside the volume.
  const hasRootVolume = accounts.resolved.some((path) => isWithin(path, "/root"));
  // Without such a volume, only the fallback user, `DEFAULT_ID`, gets `/root` as its home. It keeps
  // its own home if that overlaps a volume, because the image stores its data there.
  const keepsOwnHome = chosen !== undefined || overlapsVolume(accounts, ownHome);
  const usesRootHome = wanted === undefined && expectsRoot && (hasRootVolume || !keepsOwnHome);
  const home = usesRootHome ? "/root" : ownHome || "/";
  const user = {
    uid: account.id,
    gid: group.id,
    // Java and SSH read the home directory from `/etc/passwd`, and ignore `HOME`.
    ...home !== ownHome && { passwd: `${login}:x:${account.id}:${group.id}::${home}:/bin/sh` },
    ...!group.row && { group: `${ADDED_NAME}:x:${group.id}:` },
  };
  return { user, home };
}

/**
 * With one user: who would write to a directory if the image had its real users. It is `undefined`
 * if the process would start as root, and nothing says whom it then switches to.
 *
 * @param wanted the program's `user`.
 * @param owner the id that the image gives to that directory.
 */
export function writerOf(
  accounts: ImageAccounts,
  wanted: string | number | undefined,
  owner: number,
): ImageUser | undefined {
  const hinted = { ...accounts, owner: owner || accounts.owner };
  const isKnown = wanted !== undefined || hinted.owner !== undefined || !ROOT.test(accounts.user);
  return isKnown ? chooseUser(hinted, wanted).user : undefined;
}

function overlapsVolume({ resolved }: ImageAccounts, directory = "/"): boolean {
  const home = posix.resolve("/", directory);
  return home !== "/" && resolved.some((path) => isWithin(path, home) || isWithin(home, path));
}

/**
 * Finds a name or numeric id in the contents of `/etc/passwd` or `/etc/group`. Both files have the
 * name in their first field, and the id in their third. A numeric id or `root` needs no row.
 *
 * @param field the field of `services.json` that can replace an unknown name.
 */
function lookUp(
  file: string,
  key: string,
  noun: string,
  field = "user",
): { id: number; row: string[] | undefined } {
  const row = rowsOf(file).find(([name, , id]) =>
    isId(key) ? Number(id) === Number(key) : name === key
  );
  if (row !== undefined || isId(key)) return { id: Number(row?.[2] ?? key), row };
  if (key === "root") return { id: 0, row };
  const advice = `set "${field}" to a name that it has, or an id`;
  throw new Error(`the image has no ${noun} "${key}": ${advice}`);
}

function rowsOf(file: string): string[][] {
  return file.split("\n").map((line) => line.split(":")).filter(([, , id]) => isId(id));
}

function isId(text = ""): boolean {
  return /^\d+$/.test(text) && Number(text) < 2 ** 31;
}
