/** A holder and its standby in one process, with real sandboxes and rsync, but no cluster. */
import { assertEquals } from "@std/assert";
import {
  ClusterError,
  isJsonObject,
  type Json,
  type Processes,
  type ProcessFence,
  type RunningCommand,
} from "../../../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../../../lib/base/io/processes/mod.ts";
import { ChunkReader, openStream, type Stream } from "../../../../../lib/base/streams/mod.ts";
import {
  type KeptVolume,
  type RoundDependencies,
  type RoundOrder,
  RoundSender,
  RoundStore,
  type SentRound,
} from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../../support/bubblewrap.ts";
import { outputOf } from "../../../../support/output_of.ts";
import { installed } from "../../../../support/round_trip/member.ts";
import { describe } from "../../../../support/round_trip/mod.ts";

/** Options for a test that sends rounds. */
export const NEEDS_RSYNC = { ignore: NEEDS_BUBBLEWRAP.ignore || installed("rsync").length === 0 };
const MARKER = { id: "0198c1de-0000-7000-8000-000000000001", epoch: 1 };
/** The volumes of every pair. */
export const VOLUMES = { files: MARKER, constructor: MARKER };

/** A fence without processes, for a test that writes to the volumes itself. */
export function fakeFence(overrides: Partial<ProcessFence> = {}): ProcessFence {
  return {
    isEmpty: false,
    pause: () => Promise.resolve({ resume: () => Promise.resolve(true) }),
    mappedInodes: () => Promise.resolve(new Set()),
    [Symbol.dispose]() {},
    ...overrides,
  };
}

/** Runs a test with a new pair. */
export function pairTest(name: string, body: (pair: Pair) => Promise<void>): void {
  Deno.test(name, NEEDS_RSYNC, async () => {
    await using pair = await Pair.create();
    await body(pair);
  });
}

/** An `onChunk` that breaks the stream before the round is committed. */
export function breakAtCommit(chunk: Json): void {
  if (isJsonObject(chunk) && chunk["op"] === "commit") throw new Error("cut off");
}

/** What a round preserves of the volumes in a directory. */
export async function contentsOf(directory: string): Promise<Record<string, unknown>> {
  const entries = Object.entries(await describe(directory))
    .filter(([path, { mode }]) => path !== "b'.'" && !String(mode).startsWith("s"));
  return Object.fromEntries(
    entries.map(([path, entry]) => [path, { ...entry, changedAt: undefined }]),
  );
}

/** Both sides. A test may replace the methods of their dependencies. */
export class Pair implements AsyncDisposable {
  readonly directory: string = Deno.makeTempDirSync({ prefix: "rounds [1] " });
  /** The parent of the holder's volumes. */
  readonly live = `${this.directory}/live`;
  readonly processes: SystemProcesses = new SystemProcesses();
  readonly holder: RoundDependencies = this.#side("holder", "out");
  readonly standby: RoundDependencies = this.#side("standby", "in");
  sender: RoundSender = new RoundSender(this.holder);
  store: RoundStore = new RoundStore(this.standby);
  /** The markers that the next round is sent with. */
  volumes: RoundOrder["volumes"] = VOLUMES;
  /** The number of the last round. */
  number = 0;
  /** The bytes of data that the holder has sent in that round. */
  sentBytes = 0;
  /** The volumes that the standby has kept. The files of each are in `kept-INDEX`. */
  readonly kept: string[] = [];
  /** The commands that each side is running. */
  readonly started: Record<"holder" | "standby", RunningCommand[]> = { holder: [], standby: [] };
  #onChunk: ((chunk: Json) => unknown) | undefined;
  #stream: Stream | undefined;
  #served: Promise<unknown> = Promise.resolve();

  /** With the path of a pool of user ids for a side, that side has processes of its own. */
  static async create(pools: { holder?: string; standby?: string } = {}): Promise<Pair> {
    const pair = new Pair();
    for (const name of Object.keys(VOLUMES)) {
      Deno.mkdirSync(`${pair.live}/${name}`, { recursive: true });
    }
    await pair.processes.isolate(pair.directory, { visible: [], hidden: [] });
    for (const side of ["holder", "standby"] as const) {
      const userPool = pools[side];
      if (userPool === undefined) continue;
      const processes = new SystemProcesses();
      await processes.isolate(pair.directory, { visible: [], hidden: [], userPool });
      Object.assign(pair[side], { processes });
    }
    return pair;
  }

  /** The parent of the volumes of the standby's complete round. */
  get copy(): string {
    const { directory } = this.standby;
    return `${directory}/${JSON.parse(Deno.readTextFileSync(`${directory}/round.json`)).tree}`;
  }

