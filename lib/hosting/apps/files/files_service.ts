import { ClusterError, type NodeId, Semaphore } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter, openStream, type Stream } from "../../../base/streams/mod.ts";
import { TRANSFER_SILENCE_MS, UPLOADS, WAITING_UPLOADS } from "./limits.ts";
import { isReleaseFiles } from "./manifest.ts";
import type { MemberStorage } from "./member_storage.ts";
import type { FetchOptions, ReleaseFiles } from "./release_store.ts";
import type { MayReuse } from "./shared_layers.ts";
import { PeerFault, Transfer, withKeepalive } from "./transfer.ts";

/** A valid request of `muster.files`, whose table is in `apps/protocol`. */
export interface FilesRequest {
  /** What to do. */
  readonly op: "upload" | "list";
  /** The application. */
  readonly app: string;
  /** The release's files. */
  readonly files: ReleaseFiles;
  /** The applications whose image layers an upload may skip. */
  readonly siblings?: unknown;
}

/** Likewise of `muster.files-read`. */
export interface ReadRequest {
  readonly app: string;
  readonly holds?: ReleaseFiles;
}

const READ_SERVICE = "muster.files-read";

/** What the `muster.files` service needs from its node. */
export interface ServiceDependencies {
  /** The node. */
  readonly node: Pick<HostNode, "id" | "self">;
  /** Calls other members. */
  readonly members: MemberCalls;
  /** Whether a member may have an application's files. */
  mayRead(member: NodeId, app: string): boolean | Promise<boolean>;
  /** Whether the client that makes a call may deploy an application. */
  mayDeploy(call: ServedCall, app: string): boolean;
  /** Whether to believe a connected member that says it has some files. */
  isTrusted(member: NodeId): boolean;
  /** A member's name, for error messages. Default: its id. */
  nameOf?(member: NodeId): string;
}

/** Serves `muster.files`, and calls that service on other members to fetch their files. */
export class FilesService {
  readonly #dependencies: ServiceDependencies;
  readonly #storage: MemberStorage;
  readonly #uploads = new Semaphore(UPLOADS);

  constructor(dependencies: ServiceDependencies, storage: MemberStorage) {
    this.#dependencies = dependencies;
    this.#storage = storage;
  }

