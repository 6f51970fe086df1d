import { type FileSystem, messageOf } from "../../base/core/mod.ts";
import type { HostNode, Part, SystemServices } from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { Mark } from "./mark.ts";
import type { HistorySources, Recorder } from "./recording/mod.ts";
import { HISTORY_SERVICE, MARK_SERVICE } from "./services.ts";

/** Records this member's history. Without a data directory, it loads and does nothing. */
export class HistoryPart implements Part {
  /** The part's name. */
  readonly name = "history";
  /** Its services. */
  readonly services: SystemServices = {
    ...HISTORY_SERVICE.offer(async ({ range, subject }, { signal }: ServedCall) =>
      await (await this.#recorder)?.answer(range, subject, signal) ?? null
    ),
    ...MARK_SERVICE.offer(async (mark, { from }: ServedCall) => {
      (await this.#recorder)?.accept(mark, String(from));
      return null;
    }),
  };
  readonly #node: HostNode;
  readonly #sources: HistorySources;
  #recorder: Promise<Recorder | undefined> | undefined;

  /** Records nothing before the node has joined. */
  constructor(node: HostNode, sources: HistorySources) {
    this.#node = node;
    this.#sources = sources;
  }

  /** Starts recording. */
  joined(): void {
    const { store: { directory }, ports: { loadFileSystem }, events } = this.#node;
    if (directory === undefined || loadFileSystem === undefined) return;
    const files = new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
    this.#recorder ??= import("./recording/mod.ts")
      .then(async ({ Recorder }) => new Recorder(this.#node, this.#sources, await files, directory))
      .catch((error) => {
        const message = `Cannot record the history: ${messageOf(error)}`;
        events.emit({ event: "warning", code: "STORE_FAILED", message });
        return undefined;
      });
  }

  /** Records a mark here and on the voters, so that it outlives this member. */
  share(mark: Mark): void {
    void this.#recorder?.then((recorder) => recorder?.share(mark));
  }

  /** Prepares for a planned stop. */
  drain(): void {
    void this.#recorder?.then((recorder) => recorder?.drain()).catch(() => {});
  }

  /** Marks the stop. */
  stop(): Promise<void> | undefined {
    return this.#recorder?.then((recorder) => recorder?.stop());
  }
}
