import type { FileSystem } from "../../../base/core/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { Tracked } from "../ledger/mod.ts";
import { LOSS_FILE_BYTES } from "./limits.ts";

/**
 * Keeps a reported loss of the majority in the data directory, so that a restarted voter sends its
 * end. A disk that fails costs only that.
 */
export class LossFile {
  readonly #node: NodeContext;
  #isStored = false;

  constructor(node: NodeContext) {
    this.#node = node;
  }

  read(): Promise<Tracked | undefined> {
    return this.#use(async (files, path) => {
      const bytes = new Uint8Array(LOSS_FILE_BYTES);
      const length = await files.readAt(path, 0, bytes);
      const loss: Tracked = JSON.parse(new TextDecoder().decode(bytes.subarray(0, length)));
      this.#isStored = true;
      return loss;
    });
  }

  /** Stores a loss once, or deletes it. */
  async update(loss: Tracked | undefined): Promise<void> {
    if (this.#isStored === (loss !== undefined)) return;
    await this.#use(async (files, path) => {
      await files.remove(path);
      if (loss) await files.create(path, 0o600, [new TextEncoder().encode(JSON.stringify(loss))]);
      this.#isStored = loss !== undefined;
    });
  }

  async #use<Result>(
    act: (files: FileSystem, path: string) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { store: { directory }, ports: { loadFileSystem } } = this.#node;
    if (directory === undefined || loadFileSystem === undefined) return undefined;
    const files = await new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
    return await act(files, `${directory}/muster.no-majority`).catch(() => undefined);
  }
}