  /** Gets the files that this member lacks from the first of `options.sources` that has them. */
  async fetch(app: string, files: ReleaseFiles, options: FetchOptions): Promise<void> {
    const { node, members, nameOf = String } = this.#dependencies;
    const signal = AbortSignal.any([this.#storage.signal, options.signal ?? []].flat());
    if (await this.#storage.holds(app, files)) return;
    const faults: string[] = [];
    for (const source of options.sources.filter((each) => each !== node.id)) {
      let stream: Stream | undefined;
      let transfer: Transfer | undefined;
      const open = () => {
        const request = { service: READ_SERVICE, body: { app } satisfies ReadRequest };
        stream ??= openStream({ signal }, (all) => members.call(source, { ...request, ...all }));
        const channel = { send: stream.send, incoming: stream };
        return transfer ??= new Transfer(channel, this.#storage.disk.clock, nameOf(source));
      };
      let isConfirmed: Promise<boolean> | undefined;
      const mayReuse = () => isConfirmed ??= this.#confirmHeld(source, app, files, signal);
      try {
        await this.#storage.receive(app, files, open, { mayReuse, progress: options.progress });
        stream?.end();
        return;
      } catch (error) {
        stream?.cancel();
        if (!(error instanceof PeerFault) || signal.aborted) throw error;
        faults.push(`${nameOf(source)}: ${error.message}`);
      }
    }
    const reason = faults.slice(0, 3).join("; ") || "no other member has them";
    const { corruption } = this.#storage.storeOf(app);
    const message = `${node.self.name} cannot get the files: ${reason}`;
    throw new ClusterError("UNREACHABLE", corruption ? `${message}. ${corruption}` : message);
  }

  /**
   * Asks `source` whether it has all of these files, including their image layers. Only then may
   * this member skip their transfer, and link them from another application's store. That `source`
   * has the manifest (the list of files) is not enough: an unfinished upload can leave one that
   * names another application's private layer.
   */
  async #confirmHeld(
    source: NodeId,
    app: string,
    files: ReleaseFiles,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { members, isTrusted } = this.#dependencies;
    const body = { app, holds: { ...files } } satisfies ReadRequest;
    await using stream = openStream(
      { signal, timeoutMs: TRANSFER_SILENCE_MS },
      (options) => members.call(source, { service: READ_SERVICE, body, ...options }),
    );
    return await stream.result.catch(() => false) === true && isTrusted(source);
  }

  /** Serves a member that reads files. */
  async read({ app, holds }: ReadRequest, call: ServedCall): Promise<boolean | null> {
    const transfer = this.#transferOver(writerOf(call), call);
    await this.#checkReader(app, call);
    if (holds !== undefined) return await this.#storage.holds(app, holds);
    await this.#storage.use(app, ({ store }) => transfer.supply((wanted) => store.read(wanted)));
    return null;
  }

  /** Serves a client that uploads or lists files. The caller has checked its right to deploy. */
  async serve(request: FilesRequest, call: ServedCall): Promise<null> {
    const { app, files } = request;
    const writer = writerOf(call);
    if (!isReleaseFiles(files)) {
      throw new ClusterError("BAD_REQUEST", '"files" are too many or too large');
    }
    if (request.op === "upload") {
      // An upload may skip the image layers that another application (`owner`) has here. The client
      // must be allowed to deploy `owner`, and so to read them anyway. It must also list `owner` in
      // `siblings`, or an admin's deploy of a stranger's image could take any private layer.
      const mayReuse = (owner: string) =>
        Array.isArray(request.siblings) && request.siblings.includes(owner) &&
        this.#dependencies.mayDeploy(call, owner);
      await this.#upload(app, files, this.#transferOver(writer, call), mayReuse, call.signal);
    } else {
      await this.#storage.use(app, async ({ store }) => {
        for (const page of await store.pagesOf(files.id)) {
          await writer.write(await store.entriesOf(page));
        }
      });
    }
    return null;
  }

  #transferOver(writer: ChunkWriter, { incoming }: ServedCall): Transfer {
    const channel = { send: (chunk: unknown) => writer.write(chunk), incoming };
    return new Transfer(channel, this.#storage.disk.clock, "the sender");
  }

  async #checkReader(app: string, { from, principal }: ServedCall): Promise<void> {
    // A client's call has a principal, also when a member passes it on.
    const isMember = from !== undefined && principal === undefined;
    if (isMember && await this.#dependencies.mayRead(from, app)) return;
    const advice = "an admin can allow a member with muster deploy --approve NODE";
    throw new ClusterError("FORBIDDEN", `The caller may not have the files of ${app}: ${advice}`);
  }

  async #upload(
    app: string,
    files: ReleaseFiles,
    transfer: Transfer,
    mayReuse: MayReuse,
    signal: AbortSignal,
  ): Promise<void> {
    const { member, clock } = this.#storage.disk;
    if (this.#uploads.waiting >= WAITING_UPLOADS) {
      throw new ClusterError("OVERLOADED", `${WAITING_UPLOADS} uploads are waiting at ${member}`);
    }
    const turn = Promise.withResolvers<void>();
    const waiting = withKeepalive(clock, () => transfer, () => turn.promise);
    await this.#uploads.run(async () => {
      turn.resolve();
      await waiting;
      signal.throwIfAborted();
      await this.#storage.receive(app, files, () => transfer, { mayReuse });
      await this.#storage.use(app, (directory) => directory.takeOverLayers(files.id));
    });
  }
}

function writerOf({ pipe }: ServedCall): ChunkWriter {
  if (pipe === undefined) throw new ClusterError("BAD_REQUEST", "Files are sent as a stream");
  return new ChunkWriter(pipe, pipe.output);
}
