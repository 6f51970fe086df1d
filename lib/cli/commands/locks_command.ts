import { clusterLeases, clusterLocks } from "../../messaging/client/surveys/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { formatTable, jsonLine, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import type { LeaseView, LeaseWithKeys, LockView } from "../../base/wire/mod.ts";
import { formatAge } from "../../base/core/mod.ts";

/** `muster locks [PREFIX]`: lists locks with their holders and waiters. */
export const locksCommand: Command = {
  name: "locks",
  summary: "list locks with their holders and waiters",
  usage: ["locks [LOCK]"],
  flags: CLIENT_FLAGS,
  details: "Waiters are listed below the holder, in queue order. LEASE is the holder's lease " +
    "(MUSTER_LOCK_LEASE), TOKEN the fencing token, TTL the lease's time to live, and LEFT the " +
    "time until it expires unless renewed. OWNER is the client's access token (muster token " +
    "list), or - for members and in an unsecured cluster. The data comes from the master.",
  examples: [
    ["muster locks", "all of them"],
    ["muster locks nightly --json", "locks with this prefix, as JSON"],
    ["muster leases", "list the leases"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [prefix] = args.positionals;
    const found = await withClient(args, context, (access) => clusterLocks(access, prefix));
    const paint = paletteFor(output.isTerminal, output.columns);
    output.out(args.isOn("json") ? jsonLine(found) : locksTable(found.locks, paint));
    return EXIT.done;
  },
};

/** `muster leases`: lists leases and their keys. */
export const leasesCommand: Command = {
  name: "leases",
  summary: "list leases and their keys",
  usage: ["leases"],
  flags: CLIENT_FLAGS,
  details: "A lease expires if it is not renewed within its TTL; LEFT is the time remaining. " +
    "Its keys (kv put --lease) are then deleted and its locks released. NAMES shows some of its " +
    "keys, limited to those that you may read.",
  examples: [["muster leases", "all of them"], ["muster leases --json", "for a program"]],
  arguments: [0, 0],
  async run(args, context) {
    const { output } = context;
    const found = await withClient(args, context, clusterLeases);
    const paint = paletteFor(output.isTerminal, output.columns);
    output.out(args.isOn("json") ? jsonLine(found) : leasesTable(found.leases, paint));
    return EXIT.done;
  },
};

const LOCKS_HEADER = ["LOCK", "STATE", "LEASE", "TOKEN", "TTL", "LEFT", "OWNER"];
const LEASES_HEADER = ["LEASE", "TTL", "LEFT", "OWNER", "KEYS", "NAMES"];
const NOTHING = "-";

/** A row for each lock's holder, followed by its waiters in queue order. */
export function locksTable(locks: readonly LockView[], paint: Paint): string {
  if (locks.length === 0) return "No lock is held";
  const rows = locks.flatMap(({ name, token, holder, waiters }) => [
    claimRow(name, paint("good", "held"), holder, String(token)),
    ...waiters.map((waiter) => claimRow(name, paint("doubtful", "waiting"), waiter, NOTHING)),
  ]);
  const header = LOCKS_HEADER.map((title) => paint("heading", title));
  const fit = { columns: paint.columns, leaveOut: [4, 5, 6, 2] };
  return formatTable([header, ...rows], [2, 3, 4, 5], fit);
}

/** A row for each lease, with some of its keys. */
export function leasesTable(leases: readonly LeaseWithKeys[], paint: Paint): string {
  if (leases.length === 0) return "There are no leases";
  const rows = leases.map((lease) => [
    ...[String(lease.lease), ...timesOf(lease)],
    ownerOf(lease),
    String(lease.keyCount),
    lease.keys.length === 0
      ? NOTHING
      : sanitize(lease.keys.join(", ")) + (lease.keyCount > lease.keys.length ? ", …" : ""),
  ]);
  const header = LEASES_HEADER.map((title) => paint("heading", title));
  const fit = { columns: paint.columns, leaveOut: [1, 3, 2] };
  return formatTable([header, ...rows], [0, 1, 2, 4], fit);
}

function claimRow(name: string, state: string, claim: LeaseView, token: string): string[] {
  return [sanitize(name), state, String(claim.lease), token, ...timesOf(claim), ownerOf(claim)];
}

function timesOf({ ttlMs, leftMs }: LeaseView): string[] {
  return [formatAge(ttlMs), leftMs === null ? NOTHING : formatAge(leftMs)];
}

function ownerOf({ owner }: LeaseView): string {
  return owner === null ? NOTHING : sanitize(owner);
}
