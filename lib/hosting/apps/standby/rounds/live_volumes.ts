/** The volumes on their holder, while one run of the program watches and reads them. */
import { ASYNC_IO, type Millis, type ProcessFence } from "../../../../base/core/mod.ts";
import {
  CHECK_REST_FACTOR,
  CHECKED_LOG_BYTES,
  FEED_CHECK_MS,
  MAPPINGS_MS,
  MAPPINGS_REST_FACTOR,
} from "./limits.ts";
import { LIVE } from "./previous_standby.ts";
import type { Reader } from "./program/mod.ts";
import { type EventHandler, ProgramProcess } from "./program_process.ts";
import type { RemoteCopy } from "./remote_copy.ts";
import { needsPool, type RoundSource } from "./round.ts";
import type { Sandbox } from "./shell.ts";

/** Tells the program what its feed of changes cannot: memory mappings, and what rsync finds. */
export class LiveVolumes {
  readonly reader: ProgramProcess<Reader>;
  /** A sandbox with the volumes, read-only. */
  readonly sandbox: Sandbox;
  /** Where that has each volume. */
  readonly #directories: Record<string, string>;
  #scanning: Promise<void> | undefined;
  /** When the mappings are due again; `undefined` unless the last look at them has succeeded. */
  #scanAt: Millis | undefined;
  #comparing: Promise<unknown> = Promise.resolve();
  #checkAt: Millis;

  /** Starts the program. */
  constructor(sandbox: Sandbox, source: RoundSource, onEvent: EventHandler) {
    const mounts = Object.keys(source.volumes).map((name) => {
      const from = source.directoryOf(name);
      return { name, from, to: sandbox.isIsolated === false ? from : `${LIVE}/${name}` };
    });
    this.sandbox = {
      ...sandbox,
      mounts: mounts.map(({ from, to }) => ({ from, to, isReadOnly: true })),
      hasImageUsers: needsPool(source),
    };
    this.#directories = Object.fromEntries(mounts.map(({ name, to }) => [name, to]));
    this.reader = new ProgramProcess(this.sandbox, "reader", this.#directories, onEvent);
    this.#checkAt = sandbox.ports.clock.now() + FEED_CHECK_MS;
  }

  /** Looks at the programs' mappings if that is due. With `isUrgent`, it does not wait for that. */
  async refreshMappings(fence: ProcessFence, isUrgent: boolean): Promise<void> {
    if (this.sandbox.ports.clock.now() < (this.#scanAt ?? 0)) return;
    this.#scanning ??= this.scanMappings(fence).finally(() => this.#scanning = undefined);
    if (isUrgent && this.#scanAt !== undefined) this.#scanning.catch(() => {});
    else await this.#scanning;
  }

  /** Looks at the programs' mappings. */
  async scanMappings(fence: ProcessFence): Promise<void> {
    const { clock } = this.sandbox.ports;
    const startedAt = clock.now();
    const at = Date.now();
    try {
      const found = await fence.mappedInodes();
      let durationMs = clock.now() - startedAt;
      const inodes = [...found].filter((inode) => inode !== ASYNC_IO);
      durationMs += await this.reader.call("noteMappings", {
        inodes,
        hasAsyncIo: found.has(ASYNC_IO),
        at,
      });
      this.#scanAt = startedAt + Math.max(MAPPINGS_MS, MAPPINGS_REST_FACTOR * durationMs);
    } catch (error) {
      this.#scanAt = undefined;
      throw error;
    }
  }

  /** Marks the paths that differ from the standby's, after any comparison that is in progress. */
  compare(copy: RemoteCopy, readsContents: boolean): Promise<void> {
    const { clock } = this.sandbox.ports;
    this.#checkAt = Infinity;
    const compared = this.#comparing.then(async () => {
      const startedAt = clock.now();
      const since = Date.now();
      // Waiting for a pass could deadlock: its answers queue behind rsync's data. A failure of the
      // program shows in the next pass.
      const take = (paths: string[]) =>
        void this.reader.call("markDifferences", paths, since).catch(() => {});
      try {
        for (const [name, from] of Object.entries(this.#directories)) {
          await copy.compare({ name, from, readsContents, take });
        }
      } finally {
        const restMs = readsContents ? 0 : CHECK_REST_FACTOR * (clock.now() - startedAt);
        this.#checkAt = clock.now() + Math.max(FEED_CHECK_MS, restMs);
      }
    });
    this.#comparing = compared.catch(() => {});
    return compared;
  }

  /** Checks the feed in the background, if that is due. One that fails waits for the next. */
  checkIfDue(copy: RemoteCopy): void {
    if (this.sandbox.ports.clock.now() < this.#checkAt) return;
    this.compare(copy, false).then(() => this.reader.call("verifyLogs", CHECKED_LOG_BYTES))
      .catch(() => {});
  }

  /** Ends the program, and waits for the tools, which end with their channel. */
  async stop(): Promise<void> {
    await this.reader[Symbol.asyncDispose]();
    await Promise.allSettled([this.#scanning, this.#comparing]);
  }
}
