/**
 * Backs up an application's volumes as of one moment, or else reports them as *torn*. restic reads
 * each while the programs run (the *bulk* snapshot). `consistency/` then copies what has changed,
 * pausing them if it must, and restic stores that too (the *overlay*).
 */
import { isCopyOf } from "../../apps/volumes/mod.ts";
import type { ProcessPause } from "../../../base/core/mod.ts";
import type { Job, JobResult } from "../jobs.ts";
import {
  bulkTags,
  isFault,
  type OnProgress,
  reasonOf,
  type Restic,
  type Workplace,
} from "../repository/mod.ts";
import type { ConsistencyReports, Question } from "./consistency/mod.ts";
import { runConsistencyStep, type StepSetting } from "./consistency_step.ts";
import { savedWith, tearReason, undecodableNote } from "./notes.ts";

type Volume = Job<"save-moment">["volumes"][number];
type Outcome = JobResult<"save-moment">[number];

/** A volume that restic has read. */
type Read = Volume & { home: string; bulk: string; measured: ConsistencyReports["prepare"] };

/** One such backup. With `--isolate`, only sandboxes read the volumes. */
export class MomentJob {
  readonly #setting: Pick<StepSetting, "host" | "member" | "signal">;
  readonly #app: string;
  readonly #restic: Restic;
  readonly #progress: OnProgress;
  #pause: ProcessPause | undefined;
  #mappingsNote: string | undefined;

  constructor(
    setting: Pick<StepSetting, "host" | "member" | "signal">,
    app: string,
    restic: Restic,
    progress: OnProgress,
  ) {
    this.#setting = setting;
    this.#app = app;
    this.#restic = restic;
    this.#progress = progress;
  }

  /** Returns an outcome for each volume. One that fails does not keep the others from a backup. */
  async save(volumes: readonly Volume[]): Promise<Outcome[]> {
    await using scratches = new AsyncDisposableStack();
    const outcomes = new Map<string, Outcome>();
    const fail = (name: string) => (error: unknown) => {
      if (this.#setting.signal.aborted || isFault(error, "locked")) throw error;
      outcomes.set(name, { error: reasonOf(error) });
    };
    const reads: Read[] = [];
    for (const volume of volumes) {
      await this.#read(volume, scratches).then((read) => reads.push(read), fail(volume.name));
    }
    const overlays = reads.length > 0 ? await this.#stage(reads) : [];
    for (const [at, { bytes, tear }] of overlays.entries()) {
      const read = reads[at] as Read;
      const culprit = reads.find(({ home }) => home === tear?.home);
      const torn = tear && { torn: tearReason(`${culprit?.name}/${tear.path}`, tear.cause) };
      const notes = [undecodableNote(read.measured), this.#mappingsNote];
      await this.#storeOverlay(read, bytes).then(
        (snapshot) => outcomes.set(read.name, { ...savedWith(snapshot, notes), ...torn }),
        fail(read.name),
      );
    }
    return volumes.map(({ name }) => outcomes.get(name) as Outcome);
  }

  async #read(volume: Volume, scratches: AsyncDisposableStack): Promise<Read> {
    const { disk } = this.#setting.member.held;
    const place = { app: this.#app, name: volume.name };
    if (!await this.#isCurrent(volume)) throw new Error("it is missing: see muster volume list");
    await disk.admit(volume.volume);
    const work = `${scratches.use(await disk.scratch(place)).path}/work`;
    const own = { ...volume, home: disk.homeOf(place) };
    const room = disk.files.room(own.home) ?? Infinity;
    const measured = await runConsistencyStep(this.#stepIn([own]), "prepare", room);
    const files = { paths: ["data"], excludeFile: "copies/work/exclude", maySkip: true };
    const tags = [...bulkTags(volume.tags), `bytes=${measured.bytes}`];
    const bulk = await this.#restic.backUp(
      { ...this.#placeOf(own), ...files },
      tags,
      this.#progress,
    );
    let position = 0;
    await this.#restic.list(bulk, async (bytes) => {
      await disk.files.writeAt(`${work}/listing`, position, bytes, false);
      position += bytes.length;
    });
    return { ...own, bulk, measured };
  }

  async #stage(reads: readonly Read[]): Promise<ConsistencyReports["stage"]> {
    const { isolates, held: { disk } } = this.#setting.member;
    const step = this.#stepIn(reads);
    const room = disk.files.room(String(step.directories[0])) ?? Infinity;
    return await runConsistencyStep(step, "stage", room, isolates, ...step.directories)
      .finally(() => this.#pause?.resume());
  }

  async #storeOverlay(read: Read, bytes: number): Promise<string> {
    await this.#setting.member.held.disk.files.remove(`${read.home}/copies/work`);
    const snapshot = await this.#restic.backUp(
      { ...this.#placeOf(read), paths: ["copies"] },
      [...read.tags, `bulk=${read.bulk}`, `bytes=${read.measured.bytes + bytes}`],
      this.#progress,
    );
    if (await this.#isCurrent(read)) return snapshot;
    throw new Error("it was moved or deleted meanwhile");
  }

  /** Without a pause, the program can still find a moment in which nothing changes. */
  async #answer(question: Question): Promise<unknown> {
    const writers = this.#setting.host.processes.writersOf?.(this.#app);
    switch (question.ask) {
      case "mapped":
        return [
          ...await writers?.mappedInodes().catch((error) => this.#noteUnchecked(error)) ?? [],
        ];
      case "pause":
        this.#pause = await writers?.pause(question.limitMs).catch(() => undefined);
        return this.#pause !== undefined;
      case "resume":
        return await this.#pause?.resume() ?? false;
    }
  }

  #noteUnchecked(error: unknown): undefined {
    this.#mappingsNote = `writes to mapped files may have gone unnoticed: ${reasonOf(error)}`;
  }

  async #isCurrent({ name, volume }: Volume): Promise<boolean> {
    const found = await this.#setting.member.held.disk.find({ app: this.#app, name });
    return isCopyOf(volume, found?.marker);
  }

  /** If any volume has an image's users, the step runs as their root, which can read all. */
  #stepIn(volumes: readonly Pick<Read, "home" | "volume">[]): StepSetting {
    return {
      ...this.#setting,
      directories: volumes.map(({ home }) => home),
      hasImageUsers: volumes.some(({ volume }) => volume.hasImageUsers),
      answer: (question) => this.#answer(question),
    };
  }

  #placeOf({ home, volume: { hasImageUsers } }: Pick<Read, "home" | "volume">): Workplace {
    return { directory: home, isIsolated: this.#setting.member.isolates, hasImageUsers };
  }
}
