import {
  type Clock,
  ClusterError,
  diskMessageOf,
  type Json,
  type NodeId,
  type Processes,
  REGISTRY_LOGIN,
  sleep,
} from "../../../base/core/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import type { AppSecrets } from "../../secrets/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import { parseReference } from "../config/mod.ts";
import type { MemberFiles, ReleaseFiles } from "../files/mod.ts";
import {
  notIsolated,
  type PullProgress,
  type PullResult,
  type ReleaseImage,
} from "../protocol/mod.ts";
import { ARCHITECTURE } from "./documents.ts";
import { PULL_POLL_MS, PULLS } from "./limits.ts";
import type { PullSetting } from "./pull.ts";

/** A pull that a voter has authorized. */
export interface PullOrder {
  /** The application that gets the layers. */
  readonly app: string;
  /** As it is written. */
  readonly reference: string;
  /** The version of the secret with the login, if that is set. */
  readonly loginVersion: number | undefined;
  /** Whether to download no layer. */
  readonly isDryRun: boolean;
  /** The live release, if its image is wanted whatever the tag names now. */
  readonly kept?: {
    readonly image: ReleaseImage;
    readonly files: ReleaseFiles;
    readonly holders: readonly NodeId[];
    /** Whether the registry has to say again what its digest names. */
    readonly isDoubtful: boolean;
  };
}

/** What a member needs to pull and unpack images. */
export interface ImageDependencies {
  /** Its store. */
  readonly files: MemberFiles;
  /** Starts the tools. */
  readonly processes: Processes;
  /** Whether it has `--isolate`. */
  readonly isolates: boolean;
  /** Absent in an open cluster. */
  readonly secrets: AppSecrets | undefined;
}

/** A member's side of `muster.images`. */
export class PullService {
  readonly #dependencies: ImageDependencies;
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<unknown>>();

  /** Loads the code for pulling on first use. */
  constructor(dependencies: ImageDependencies) {
    this.#dependencies = dependencies;
  }

  /** Serves a {@linkcode PullOrder}. Without one, it returns the member's architecture. */
  async serve(body: Json, { pipe, signal }: ServedCall): Promise<Json> {
    if (body === null || pipe === undefined) return ARCHITECTURE;
    const order = body as unknown as PullOrder;
    const { member, clock } = await this.#dependencies.files.disk();
    if (!this.#dependencies.isolates) throw notIsolated("An image", [member]);
    if (this.#running.size >= PULLS) {
      throw new ClusterError("OVERLOADED", `${member} is pulling ${PULLS} images`);
    }
    const writer = new ChunkWriter(pipe, pipe.output);
    const over = new AbortController();
    let latest: PullProgress = { bytes: 0, totalBytes: 0 };
    const stopped = AbortSignal.any([signal, this.#stopping.signal]);
    const pulled = this.#obtain(order, stopped, (progress) => latest = progress);
    this.#running.add(pulled);
    // The reports also keep the stream alive. If it breaks, `signal` ends the pull.
    repeat(clock, () => writer.write(latest), over.signal).catch(() => {});
    try {
      return await pulled as unknown as Json;
    } catch (cause) {
      const code = cause instanceof ClusterError ? cause.code : "STORE_FAILED";
      const what = `${member} cannot pull ${parseReference(order.reference).full}`;
      throw new ClusterError(code as "STORE_FAILED", `${what}: ${diskMessageOf(cause)}`, { cause });
    } finally {
      over.abort();
      this.#running.delete(pulled);
    }
  }

  /** Ends the pulls in flight. */
  async stop(): Promise<void> {
    this.#stopping.abort(new ClusterError("SHUTTING_DOWN", "it is stopping"));
    await Promise.allSettled(this.#running);
  }

  async #obtain(
    order: PullOrder,
    signal: AbortSignal,
    progress: PullSetting["progress"],
  ): Promise<PullResult> {
    const { files, processes } = this.#dependencies;
    const { app, kept, isDryRun } = order;
    if (kept?.isDoubtful === false) {
      const isHere = isDryRun ||
        await files.fetch(app, kept.files, { sources: kept.holders, signal }).then(
          () => true,
          () => false,
        );
      if (isHere) return { image: kept.image, pulledBytes: 0, isKept: true };
    }
    const { pullImage } = await import("./pull.ts");
    const reference = {
      ...parseReference(order.reference),
      ...kept && { digest: kept.image.digest },
    };
    const login = await this.#login(order, signal);
    const result = await pullImage({
      files,
      processes,
      app,
      reference,
      login,
      isDryRun,
      signal,
      progress,
    });
    return { ...result, ...kept && { isKept: true } };
  }

  async #login(
    { app, loginVersion }: PullOrder,
    signal: AbortSignal,
  ): Promise<PullSetting["login"]> {
    if (loginVersion === undefined) return undefined;
    const values = await this.#dependencies.secrets?.values(
      app,
      { [REGISTRY_LOGIN]: loginVersion },
      signal,
      true,
    );
    const value = values?.[REGISTRY_LOGIN];
    return value === undefined ? undefined : (await import("./skopeo.ts")).parseLogin(value);
  }
}

async function repeat(
  clock: Clock,
  report: () => Promise<void> | void,
  over: AbortSignal,
): Promise<void> {
  while (!over.aborted) {
    await report();
    await sleep(clock, PULL_POLL_MS, over);
  }
}
