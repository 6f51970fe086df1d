import { beginRestore } from "../../node/mod.ts";
import { inputLines } from "../arguments/input_lines.ts";
import { BackupReader } from "../backup_file.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { JSON_FLAG } from "../arguments/flag_values.ts";
import { formatBytes, jsonLine } from "../terminal/mod.ts";

/** What a file of gzip begins with. */
const COMPRESSED = 0x1f;

/** `muster restore FILE --data DIR`: a folder from which a new cluster begins. */
export const restoreCommand: Command = {
  name: "restore",
  summary: "make a data folder for a new cluster from a backup",
  usage: ["restore FILE --data DIR"],
  flags: [{ name: "data", value: "DIR", summary: "the folder to make; empty or new" }, JSON_FLAG],
  details: "It needs no cluster, but --allow-read=FILE,DIR --allow-write=DIR. A node that is " +
    "started with the folder is the master of a new cluster with the state of the backup; " +
    "the others join it with empty folders.\n" +
    "Writes after the backup are lost, though somebody may have seen them. So revisions " +
    "continue a billion higher and terms a million higher, and both above a number made of " +
    "the time: lock tokens and MUSTER_TERM only grow, even when one backup is restored " +
    "twice, and an old watch ends with COMPACTED.\n" +
    "A backup of a secured cluster has its roles, but no tokens and certificates: the node " +
    "makes new ones with --secure.",
  examples: [
    ["muster restore state.backup --data /var/lib/muster", "offline; needs no cluster"],
    ["gunzip -c state.gz | muster restore - --data new", "- is the standard input"],
    ["muster --data /var/lib/muster", "then this node is the master"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const [path = ""] = args.positionals;
    const folder = args.text("data");
    if (folder === undefined) {
      throw new UsageError("restore needs --data DIR: the folder to make", { missing: "data" });
    }
    using progress = context.progress(`restore ${path}`);
    const { bytes, size = 0 } = await context.openInput(path);
    const reader = new BackupReader();
    await using lines = inputLines(uncompressed(bytes, path), path);
    // A file that is no backup at all is refused before the directory is touched.
    const first = await lines.next();
    if (first.done) reader.finish();
    else reader.read(first.value.text);
    const restored = await context.makeDataFolder(folder, async (store) => {
      const restore = beginRestore(store, context.ports());
      let read = 0;
      for await (const { text } of lines) {
        read += text.length + 1;
        progress.tell(read, size, formatBytes(read));
        const chunk = reader.read(text);
        if (chunk !== undefined) restore.take(chunk);
      }
      const { term, secured, roles } = reader.finish();
      return restore.finish({ term, isSecured: secured === true, roles });
    });
    const { backupRevision, revision, isSecured } = restored;
    const flags = isSecured
      ? " --secure --makeMasterOnError, as the cluster before was secured"
      : "";
    context.output.out(
      args.isOn("json")
        ? jsonLine({ ...restored })
        : `restored revision ${backupRevision} into ${folder}, as revision ${revision}: ` +
          `start with --data ${folder}${flags}`,
    );
    return EXIT.done;
  },
};

/** Passes the input on unless it is gzip. */
async function* uncompressed(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
): AsyncGenerator<Uint8Array> {
  let total = 0;
  for await (const chunk of bytes) {
    if (total === 0 && chunk[0] === COMPRESSED) {
      throw new UsageError(`${path} is compressed: gunzip -c FILE | muster restore - --data DIR`);
    }
    total += chunk.length;
    yield chunk;
  }
}
