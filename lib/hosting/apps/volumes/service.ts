import {
  ClusterError,
  diskMessageOf,
  type Json,
  type Millis,
  onAbort,
  type Processes,
  Semaphore,
  sleep,
} from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import { MOVE_NEEDS_UPGRADE } from "../../../base/previous_release/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import { setupStateOf } from "./first_start.ts";
import {
  MOVE_POLL_MS,
  PREVIOUS_COPIES,
  SIZE_MS_PER_VOLUME,
  SIZE_REST_FACTOR,
  VOLUME_SIZE_MS,
} from "./limits.ts";
import type { MemberVolumes } from "./member_volumes.ts";
import type { Inventory, VolumePlace } from "../volume_inventory.ts";
import type { VolumeRequest } from "../data_services.ts";
import { previousOf } from "./previous.ts";
import { discardConverted, replaceCopy, stageRestored } from "./replacement.ts";
import type { Marker } from "./rules.ts";
import { convertFiles, diskUsage, hasFilesOutsidePool } from "./tools.ts";
import { isBrokenDisk } from "./volume_disk.ts";

/** What may have a volume's files open on this member, in order of precedence. */
export type VolumeUse = "commands" | "programs" | "upkeep tasks" | undefined;

/** What the service needs to know of the applications on this member. */
export interface VolumeUsers {
  /** What runs on a volume now. */
  useOf(place: VolumePlace): VolumeUse;
  /** Stores the master's word on a volume durably. Returns whether that has reached `epoch`. */
  storeRecord(place: VolumePlace, epoch: number): Promise<boolean>;
  /** The distinct `UID:GID` of a volume's writers, if they run in an image with one user. */
  ownersOf(place: VolumePlace, signal: AbortSignal): Promise<string[]>;
}

/** @internal A member's end of the master's stream for a move. */
export interface MasterStream {
  readonly incoming: AsyncIterable<Json>;
  readonly signal: AbortSignal;
  write(chunk: Json): Promise<void> | void;
}

/** @internal Copies the files of moves: see `../standby/member/transfers.ts`. */
export type VolumeTransfers = {
  [Op in "send" | "receive"]: (
    request: VolumeRequest<Op>,
    master: MasterStream,
    beforeLastStep: () => Promise<void>,
  ) => Promise<void>;
};

type VolumeReply = Inventory | string[] | string | boolean | null;

type Marked = VolumePlace & { readonly marker: Marker };

interface Size {
  bytes: number | null;
  freshUntil: Millis;
  isCounting: boolean;
}

/** Carries out the master's requests about the volumes on this member. */
export class VolumeService {
  readonly #node: NodeContext;
  readonly #processes: Processes;
  readonly #volumes: MemberVolumes;
  readonly #users: VolumeUsers;
  readonly #transfers: VolumeTransfers;
  readonly #over = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  /** By directory. */
  readonly #sizes = new Map<string, Size>();
  readonly #counts = new Semaphore(1);
  /** The latest adoption of each `source`, until it has written its marker. */
  readonly #adoptions = new Map<string, Promise<void>>();

  /** Does nothing until it is asked. */
  constructor(
    node: NodeContext,
    processes: Processes,
    volumes: MemberVolumes,
    users: VolumeUsers,
    transfers: VolumeTransfers,
  ) {
    this.#node = node;
    this.#processes = processes;
    this.#volumes = volumes;
    this.#users = users;
    this.#transfers = transfers;
  }

