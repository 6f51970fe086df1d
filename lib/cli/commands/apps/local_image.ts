/** Opens a container image on the machine that deploys, from an archive or a Dockerfile. */
import { Buffer } from "node:buffer";
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { appendFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { imageSourceName, type LocalImageSource } from "../../../hosting/apps/config/mod.ts";
import { hashOf } from "../../../hosting/apps/files/mod.ts";
import { type ArchivedImage, openArchive } from "../../../hosting/apps/images/mod.ts";
import type { Advice } from "../../../hosting/apps/protocol/mod.ts";
import { runTool, type ToolStreams } from "../../../hosting/apps/volumes/mod.ts";
import {
  CannotRun,
  ClusterError,
  diskMessageOf,
  type FileSystem,
  Masker,
  type Processes,
} from "../../../base/core/mod.ts";
import { processesOf } from "../../../hosting/workers/programs/mod.ts";
import type { CommandContext } from "../../context.ts";
import { readWholeText } from "../../../base/whole_files/mod.ts";
import type { AppSession } from "./app_session.ts";
import { buildArgumentsOf } from "./build_arguments.ts";
import { checkExcludedFiles, type ImageProject } from "./excluded_files.ts";
import type { ImageOptions } from "./image_flags.ts";
import { UNTAG_MS } from "./limits.ts";

/** The inputs of `openLocalImage`. */
export interface LocalImageOptions extends ImageOptions {
  readonly session: AppSession;
  readonly context: CommandContext;
  readonly app: string;
  /** Set for a program's own image. */
  readonly program?: string | undefined;
  /** The CPU architecture of the members, which may differ from this machine's. */
  readonly architecture: string;
  /** Deletes temporary files after the deploy. */
  readonly cleanup: AsyncDisposableStack;
}

const BUILDERS: readonly string[] = ["docker", "podman"];
const GZIP_MAGIC = "1f8b";

/** Opens an archive, after building it if the source is a Dockerfile. */
export async function openLocalImage(
  source: LocalImageSource,
  options: LocalImageOptions,
): Promise<ArchivedImage> {
  const { context, session, directory, architecture } = options;
  const name = imageSourceName(source);
  const given = resolve(directory, name);
  const files = await new Promise<FileSystem>((loaded) => context.ports().loadFileSystem?.(loaded));
  try {
    if (!statSync(given, { throwIfNoEntry: false })?.isFile()) {
      throw new Error(`there is no file ${given}`);
    }
    const path = source.dockerfile === undefined
      ? await uncompressed(await Deno.realPath(given), files, options)
      : await build(given, source, options);
    const archive = await openArchive(files, { path, size: statSync(path).size }, {
      source: name,
      architecture,
    });
    const project = await readProject(source, files, options);
    session.warn(await checkExcludedFiles(archive, project));
    return archive;
  } catch (cause) {
    session.signal.throwIfAborted();
    const { code = "BAD_REQUEST", details } = cause instanceof ClusterError ? cause : {};
    throw new ClusterError(
      code as "BAD_REQUEST",
      `Cannot deploy ${name}: ${diskMessageOf(cause)}`,
      { cause, ...details && { details } },
    );
  }
}

/** Reads the Dockerfile and the ignore files, for the check of excluded files. */
async function readProject(
  source: LocalImageSource,
  files: FileSystem,
  { context, session: { signal }, directory }: LocalImageOptions,
): Promise<ImageProject> {
  const name = imageSourceName(source);
  const ignoreFile = `${directory}/.musterignore`;
  const ignored = files.info(ignoreFile) ? await context.readFile(ignoreFile) : "";
  const dockerfile = source.dockerfile && readWholeText(resolve(directory, name));
  const buildContext = resolve(directory, source.context ?? ".");
  const dockerignore = await Promise.try(readWholeText, `${buildContext}/.dockerignore`)
    .catch(() => "");
  const otherIgnoreFile = [
    `${name}.dockerignore`,
    `${name}.containerignore`,
    join(source.context ?? ".", ".containerignore"),
  ].find((each) => files.info(resolve(directory, each)));
  return {
    files,
    directory: buildContext,
    appDirectory: directory,
    ignored,
    dockerignore,
    otherIgnoreFile,
    dockerfile,
    signal,
  };
}

/** Returns `path`, or the path of a decompressed temporary copy if the archive is gzipped. */
async function uncompressed(
  path: string,
  files: FileSystem,
  options: LocalImageOptions,
): Promise<string> {
  const start = new Uint8Array(2);
  await files.readAt(path, 0, start);
  if (start.toHex() !== GZIP_MAGIC) return path;
  const plain = await temporaryArchive(options);
  await pipeline(createReadStream(path), createGunzip(), createWriteStream(plain), {
    signal: options.session.signal,
  });
  return plain;
}

/** Builds a Dockerfile with Docker or Podman, and returns the path of the image's archive. */
async function build(
  dockerfile: string,
  source: LocalImageSource,
  options: LocalImageOptions,
): Promise<string> {
  const { context, session, app, directory, architecture, refresh } = options;
  const buildContext = resolve(directory, source.context ?? ".");
  if (!statSync(buildContext, { throwIfNoEntry: false })?.isDirectory()) {
    throw new Error(`its context ${buildContext} is not a directory`);
  }
  const { flags: argumentFlags, secrets } = buildArgumentsOf(
    source,
    options.buildVariables ?? {},
    (name) => context.environment(name),
  );
  const processes = await processesOf(context.ports());
  const builder = findBuilder(processes, options.builder);
  // Builders print each step with the values of its arguments.
  const masker = new Masker(Object.values(secrets));
  const writeFailure = new AbortController();
  const signal = AbortSignal.any([session.signal, writeFailure.signal]);
  // Podman's default format has no `HEALTHCHECK` or `SHELL`. Docker ignores this variable.
  const env = { ...secrets, BUILDAH_FORMAT: "docker" };
  const run = async (args: string[], output?: ToolStreams["output"]) => {
    using stdout = maskedPrinter(masker, context);
    using stderr = maskedPrinter(masker, context);
    const code = await runTool(processes, { command: [builder, ...args], env }, signal, {
      output: output ?? stdout.print,
      errors: stderr.print,
    });
    if (code === 0) return;
    throw new ClusterError("HANDLER_FAILED", `${builder} ${args[0]} exited with status ${code}`);
  };
  const archive = await temporaryArchive(options);
  // `cacheTag` stays, to keep the build cache. `uniqueTag` ensures that the image saved below is
  // from this build, and not from an earlier or concurrent one.
  const suffix = options.program ? `.${hashOf(Buffer.from(options.program)).slice(0, 8)}` : "";
  const cacheTag = `localhost/muster:${app}${suffix}`;
  const uniqueTag = `${cacheTag}-${context.ports().ids.next()}`;
  const flags = [
    "--platform",
    `linux/${architecture}`,
    "-t",
    cacheTag,
    "-t",
    uniqueTag,
    "-f",
    dockerfile,
    ...source.target === undefined ? [] : ["--target", source.target],
    ...argumentFlags,
  ];
  session.say(`Building for linux/${architecture} with ${builder}`);
  await run(["build", ...flags, ...refresh ? ["--pull"] : [], buildContext]);
  try {
    await run(["save", "-o", archive, uniqueTag]);
  } catch {
    // Docker installed as a snap has a private /tmp, and cannot write the archive. Saving to stdout
    // is only the fallback, because a wrapper script's messages would corrupt the archive.
    signal.throwIfAborted();
    session.say(`${builder} could not write the archive, so it is saved through a pipe`);
    await writeFile(archive, "");
    const append = (bytes: Uint8Array) =>
      appendFile(archive, bytes).catch((error) => writeFailure.abort(error));
    await run(["save", uniqueTag], append);
  } finally {
    await runTool(
      processes,
      { command: [builder, "rmi", uniqueTag] },
      AbortSignal.timeout(UNTAG_MS),
      {},
    )
      .catch(() => {});
  }
  return archive;
}

/** Shows one stream of a builder's output. */
function maskedPrinter(
  masker: Masker,
  { output }: CommandContext,
): Disposable & { print: (bytes: Uint8Array) => void } {
  const decoder = new TextDecoder();
  const stream = masker.stream();
  const show = (text: string) => {
    if (text !== "") output.err(text.trimEnd());
  };
  return {
    print: (bytes) => show(stream.push(decoder.decode(bytes, { stream: true }))),
    [Symbol.dispose]: () => show(stream.end()),
  };
}

function findBuilder(processes: Processes, wanted: string | undefined): string {
  for (const builder of wanted === undefined ? BUILDERS : [wanted]) {
    try {
      processes.check(builder);
      return builder;
    } catch (error) {
      if (wanted !== undefined || !(error instanceof CannotRun)) throw error;
    }
  }
  const text = "install one, or build elsewhere and deploy with --image";
  const advice: Advice = { code: "BUILDER_MISSING", text };
  const reason = `this machine has neither docker nor podman: ${text}`;
  throw new ClusterError("NOT_SUPPORTED", reason, { details: { advice } });
}

async function temporaryArchive({ cleanup }: LocalImageOptions): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix: "muster-image-" });
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  return join(directory, "image.tar");
}
