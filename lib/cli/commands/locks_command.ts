import { clusterLeases, clusterLocks } from "../../client/surveys/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { formatTable, jsonLine, type Paint, paletteFor, sanitize } from "../terminal/mod.ts";
import { withClient } from "../access/with_client.ts";
import type { LeaseView, LeaseWithKeys, LockView } from "../../wire/mod.ts";
import { formatAge } from "../../core/mod.ts";

/** `muster locks [PREFIX]`: who holds what. */
export const locksCommand: Command = {
  name: "locks",
  summary: "the locks that are held: by whom, and who waits",
  usage: ["locks [LOCK]"],
  flags: CLIENT_FLAGS,
  details: "Below the holder of a lock stand those that wait, in the order in which they get it. " +
    "LEASE is what it is held with (MUSTER_LOCK_LEASE of muster lock), TOKEN the fencing " +
    "token, TTL how long the holder may be silent, LEFT when the lock goes to the next " +
    "unless the holder is heard. OWNER is the token with which a program uses a secured " +
    "cluster (muster token list); it is - for members, and in a plain cluster. The master " +
    "answers, through any member.",
  examples: [
    ["muster locks", "all of them"],
    ["muster locks nightly --json", "those whose names begin so, for a program"],
    ["muster leases", "what else lives only while somebody keeps it alive"],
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

/** `muster leases`: what lives only while somebody keeps it alive. */
export const leasesCommand: Command = {
  name: "leases",
  summary: "the leases, and the keys that end with them",
  usage: ["leases"],
  flags: CLIENT_FLAGS,
  details: "A lease ends when nobody has kept it alive for its TTL; LEFT is when that is, unless " +
    "its program is heard. Then its keys are deleted (kv put --lease), and its locks go to " +
    "the next (muster locks). NAMES are some of the keys: in a secured cluster those that " +
    "you may read.",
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

/** Each lock with its holder, and below it those that wait, in the order in which they get it. */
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

/** Each lease, with some of the keys that end with it. */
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
