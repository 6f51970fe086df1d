/**
 * The RPC service with which a member pulls container images from registries, and streams the
 * progress to the caller. `relay.ts` authorizes the requests, and `pull.ts` does the download.
 */
import {
  type Clock,
  ClusterError,
  diskMessageOf,
  type Processes,
  REGISTRY_LOGIN,
  Semaphore,
  sleep,
} from "../../../base/core/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import type { AppSecrets } from "../../secrets/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import { loginsIn, parseReference } from "../config/mod.ts";
import type { PullOrder } from "../data_services.ts";
import type { MemberFiles } from "../files/mod.ts";
import {
  lacksCheckRecord,
  notIsolated,
  type PullProgress,
  type PullResult,
  type ReleaseImage,
  withoutCheck,
} from "../protocol/mod.ts";
import { ARCHITECTURE } from "./documents.ts";
import { PULL_POLL_MS, PULLS, WAITING_PULLS } from "./limits.ts";
import type { PullSetting } from "./pull.ts";

/** What a member needs to pull and unpack images. */
export interface ImageDependencies {
  /** The member's store of release files and layers. */
  readonly files: MemberFiles;
  /** Starts skopeo and `tar`. */
  readonly processes: Processes;
  /** Whether the member runs with `--isolate`, which images require. */
  readonly isolates: boolean;
  /** Supplies registry logins. Absent in a cluster that is not secured. */
  readonly secrets: AppSecrets | undefined;
}

/** Serves `muster.apps-pull`: runs the pulls that are relayed to this member. */
export class PullService {
  readonly #dependencies: ImageDependencies;
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  readonly #turns = new Semaphore(PULLS);

  /** Loads the code for pulling on first use. */
  constructor(dependencies: ImageDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Serves a {@linkcode PullOrder}. Without one, it returns the member's architecture.
   *
   * @internal
   */
  async serve(order: PullOrder | null, { pipe, signal }: ServedCall): Promise<PullResult | string> {
    if (order === null || pipe === undefined) return ARCHITECTURE;
    const { member, clock } = await this.#dependencies.files.disk();
    if (!this.#dependencies.isolates) throw notIsolated("An image", [member]);
    if (this.#turns.waiting >= WAITING_PULLS) {
      throw new ClusterError("OVERLOADED", `${WAITING_PULLS} pulls are waiting at ${member}`);
    }
    const writer = new ChunkWriter(pipe, pipe.output);
    const finished = new AbortController();
    let latest: PullProgress = { bytes: 0, totalBytes: 0 };
    const stopped = AbortSignal.any([signal, this.#stopping.signal]);
    const pulled = this.#turns.run(() => {
      stopped.throwIfAborted();
      return this.#reuseOrPull(order, stopped, (progress) => latest = progress);
    });
    this.#running.add(pulled);
    // The reports also keep the stream alive. If it breaks, `signal` ends the pull.
    reportPeriodically(clock, () => writer.write(latest), finished.signal).catch(() => {});
    try {
      const result = await pulled;
      const image = order.recordsCheck ? result.image : withoutCheck(result.image);
      return { ...result, image };
    } catch (cause) {
      const { code = "STORE_FAILED", details } = cause instanceof ClusterError ? cause : {};
      const what = `${member} cannot pull ${parseReference(order.reference).full}`;
      throw new ClusterError(code as "STORE_FAILED", `${what}: ${diskMessageOf(cause)}`, {
        cause,
        ...details && { details },
      });
    } finally {
      finished.abort();
      this.#running.delete(pulled);
    }
  }

  /** Ends the pulls in flight. */
  async stop(): Promise<void> {
    this.#stopping.abort(new ClusterError("SHUTTING_DOWN", "it is stopping"));
    await Promise.allSettled(this.#running);
  }

  async #reuseOrPull(
    order: PullOrder,
    signal: AbortSignal,
    progress: PullSetting["progress"],
  ): Promise<PullResult> {
    const { files, processes } = this.#dependencies;
    const { app, kept, isDryRun, known = [], siblings = [] } = order;
    const isComplete = ({ config }: ReleaseImage) =>
      !(order.recordsCheck && lacksCheckRecord(config));
    // The live release's image comes from other members if possible. The registry is asked if its
    // record is doubtful, or lacks the `HEALTHCHECK` that is now wanted.
    if (kept?.isDoubtful === false && isComplete(kept.image)) {
      const isHere = isDryRun ||
        await files.fetch(app, kept.files, { sources: kept.holders, signal }).then(
          () => true,
          () => false,
        );
      if (isHere) return { image: kept.image, pulledBytes: 0, isKept: true };
    }
    const { pullImage } = await import("./pull.ts");
    const written = parseReference(order.reference);
    const digest = kept?.image.digest ?? written.digest ?? order.digest;
    const login = await this.#login(order, signal);
    const result = await pullImage({
      files,
      processes,
      app,
      siblings,
      reference: { ...written, digest },
      known: known.filter((each) => each.architecture === ARCHITECTURE && isComplete(each)),
      login,
      downloads: isDryRun ? (order.downloadsNew ? "new" : "none") : "all",
      signal,
      progress,
    });
    return { ...result, ...kept && { isKept: true } };
  }

  async #login(
    { app, login, loginVersion, reference }: PullOrder,
    signal: AbortSignal,
  ): Promise<PullSetting["login"]> {
    if (login !== undefined) return (await import("./skopeo.ts")).parseLogin(login);
    if (loginVersion === undefined) return undefined;
    const values = await this.#dependencies.secrets?.values(
      app,
      { [REGISTRY_LOGIN]: loginVersion },
      signal,
      true,
    );
    const value = values?.[REGISTRY_LOGIN];
    if (value === undefined) return undefined;
    const logins = loginsIn(value).map((await import("./skopeo.ts")).parseLogin);
    return logins.find(({ registry }) => registry === parseReference(reference).registry) ??
      logins[0];
  }
}

async function reportPeriodically(
  clock: Clock,
  report: () => Promise<void> | void,
  finished: AbortSignal,
): Promise<void> {
  while (!finished.aborted) {
    await report();
    await sleep(clock, PULL_POLL_MS, finished);
  }
}
