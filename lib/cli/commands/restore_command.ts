import { ClusterError } from "../../core/mod.ts";
import { restoreState } from "../../node/mod.ts";
import { readBackup } from "../backup_file.ts";
import type { Command } from "../command.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { JSON_FLAG } from "../arguments/flag_values.ts";
import { jsonLine } from "../terminal/mod.ts";

/** What a file of gzip begins with. */
const COMPRESSED = "\x1f";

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
    // However long it is: a backup is all that the state has.
    const reading = path === "-" ? context.readInput(Infinity) : context.readFile(path);
    const text = await reading.catch(compressedIfNoText);
    if (text.startsWith(COMPRESSED)) {
      throw new UsageError(`${path} is compressed: gunzip -c FILE | muster restore - --data DIR`);
    }
    // To read it takes about as long as half of what follows.
    const { about, chunks } = readBackup(text, (read, all) => progress.tell(read / all, 3));
    const ports = context.ports();
    const restored = await context.makeDataFolder(
      folder,
      (store) =>
        restoreState(store, ports, {
          term: about["term"],
          chunks,
          isSecured: about["secured"] === true,
          roles: about["roles"],
          told: (done) => progress.tell(1 + 2 * done, 3),
        }),
    );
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

/**
 * What is not text is not refused as a value would be: it was a backup before it was compressed.
 */
function compressedIfNoText(error: unknown): string {
  const isNoText = error instanceof UsageError ||
    (error instanceof ClusterError && error.cause instanceof TypeError);
  if (isNoText) return COMPRESSED;
  throw error;
}