  /** @internal Serves a request of a member that may vote. */
  async serve(request: VolumeRequest, call: ServedCall): Promise<VolumeReply> {
    const signal = AbortSignal.any([call.signal, this.#over.signal]);
    try {
      signal.throwIfAborted();
      return await this.#track(this.#perform(request, call, signal)) ?? null;
    } catch (cause) {
      if (cause instanceof ClusterError && cause.code === "COMPARE_FAILED") throw cause;
      const what = "name" in request
        ? `${request.op === "plan-conversion" ? "convert" : request.op} the volume ${request.name}`
        : "list its volumes";
      const reason = `${this.#node.self.name} cannot ${what}`;
      const isDenied = "name" in request && (cause as { code?: unknown })?.code === "EACCES";
      const advice = isDenied ? `; ${await this.#volumes.disk.ownerAdvice(request)}` : "";
      const message = `${reason}: ${diskMessageOf(cause)}${advice}`;
      throw new ClusterError("STORE_FAILED", message, { cause });
    }
  }

  /** Ends the moves and counts in progress. */
  async stop(): Promise<void> {
    this.#over.abort(new Error("the node is stopping"));
    await Promise.allSettled(this.#running);
    await this.#volumes.disk.stop();
  }

  #track<Result>(work: Promise<Result>): Promise<Result> {
    this.#running.add(work);
    return work.finally(() => this.#running.delete(work));
  }

  async #perform(
    request: VolumeRequest,
    { pipe, incoming }: ServedCall,
    signal: AbortSignal,
  ): Promise<VolumeReply | void> {
    const { disk, changes } = this.#volumes;
    switch (request.op) {
      case "inventory":
        return await this.#list(request, signal);
      case "create":
        return await this.#create(request);
      case "setup":
        return await setupStateOf(disk, request);
      case "plan-conversion":
        return await this.#planConversion(request, request.bytes, signal);
      case "has-rounds":
        return (await disk.appsWithRounds()).includes(request.app);
      case "renew":
        return await changes.run(() => this.#renew(request));
      case "adopt":
        return await this.#adopt(request, signal);
      case "delete":
        return await changes.run(() => this.#delete(request, request.marker));
      case "delete-previous":
        return await changes.run(() => this.#deletePrevious(request, request.id));
      case "release":
        return await this.#release(request, signal, true);
      case "replace":
        return await changes.run(async () => {
          const isInPlace = await replaceCopy(disk, request, request.copy, request.marker);
          return isInPlace && await disk.hasImageUsers(request) ? "image" : isInPlace;
        });
    }
    if (pipe === undefined) throw new Error("a move needs a stream");
    pipe.onClose(onAbort(signal, () => pipe.fail(ClusterError.from(signal.reason))));
    const writer = new ChunkWriter(pipe, pipe.output);
    if (request.op === "convert") return await this.#convert(request, writer, signal);
    if (request.peer === undefined) throw new Error(MOVE_NEEDS_UPGRADE);
    const master = { incoming, signal, write: writer.write.bind(writer) };
    const makeWay = () => changes.run(() => this.#setOldCopyAside(request));
    if (request.op === "receive") await this.#transfers.receive(request, master, makeWay);
    else await this.#transfers.send(request, master, () => this.#release(request, signal));
  }

  /** Creates an empty copy. A repeated request succeeds as long as the directory is still empty. */
  async #create(request: Marked): Promise<void> {
    const { disk } = this.#volumes;
    const found = await disk.find(request);
    if (found?.marker?.id !== request.marker.id) return await disk.create(request, request.marker);
    if (await disk.isEmpty(request)) return;
    throw new Error("it has files of it already: see muster volume adopt");
  }

  /** Returns a warning, if there is one. */
  async #adopt(request: Marked, signal: AbortSignal): Promise<string | undefined> {
    const { disk, changes } = this.#volumes;
    const found = await disk.find(request);
    if (found === undefined) throw new Error(`it has no directory ${disk.directoryOf(request)}`);
    const refusal = disk.claim(request, found);
    if (refusal !== undefined) throw new Error(refusal);
    await disk.admit(found.marker ?? request.marker);
    const mark = () => this.#markAdopted(request);
    // Programs can make that slow in a source, and the starts of others wait for `changes`.
    await (request.source === undefined ? changes.run(mark) : this.#inTurn(request.source, mark));
    if (request.source === undefined && !await disk.isEmpty(request).catch(() => false)) {
      await disk.endSetup(request);
    }
    const setting = await disk.toolSetting(request, this.#processes, signal);
    const check = setting.hasImageUsers
      ? hasFilesOutsidePool(setting)
      : disk.hasForeignFiles(request);
    if (!await check.catch(() => true)) return undefined;
    const message = `Files of ${request.app}/${request.name} on ${this.#node.self.name} belong ` +
      `to another user, so programs may be unable to change them; ${await disk.ownerAdvice(
        request,
      )}`;
    this.#node.events.emit({ event: "warning", code: "NOT_PERMITTED", message });
    return message;
  }

  /**
   * A deploy chooses a new id, with the epoch 0, if it has seen no marker. An earlier attempt, or
   * another application with that `source`, may have written one since. The master then plans
   * again.
   */
  async #markAdopted(request: Marked): Promise<void> {
    const { disk } = this.#volumes;
    const { id, epoch } = request.marker;
    const { marker } = await disk.find(request) ?? {};
    if (epoch === 0 && marker !== undefined && marker.id !== id) {
      throw new ClusterError("COMPARE_FAILED", `The volume ${request.name} has just got a marker`);
    }
    await disk.mark(request, request.marker);
  }

  #inTurn(source: string, mark: () => Promise<void>): Promise<void> {
    const marked = this.#adoptions.get(source)?.then(mark, mark) ?? mark();
    this.#adoptions.set(source, marked);
    return marked.finally(() => {
      if (this.#adoptions.get(source) === marked) this.#adoptions.delete(source);
    });
  }

  async #list(
    { sources, waitMs, counts, app }: VolumeRequest<"inventory">,
    signal: AbortSignal,
  ): Promise<Inventory> {
    const { disk } = this.#volumes;
    const { clock } = this.#node.ports;
    const endAt = clock.now() + waitMs;
    const own = await disk.list("", app);
    const sizes = own.map((place) => this.#sizeOf(place, counts));
    const aside = (await disk.listPrevious(app)).map((place) => {
      const directory = disk.directoryOf(previousOf(place));
      // A previous copy never changes, so it is measured only when a request asks for sizes.
      const size = counts ? this.#sizeOf(previousOf(place), false) : this.#sizes.get(directory);
      return { ...place, directory, size };
    });
    const counted = [...sizes, ...aside.flatMap(({ size }) => size ?? [])];
    const places = [...own, ...sources];
    // One unreadable directory must not hide the others.
    const found = await Promise.all(
      places.map((place) => disk.find(place, waitMs).catch(() => undefined)),
    );
    const positions = await Promise.all(own.map((each) => disk.positionOf(each).catch(() => "")));
    while (counts && clock.now() < endAt && counted.some(({ isCounting }) => isCounting)) {
      signal.throwIfAborted();
      await sleep(clock, MOVE_POLL_MS, signal);
    }
    const previous = await Promise.all(aside.map(async ({ size, ...copy }) => {
      const hasImageUsers = await disk.hasImageUsers(previousOf(copy)).catch(() => false);
      return { ...copy, bytes: size?.bytes ?? null, ...hasImageUsers && { hasImageUsers } };
    }));
    const copies = places.flatMap((place, at) => {
      const newest = previous.find(({ app, name }) => app === place.app && name === place.name);
      return found[at] === undefined ? [] : {
        ...place,
        ...found[at].marker && { marker: found[at].marker },
        directory: disk.directoryOf(place),
        ...newest && place.source === undefined && { previous: newest.directory },
        ...positions[at] && { position: positions[at] },
        bytes: sizes[at]?.bytes ?? null,
        hasCommands: this.#users.useOf(place) === "commands",
      };
    });
    return { copies, previous };
  }

  /** Returns the last count, and starts another if that is old. */
  #sizeOf(place: VolumePlace, isWantedNow: boolean): Size {
    const directory = this.#volumes.disk.directoryOf(place);
    const { clock } = this.#node.ports;
    const size = this.#sizes.get(directory) ??
      { bytes: null, freshUntil: -Infinity, isCounting: false };
    this.#sizes.set(directory, size);
    const isFresh = !isWantedNow && clock.now() < size.freshUntil;
    if (size.isCounting || isFresh) return size;
    size.isCounting = true;
    void this.#track(this.#counts.run(async () => {
      const { signal } = this.#over;
      const startedAt = clock.now();
      const setting = this.#volumes.disk.toolSetting(place, this.#processes, signal);
      const bytes = await setting.then(diskUsage, () => null);
      const restMs = Math.max(
        VOLUME_SIZE_MS,
        SIZE_MS_PER_VOLUME * this.#sizes.size,
        SIZE_REST_FACTOR * (clock.now() - startedAt),
      );
      Object.assign(size, { bytes, freshUntil: clock.now() + restMs, isCounting: false });
    }));
    return size;
  }

  /**
   * Gives a replicated volume an empty copy here, and sets any old files aside. The epoch check
   * keeps a delayed request from displacing a newer copy.
   */
  async #renew(request: Marked): Promise<void> {
    const { disk } = this.#volumes;
    const { id, epoch } = request.marker;
    const found = await disk.find(request);
    if (found?.marker?.id === id && found.marker.epoch >= epoch) {
      throw new Error("it has a later copy");
    }
    const use = this.#users.useOf(request);
    if (use !== undefined) throw new Error(`${use} of ${request.app} are using its old copy`);
    if (found && await disk.isEmpty(request)) return await disk.mark(request, request.marker);
    if ((await disk.previous(request)).length >= PREVIOUS_COPIES) {
      throw new Error(`it has ${PREVIOUS_COPIES} previous copies: delete one`);
    }
    await disk.setAside(request);
    await disk.create(request, request.marker);
  }

