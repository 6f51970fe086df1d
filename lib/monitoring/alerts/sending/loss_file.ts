import type { FileSystem } from "../../../base/core/mod.ts";
import { upgradeTracked } from "../../../base/migrations/alerts/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { Tracked } from "../ledger/mod.ts";
import { LOSS_FILE_BYTES } from "./limits.ts";

/**
 * A file in the data directory which records that this voter has alerted about a lost majority. The
 * replicated state cannot be written then, and a voter that restarts must still send the "resolved"
 * message. Disk errors are ignored, since at worst that message is not sent.
 */
export class LossFile {
  readonly #node: NodeContext;
  #isStored = false;

  constructor(node: NodeContext) {
    this.#node = node;
  }

  read(): Promise<Tracked | undefined> {
    return this.#withFile(async (files, path) => {
      const bytes = new Uint8Array(LOSS_FILE_BYTES);
      const length = await files.readAt(path, 0, bytes);
      const loss: Tracked = JSON.parse(new TextDecoder().decode(bytes.subarray(0, length)));
      this.#isStored = true;
      return upgradeTracked(loss);
    });
  }

  /** Writes the file unless it is already written. Deletes it if `loss` is undefined. */
  async update(loss: Tracked | undefined): Promise<void> {
    if (this.#isStored === (loss !== undefined)) return;
    await this.#withFile(async (files, path) => {
      await files.remove(path);
      if (loss) await files.create(path, 0o600, [new TextEncoder().encode(JSON.stringify(loss))]);
      this.#isStored = loss !== undefined;
    });
  }

  async #withFile<Result>(
    act: (files: FileSystem, path: string) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { store: { directory }, ports: { loadFileSystem } } = this.#node;
    if (directory === undefined || loadFileSystem === undefined) return undefined;
    const files = await new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
    return await act(files, `${directory}/muster.no-majority`).catch(() => undefined);
  }
}
