/**
 * The standby's side of one *round* (an update of its copy of the volumes) from a *holder* that
 * runs 0.8.0. That changes a *draft* of the next copy with rsync, and then commits it. Only a
 * rolling upgrade needs this file and `previous_standby.ts`.
 */
import { Buffer } from "node:buffer";
import { sleep } from "../../../../base/core/mod.ts";
import type { Channel } from "./channel.ts";
import { checkRoom, DiskFull, isOutOfSpace, prepareDraft } from "./draft.ts";
import { REMOVED_NAME_BYTES, ROOM_CHECK_MS } from "./limits.ts";
import { type Entry, listCommand, listTree } from "./listing.ts";
import type { IncomingRound } from "./round.ts";
import { runServer } from "./rsync.ts";
import { attempt, encodeRecords, run, type Sandbox } from "./shell.ts";
import type { Stored, StoreDirectory } from "./store_directory.ts";

/**
 * Identifies a request. The standby greets with the last one, or `null` if its files have changed
 * in another way. It is not stored: after a restart, the draft may have lost data.
 */
export type Stamp = { readonly sender: string; readonly sequence: number };

/** What such a holder asks. All but `prepare` have an answer. */
export type RsyncRequest =
  & { readonly stamp: Stamp }
  & (
    /** Creates the draft, lists it, or deletes the paths in the data. */
    | { readonly op: "prepare" | "list" | "remove" }
    | { readonly op: "rsync"; readonly bytes: number }
    /** A `null` digest says that the last round is still current. */
    | {
      readonly op: "commit";
      readonly capturedAt: number;
      readonly digest: number | null;
      readonly followsCrash: boolean;
    }
  );

/** One such round. */
export interface RsyncRound {
  readonly store: StoreDirectory;
  readonly stored: Stored;
  readonly incoming: IncomingRound;
  readonly channel: Channel;
  /** Takes the stamp of each request, before any file changes. */
  stamped(stamp: Stamp): unknown;
}

const REMOVE = "xargs -0 rm -rf --";
/** Makes parents writable where tools cannot ignore modes. The next rsync restores them. */
const UNLOCK_PARENTS = "xargs -0 dirname -z -- | " +
  `xargs -0 sh -c 'find "$@" -maxdepth 0 -type d -exec chmod u+w {} +' sh`;

/** Adds an entry to a checksum that ignores order: a sum of FNV-1a hashes. */
export function addToDigest(digest: number, { type, size, owner, path }: Entry): number {
  const key = `${type}${size}${owner} ${path}`;
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return digest + (hash >>> 0);
}

/** Serves `first` and the later requests, up to the commit. */
export async function serveRsyncRound(
  { store, stored, incoming, channel, stamped }: RsyncRound,
  first: RsyncRequest,
): Promise<void> {
  const { hasImageUsers } = stored;
  const tree = stored.tree + 1;
  const sandbox = store.sandbox(hasImageUsers, channel.signal);
  // With only the draft in the sandbox, no symbolic link can lead to the complete round.
  const confined = { ...sandbox, directory: store.path(tree) };
  let request = first;
  let data: Uint8Array[] = [];
  stamped(request.stamp);
  if (request.op !== "commit") await prepareDraft(sandbox, tree);
  while (request.op !== "commit") {
    if (request.op === "remove") await remove(confined, Buffer.concat(data));
    else if (request.op === "rsync") await receiveFiles(confined, channel, request.bytes);
    else if (request.op === "list") {
      await run(sandbox, "list the standby's files", listCommand(tree, sandbox), {
        output: (records) => channel.sendData(encodeRecords(records)),
      });
    }
    if (request.op !== "prepare") await channel.send({});
    data = [];
    let dataBytes = 0;
    request = await channel.receive<RsyncRequest>((bytes) => {
      dataBytes += bytes.length;
      if (dataBytes > REMOVED_NAME_BYTES) throw new Error("the holder sent too many paths");
      data.push(bytes);
    });
    stamped(request.stamp);
  }

  const { capturedAt, digest, followsCrash } = request;
  const round = { number: incoming.number, capturedAt, volumes: incoming.volumes };
  if (digest === null) await store.save({ tree: stored.tree, round, hasImageUsers });
  else {
    let found = 0;
    await listTree(sandbox, String(tree), (entry) => found = addToDigest(found, entry));
    if (found !== digest) {
      const problem = "the standby's files differ from those that were sent";
      throw new Error(`${problem}: the next round repairs them`);
    }
    await store.commitDraft(sandbox, incoming, { tree, round, hasImageUsers }, followsCrash);
  }
  incoming.committed?.();
  await channel.send({});
}

async function remove(draft: Sandbox, input: Uint8Array): Promise<void> {
  if ((await attempt(draft, REMOVE, { input })).status === 0) return;
  await attempt(draft, UNLOCK_PARENTS, { input });
  await run(draft, "delete files on the standby", REMOVE, { input });
}

/** Runs rsync for about that many bytes, and stops it before it fills the disk. */
async function receiveFiles(draft: Sandbox, channel: Channel, bytes: number): Promise<void> {
  checkRoom(draft, bytes);
  const done = new AbortController();
  const watch = async () => {
    while (!done.signal.aborted) {
      checkRoom(draft, 0);
      await sleep(draft.ports.clock, ROOM_CHECK_MS, done.signal);
    }
  };
  const [outcomes] = await Promise.all([
    runServer(draft, channel).finally(() => done.abort()),
    watch().catch((error) => channel.fail(error)),
  ]);
  if (outcomes.some(({ errors }) => isOutOfSpace(errors))) throw new DiskFull(bytes);
}