  /** A request that arrives late must not delete a copy that has been created or adopted since. */
  async #delete(place: VolumePlace, expected: Marker | undefined): Promise<void> {
    const { disk } = this.#volumes;
    const found = await disk.find(place);
    if (found === undefined) return;
    const isSame = found.marker?.id === expected?.id && found.marker?.epoch === expected?.epoch;
    if (!isSame) throw new Error("it has changed meanwhile");
    const use = this.#users.useOf(place);
    if (use === "commands" || use === "programs") {
      throw new Error(`${use} of ${place.app} are using it`);
    }
    // Without the pool, the files would lose their name and stay.
    await disk.admit(found.marker);
    await discardConverted(disk, place, Infinity);
    await disk.delete(place);
    this.#sizes.delete(disk.directoryOf(place));
  }

  async #deletePrevious(place: VolumePlace, id: string): Promise<void> {
    const { disk } = this.#volumes;
    const found = (await disk.previous(place)).find((each) => each.id === id);
    if (found === undefined) return;
    await disk.admit((await disk.find(previousOf(found)).catch(() => undefined))?.marker);
    await disk.delete(previousOf(found));
    this.#sizes.delete(disk.directoryOf(previousOf(found)));
  }

  /**
   * The new marker keeps any process from starting, even after a reboot without a master. If the
   * volumes' disk has turned read-only, the stored record of the move does that instead.
   */
  async #release(request: Marked, signal: AbortSignal, mayBeLost = false): Promise<void> {
    const { disk, changes } = this.#volumes;
    const { id, epoch } = request.marker;
    const wait = async () => {
      signal.throwIfAborted();
      await sleep(this.#node.ports.clock, MOVE_POLL_MS, signal);
    };
    try {
      await changes.run(async () => {
        const { marker } = await disk.find(request) ?? {};
        if (marker?.id !== id && mayBeLost) return;
        if (marker?.id !== id || marker.epoch > epoch) throw new Error("it does not hold it");
        await disk.mark(request, request.marker);
      });
    } catch (error) {
      if (!isBrokenDisk(error)) throw error;
      while (!await this.#users.storeRecord(request, epoch)) await wait();
    }
    while (this.#users.useOf(request) !== undefined) await wait();
  }

  /** Finds out before the programs stop whether the converted copies fit. */
  async #planConversion(place: VolumePlace, bytes: number, signal: AbortSignal): Promise<string[]> {
    const { disk } = this.#volumes;
    if (bytes > (disk.files.room(disk.homeOf(place)) ?? Infinity)) {
      throw new Error("its disk has no room for a second copy of each volume to convert");
    }
    await this.#processes.enableImages?.("users");
    // The operator can name the owner instead.
    return await this.#users.ownersOf(place, signal).catch(() => []);
  }

  /** Makes the converted copy, which `replace` then swaps in. The current one is only read. */
  async #convert(
    request: VolumeRequest<"convert">,
    progress: ChunkWriter,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk, changes } = this.#volumes;
    await disk.admit({ hasImageUsers: true });
    await this.#release(request, signal);
    await using scratch = await disk.scratch();
    await convertFiles(
      await disk.toolSetting(request, this.#processes, signal),
      scratch.path,
      request,
      async (bytes) => {
        if (bytes > (disk.files.room(scratch.path) ?? Infinity)) {
          throw new Error("its disk is full");
        }
        await progress.write(bytes);
      },
    );
    await changes.run(() => {
      signal.throwIfAborted();
      return stageRestored(disk, request, request.copy, scratch.path, request.users === "image");
    });
  }

  /** A move that ends late must not displace a copy that has been adopted or received since. */
  async #setOldCopyAside(request: Marked): Promise<void> {
    const { disk } = this.#volumes;
    const found = await disk.find(request);
    const { id, epoch } = request.marker;
    const isOld = found?.marker?.id === id && found.marker.epoch < epoch;
    if (found !== undefined && !isOld) throw new Error("it has another copy");
    const use = found && this.#users.useOf(request);
    if (use !== undefined) throw new Error(`${use} of ${request.app} are using its old copy`);
    await disk.setAside(request);
  }
}
