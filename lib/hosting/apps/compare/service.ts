/**
 * Serves `muster volume compare`. The *holder*, the member with the live volume, compares that with
 * another copy on any member. It reports the differences, and can fetch the missing files.
 */
import { Buffer } from "node:buffer";
import { badRequest, ClusterError, type NodeId, type Processes } from "../../../base/core/mod.ts";
import type { RequestOf } from "../../../base/core/shapes/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter, openStream, readFed, type Stream } from "../../../base/streams/mod.ts";
import { type Application, defaultVolumesOf } from "../config/mod.ts";
import type { LiveCommand } from "../live_command.ts";
import { base64Pieces, type COMPARE_SERVICE, COPY_READ_SERVICE } from "../protocol/mod.ts";
import {
  FETCHED,
  previousOf,
  type ToolSetting,
  type VolumeDisk,
  type VolumePlace,
} from "../volumes/mod.ts";
import { differences, parentsOf, textOf } from "./differences.ts";
import { entriesIn, PUBLISH, READERS, run } from "./tools.ts";

type Comparison = RequestOf<typeof COMPARE_SERVICE>;
type CopyRead = RequestOf<typeof COPY_READ_SERVICE>;

/** What comparisons need of their member. */
export interface CompareDependencies {
  /** This node. */
  readonly node: NodeContext;
  /** Starts tools. */
  readonly processes: Processes;
  /** Calls other members. */
  readonly members: MemberCalls;
  /** The directories of its volumes. */
  readonly disk: VolumeDisk;
  /** The release of an application that runs here. */
  applicationOf(app: string): Application | undefined;
  /** Throws unless the application's volumes are in use here, and keeps them from moving. */
  command(app: string, signal: AbortSignal): Promise<LiveCommand>;
  /** Resolves once a standby that is in sync has the changes so far. */
  awaitStandby(app: string): Promise<void>;
}

/** Serves both sides of `muster volume compare`. */
export class Comparisons {
  readonly #dependencies: CompareDependencies;
  /** The directories of the volumes that are getting files. */
  readonly #fetching = new Set<string>();

  /** Does nothing until it is asked. */
  constructor(dependencies: CompareDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * @internal On the holder: streams the differences, and with `fetches` adds the missing files.
   */
  async compare(request: Comparison, call: ServedCall): Promise<null> {
    const { node, processes, disk, applicationOf, command } = this.#dependencies;
    const { app, name, id, member, paths } = request;
    const output = outputOf(call);
    if (!defaultVolumesOf(applicationOf(app)).includes(name)) {
      throw badRequest(`${node.self.name} has no live volume ${app}/${name} of the default kind`);
    }
    using use = await command(app, call.signal);
    const setting = await disk.toolSetting({ app, name }, processes, call.signal);
    const read = { app, name, hasImageUsers: setting.hasImageUsers === true };
    const other = { ...read, ...id && { id } };
    await using copy = this.#open(member, { op: "list", ...other }, call.signal);
    await using live = this.#open(node.id, { op: "list-live", ...read }, call.signal);
    const wanted = paths.map((path) => Buffer.from(`./${path}`).toString("latin1"));
    let roomBytes = request.fetches ? disk.files.room(disk.homeOf(read)) ?? Infinity : Infinity;
    async function* missingPaths(): AsyncGenerator<string> {
      let last = "";
      for await (const found of differences(entriesIn(copy), entriesIn(live), wanted)) {
        const { path } = found;
        await output.write({ ...found, path: textOf(path) });
        if (found.state !== "missing" || !request.fetches) continue;
        roomBytes -= found.bytes;
        if (roomBytes < 0) {
          throw new ClusterError("NO_SPACE", `The disk of ${node.self.name} has no room for them`);
        }
        // A directory that the volume lacks gets its mode and owner from the archive too.
        const parents = parentsOf(path).slice(1).filter((each) => !last.startsWith(`${each}/`));
        yield Buffer.from(`${[...parents, path].join("\0")}\0`, "latin1").toBase64();
        last = path;
      }
    }
    // Without `fetches` it yields nothing, so one step runs it to its end.
    if (!request.fetches) return await missingPaths().next().then(() => null);
    await using archive = this.#open(member, { op: "pack", ...other }, call.signal);
    const fenced = { ...setting, fence: use.isolation?.fence };
    await this.#add(read, readFed(archive, missingPaths()), fenced);
    return null;
  }

  /** @internal On the member that has a copy: streams its listing, or an archive. */
  async read({ op, id, hasImageUsers, ...volume }: CopyRead, call: ServedCall): Promise<null> {
    const { processes, disk } = this.#dependencies;
    const output = outputOf(call);
    const place = id === undefined ? volume : previousOf({ ...volume, id });
    const setting = await disk.toolSetting(place, processes, call.signal);
    if (op === "pack" && setting.hasImageUsers !== hasImageUsers) {
      throw badRequest('That copy is for another "users", so its files have the wrong owners');
    }
    await run(setting, READERS[op], `Cannot read ${setting.directory}`, {
      input: op === "pack" ? decoded(call.incoming) : [],
      async output(bytes) {
        for (const piece of base64Pieces(bytes)) await output.write(piece);
      },
    });
    return null;
  }

  /** Unpacks an archive beside the volume, syncs it, and only then renames its files in. */
  async #add(
    place: VolumePlace,
    archive: AsyncIterable<unknown>,
    setting: ToolSetting,
  ): Promise<void> {
    const { disk, awaitStandby } = this.#dependencies;
    const home = { ...setting, directory: disk.homeOf(place) };
    if (this.#fetching.has(home.directory)) throw badRequest("Another fetch is in progress");
    this.#fetching.add(home.directory);
    using _done = { [Symbol.dispose]: () => void this.#fetching.delete(home.directory) };
    await using scratch = await disk.scratch(place, FETCHED);
    const stage = { ...setting, directory: scratch.path, fence: undefined };
    const unpack = ["tar", "-xpf-", "--numeric-owner", "--delay-directory-restore"];
    await run(stage, unpack, "Nothing was fetched", { input: decoded(archive) });
    await run(stage, ["sync", "-f", "."], "Nothing was fetched");
    // Only this step changes the volume, so like its programs it needs the lease, and can pause.
    const left = "Some files were not fetched, since their names are now taken or not writable";
    await run(home, ["bash", "-c", PUBLISH, FETCHED], left);
    await run(stage, ["sync", "-f", "."], "The fetched files may not be durable");
    if (setting.fence !== undefined) await awaitStandby(place.app);
  }

  #open(member: NodeId, body: CopyRead, signal: AbortSignal): Stream {
    const { node, members } = this.#dependencies;
    const service = COPY_READ_SERVICE.name;
    return openStream({ signal, idleMs: 0 }, (options) => {
      // Without a clock, a stream to this member itself would get no credit.
      options.pipe.watchIdle(node.ports.clock, service);
      return members.call(member, { service, body, ...options });
    });
  }
}

function outputOf({ pipe }: ServedCall): ChunkWriter {
  if (pipe === undefined) throw badRequest("A comparison is a stream");
  return new ChunkWriter(pipe, pipe.output);
}

async function* decoded(chunks: AsyncIterable<unknown>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) yield Uint8Array.fromBase64(chunk as string);
}
