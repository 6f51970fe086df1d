/**
 * Keeps the files that a command has uploaded for an operation until its steps have used them. An
 * upload arrives on one member and expires after an hour, so the master copies and renews it.
 */
import { ClusterError, type NodeId, Semaphore, sleep } from "../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import { concatenated, type ReleaseFiles, Transfer } from "../../apps/files/mod.ts";
import { FILES_FETCH_SERVICE, FILES_READ_SERVICE } from "../../apps/protocol/mod.ts";
import { FETCH_MS, STEPS_AT_ONCE, UPLOAD_RENEWAL_MS } from "../limits.ts";
import type { OperationRecord } from "../operation_table.ts";
import type { MasterDependencies, StepSession } from "./step_session.ts";

/** Files that a command has uploaded to the member `source`. */
interface Upload {
  readonly app: string;
  readonly files: ReleaseFiles;
  readonly source: string;
}

/**
 * Has all trusted members hold the uploads that steps still need, until it is disposed of. A member
 * that fails is left to the step itself, which reports why.
 *
 * @returns `copied`, which resolves once the first copies have been made, or have failed.
 */
export function keepUploads(
  dependencies: MasterDependencies,
  operation: () => OperationRecord,
  canceled: AbortSignal,
): Disposable & { readonly copied: Promise<void> } {
  const ended = new AbortController();
  const signal = AbortSignal.any([dependencies.over, canceled, ended.signal]);
  const slots = new Semaphore(STEPS_AT_ONCE);
  const copyAll = async (): Promise<void> => {
    const copy = (upload: Upload) => slots.run(() => copyToMembers(dependencies, upload, signal));
    await Promise.allSettled(uploadsOf(operation()).map(copy));
  };
  const copied = copyAll();
  const renew = async (): Promise<void> => {
    await copied;
    await sleep(dependencies.node.ports.clock, UPLOAD_RENEWAL_MS, signal);
    while (!signal.aborted) {
      await copyAll();
      await sleep(dependencies.node.ports.clock, UPLOAD_RENEWAL_MS, signal);
    }
  };
  void renew();
  return { copied, [Symbol.dispose]: () => ended.abort() };
}

/** The uploads of unfinished steps. A lone step starts at once, and copies its own files. */
function uploadsOf({ steps }: OperationRecord): Upload[] {
  return steps.flatMap(({ app, action, state }): Upload | [] => {
    if (state === "done" || steps.length === 1) return [];
    if (action?.type === "deploy") return { app, ...action.request };
    return action?.type === "set-up" && action.scripts ? { app, ...action.scripts } : [];
  });
}

async function copyToMembers(
  dependencies: MasterDependencies,
  { app, files, source }: Upload,
  signal: AbortSignal,
): Promise<void> {
  const sources = await trustedMembers(dependencies, source);
  await Promise.allSettled(sources.map((member) =>
    FILES_FETCH_SERVICE.call(
      { app, files, sources },
      (service, body) =>
        dependencies.rpc.client.call(member, { service, body, timeoutMs: FETCH_MS, signal }),
    )
  ));
}

/** The trusted members that are up, with `source` first. */
async function trustedMembers({ apps }: MasterDependencies, source: string): Promise<NodeId[]> {
  const { driver } = await apps.onMaster();
  return driver.roster.hosts().filter(({ isTrusted, isPresent }) => isTrusted && isPresent)
    .map(({ id }) => id).sort((a, b) => Number(b === source) - Number(a === source));
}

/** Reads the only file of an upload for the step's application. */
export async function readUpload(
  { dependencies, clock, signal, step: { app } }: StepSession,
  { files, hash, source }: Omit<Upload, "app"> & { readonly hash: string },
): Promise<Uint8Array> {
  let failure: unknown = new ClusterError("UNAVAILABLE", "No member that has the upload is up");
  for (const member of await trustedMembers(dependencies, source)) {
    const request = { service: FILES_READ_SERVICE.name, body: { app } };
    await using stream: Stream = openStream(
      { signal },
      (options) => dependencies.rpc.client.call(member, { ...request, ...options }),
    );
    const transfer = new Transfer({ send: stream.send, incoming: stream }, clock, member);
    try {
      await transfer.ask([[hash, files.bytes]], files.bytes);
      return await concatenated(transfer.next([hash, files.bytes], "The upload"));
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}
