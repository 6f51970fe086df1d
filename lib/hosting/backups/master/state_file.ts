import { APP_TABLE, type AppRecord } from "../../apps/mod.ts";
import { isJsonObject, type Json, type JsonObject, LATEST_FORMAT } from "../../../base/core/mod.ts";
import { BackupWriter } from "../../../cluster/state/backup_file/mod.ts";
import { BACKUP_SERVICE } from "../../../cluster/state/mod.ts";
import { State, TableRegistry } from "../../../cluster/state/store/mod.ts";
import { BACKUPS_REQUEST_MS } from "../protocol/mod.ts";
import { type Restic, STATE_FILE } from "../repository/mod.ts";
import type { BackupsDependencies } from "./session.ts";

/** The state at one moment, as `muster backup` writes it. */
export interface StateFile {
  /** Streams the state into restic. Returns the snapshot's id, and the applications in it. */
  store(restic: Restic, tags: string[]): Promise<{ snapshot: string; apps: AppRecord[] }>;
}

interface OpenState {
  readonly notes: JsonObject;
  readonly chunks: AsyncIterable<unknown> | Iterable<unknown>;
}

/** Takes a snapshot of the state. With the etcd backend, it has only the applications. */
export async function openStateFile(dependencies: BackupsDependencies): Promise<StateFile> {
  const { notes, chunks } =
    await (dependencies.state.log ? wholeState(dependencies) : applications(dependencies));
  const time = new Date(dependencies.node.ports.clock.wallTime()).toISOString();
  const header = { time, ...dependencies.backends.queues && { externalQueues: true }, ...notes };
  return {
    async store(restic, tags) {
      const apps: AppRecord[] = [];
      const bytes = encode(header, chunks, (records) => apps.push(...records));
      const snapshot = await restic.store(STATE_FILE, tags, bytes);
      return { snapshot, apps };
    },
  };
}

async function* encode(
  header: Parameters<BackupWriter["header"]>[0],
  chunks: OpenState["chunks"],
  onApps: (records: AppRecord[]) => void,
): AsyncGenerator<Uint8Array> {
  const writer = new BackupWriter();
  const encoder = new TextEncoder();
  yield encoder.encode(writer.header(header));
  for await (const chunk of chunks) {
    if (isJsonObject(chunk) && chunk["type"] === "apps") onApps(chunk["items"] as AppRecord[]);
    yield encoder.encode(writer.chunk(chunk as Json));
  }
  yield encoder.encode(writer.end());
}

async function wholeState({ node: { id }, rpc }: BackupsDependencies): Promise<OpenState> {
  const request = { service: BACKUP_SERVICE, timeoutMs: BACKUPS_REQUEST_MS };
  const ask = async (body: JsonObject) =>
    await rpc.client.call(id, { ...request, body: body as Json }) as JsonObject;
  const { backup, node, items: _items, ...notes } = await ask({ op: "begin" });
  async function* chunks(): AsyncGenerator<unknown> {
    for (let part = 0;; part++) {
      const { chunk, last } = await ask({ op: "chunk", backup, node, part });
      if (last === true) return;
      yield chunk;
    }
  }
  return { notes, chunks: chunks() };
}

async function applications({ apps }: BackupsDependencies): Promise<OpenState> {
  const state = new State(new TableRegistry([APP_TABLE]));
  for (const [name, fields] of await (await apps.onMaster()).driver.read()) {
    const command = { type: "apps-write", name, version: 0, fields };
    state.apply(state.appliedIndex + 1, command, APP_TABLE.name);
  }
  return { notes: { format: LATEST_FORMAT, secured: true }, chunks: state.backup() };
}