  /** Runs a script in the volume `files`. */
  shell(script: string, parent: string = this.live): Promise<string> {
    return outputOf(["sh", "-ec", script], `${parent}/files`);
  }

  /** Sends a round. `onChunk` sees each chunk of the holder, and breaks the stream by throwing. */
  async send(
    { onChunk, ...order }: Partial<RoundOrder> & { onChunk?(chunk: Json): unknown } = {},
  ): Promise<SentRound> {
    const keep = async ({ name, cause, failure, moveTo }: KeptVolume) => {
      if (failure === undefined) await moveTo(`${this.directory}/kept-${this.kept.length}`);
      this.kept.push(`${name} ${cause}${failure ? `: ${failure}` : ""}`);
    };
    const round = { number: ++this.number, volumes: this.volumes, keep };
    this.sentBytes = 0;
    this.#onChunk = onChunk;
    const open = (signal: AbortSignal): Stream => {
      const stream: Stream = openStream({ signal, idleMs: 0 }, ({ pipe, signal }) => {
        pipe.clock = new SystemClock();
        const call = { pipe, incoming: new ChunkReader(pipe, pipe.input) };
        const served = this.#served.then(() => this.store.receive(round, call, signal));
        this.#served = served.catch(() => {});
        return served.catch((error) => Promise.reject(ClusterError.from(error)));
      });
      const send = async (chunk: Json) => {
        if (typeof chunk === "string") this.sentBytes += chunk.length * 0.75;
        await Promise.try(() => this.#onChunk?.(chunk)).catch(stream.cancel);
        await stream.send(chunk);
      };
      return this.#stream = { ...stream, send };
    };
    try {
      return await this.sender.send({
        ...round,
        directoryOf: (name) => `${this.live}/${name}`,
        fence: fakeFence(),
        pauseMs: 60_000,
        followsCrash: false,
        open,
        verify: () => Promise.resolve(),
        ...order,
      }, new AbortController().signal);
    } finally {
      this.#onChunk = undefined;
      if (!this.sender.isConnected) await this.#served;
    }
  }

  /** Ends the stream, and waits until the standby has dealt with that. */
  async disconnect(): Promise<void> {
    this.#stream?.cancel();
    await this.#served;
  }

  /** Runs `change` while the kernel's queue of events is full, so that the feed misses it. */
  async overflow(change: () => Promise<unknown>): Promise<void> {
    const count = Number(await outputOf(["cat", "/proc/sys/fs/inotify/max_queued_events"], "/"));
    const groups = this.started.holder.map(({ pid }) => `-${pid}`).join(" ");
    const signal = (name: string) => outputOf(["sh", "-c", `kill -s ${name} -- ${groups}; :`], "/");
    await signal("STOP");
    // The kernel would join equal events that follow each other.
    const files = ["files", "constructor"].map((name) => `${this.live}/${name}`);
    const modes = files.map((path) => Deno.statSync(path).mode!);
    for (let at = 0; at <= count; at++) Deno.chmodSync(files[at % 2]!, modes[at % 2]!);
    await change();
    await signal("CONT");
  }

  async restartHolder(): Promise<void> {
    await this.sender.stop();
    await this.#served;
    this.sender = new RoundSender(this.holder);
  }

  /** With `crashes`, it leaves its journal. */
  async restartStandby({ crashes = false } = {}): Promise<void> {
    if (crashes) {
      for (const each of this.started.standby) each.stop();
      await Promise.all(this.started.standby.map(({ ended }) => ended));
    }
    await this.disconnect();
    this.store = new RoundStore(this.standby);
  }

  /** Asserts that the complete round has these contents. Default: those of the volumes. */
  async assertCopy(expected?: Record<string, unknown>): Promise<void> {
    const [actual, wanted] = await Promise.all([
      contentsOf(this.copy),
      expected ?? contentsOf(this.live),
    ]);
    for (const path of Object.keys({ ...actual, ...wanted }).reverse()) {
      assertEquals(actual[path], wanted[path], `Round ${this.number}: ${path}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.sender.stop();
    await this.disconnect();
    await SYSTEM_FILES.remove(this.directory);
  }

  #side(side: "holder" | "standby", name: string): RoundDependencies {
    const startCommand: Processes["startCommand"] = async (...args) => {
      const command = await this.processes.startCommand(...args);
      this.started[side].push(command);
      void command.ended.then(() =>
        this.started[side].splice(this.started[side].indexOf(command), 1)
      );
      return command;
    };
    return {
      ports: { clock: new SystemClock() },
      processes: { startCommand } as Processes,
      files: { ...SYSTEM_FILES, room: () => Infinity },
      directory: `${this.directory}/${name}`,
    };
  }
}
