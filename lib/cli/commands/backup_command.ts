import { ClusterError, isJsonObject, type Json, type JsonObject } from "../../base/core/mod.ts";
import { BACKUP_SERVICE } from "../../cluster/state/access/mod.ts";
import { BackupWriter } from "../../cluster/state/backup_file/mod.ts";
import { BackupOmissions } from "../backup_omissions.ts";
import type { Command } from "../command.ts";
import type { FileSink } from "../context.ts";
import { EXIT } from "../exit_code.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import { formatBytes, jsonLine, type ProgressLine } from "../terminal/mod.ts";
import { outputSink } from "../output/output_sink.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { withClient } from "../access/with_client.ts";

/** The subcommands of `muster backups`. They are valid file names too, so none is refused. */
const BACKUPS_SUBCOMMANDS: readonly string[] = ["list", "setup", "run", "verify", "forget", "off"];

/** `muster backup FILE`: a consistent snapshot of the shared state. */
export const backupCommand: Command = {
  name: "backup",
  summary: "save only the state to a file (for everything: see backups)",
  usage: ["backup FILE"],
  flags: [
    { name: "stale", summary: "use any member's copy, which needs no quorum but may be outdated" },
    ...CLIENT_FLAGS,
  ],
  details: "The snapshot is consistent. " +
    "Writes continue during the backup and are not included. The file is JSON lines with " +
    "checksums, and has mode 0600. An existing file is replaced atomically, once the new one is " +
    "on disk. With write permission for the file only, it is overwritten in place after all " +
    "data has been read. It leaves out the values of secrets, tokens, the CA, HTTPS " +
    "certificates, the files of releases and volumes, logs, each member's own configuration, and " +
    "queues in PostgreSQL. For scheduled backups with secrets and files, see muster backups.",
  examples: [
    ["muster backup state.backup", "needs --allow-read=. --allow-write=."],
    ["muster backup - | gzip > state.gz", "write to stdout"],
    ["muster restore state.backup --data /var/lib/muster", "create a new cluster from it"],
  ],
  arguments: [1, 1],
  mixUpNote([word = ""]) {
    if (!BACKUPS_SUBCOMMANDS.includes(word)) return undefined;
    return `backup takes "${word}" as a file name; did you mean "muster backups ${word}"?`;
  },
  async run(args, context) {
    const [path = ""] = args.positionals;
    // A signal cancels the backup cleanly, leaving no partial file.
    using end = shutdownSignal(context, undefined);
    const { signal } = end;
    const { output } = context;
    const isPiped = path === "-" || path === "/dev/stdout";
    await using file = isPiped ? outputSink(output) : await context.replaceFile(path, true, false);
    using progress = context.progress(`backup ${path}`);
    const { omissions, ...written } = await withClient(args, context, async (access) => {
      const { client } = access;
      const { id: node } = client.node;
      const ask = async (body: JsonObject) =>
        await client.call({
          service: BACKUP_SERVICE,
          node,
          body: body as Json,
          timeoutMs: access.timeoutMs,
          signal,
        }).catch(notWritten) as JsonObject;
      // A role may allow a backup without `see`.
      const status = await client.call({
        service: "muster.node",
        node,
        body: { type: "status" },
        timeoutMs: access.timeoutMs,
        signal,
      }).catch((error) => error.code === "FORBIDDEN" ? {} : notWritten(error)) as JsonObject;
      return await copyState(ask, file, {
        time: new Date(context.ports().clock.wallTime()).toISOString(),
        stale: args.isOn("stale"),
        ..."postgres" in status && { externalQueues: true },
      }, progress);
    });
    await file.finish();
    // When piping, stdout carries only the backup.
    const tell = isPiped ? output.err : output.out;
    tell(
      args.isOn("json")
        ? jsonLine({ file: path, ...written, ...omissions.fields })
        : `wrote ${path}: the state of revision ${written.revision}`,
    );
    if (!args.isOn("json")) { for (const line of omissions.backupLines) tell(line); }
    return EXIT.done;
  },
};

/** Reads the whole state, chunk by chunk, into a file. */
async function copyState(
  ask: (body: JsonObject) => Promise<JsonObject>,
  file: FileSink,
  about: { time: string; stale: boolean; externalQueues?: boolean },
  progress: ProgressLine,
): Promise<{ revision: Json; parts: number; node: unknown; omissions: BackupOmissions }> {
  const { backup, node, items, ...notes } = await ask({ op: "begin", stale: about.stale });
  const writer = new BackupWriter();
  await file.write(writer.header({ ...about, node, ...notes }));
  let revision: Json = null;
  const omissions = new BackupOmissions({ ...about, ...notes });
  let [read, bytes] = [0, 0];
  for (let part = 0;; part++) {
    const answer = await ask({ op: "chunk", backup, node, part });
    if (answer["last"] === true) {
      await file.write(writer.end());
      return { revision, parts: part, node, omissions };
    }
    const chunk = answer["chunk"] as Json;
    if (part === 0 && isJsonObject(chunk)) revision = (chunk["revision"] ?? null) as Json;
    omissions.take(chunk);
    const line = writer.chunk(chunk);
    await file.write(line);
    if (isJsonObject(chunk) && Array.isArray(chunk["items"])) read += chunk["items"].length;
    bytes += line.length;
    progress.tell(read, Number(items ?? 0), formatBytes(bytes));
  }
}

/** Adds advice to a failed backup's error, and drops `outcome`: a failure writes nothing. */
function notWritten(error: unknown): never {
  if (!(error instanceof ClusterError)) throw error;
  const { code, message, retryable } = error;
  const { outcome, ...details } = error.details ?? {};
  const advice = code === "NO_QUORUM"
    ? "; use --stale to back up the contacted member's copy"
    : outcome === undefined
    ? ""
    : "; no backup was written: try again";
  throw ClusterError.from({ code, message: `${message}${advice}`, retryable, details });
}
