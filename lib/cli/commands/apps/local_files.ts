import {
  type Application,
  type ApplicationFile,
  checkSchedules,
  checkWrittenFile,
  type Environment,
  readApplication,
  readEnvironment,
} from "../../../hosting/apps/config/mod.ts";
import { unexpandedVariables } from "../../../hosting/workers/configuration/mod.ts";
import { type HashCache, pack, type Packed } from "../../../hosting/apps/files/mod.ts";
import { ClusterError, type FileSystem, isJsonObject, messageOf } from "../../../base/core/mod.ts";
import { parseFile } from "../../arguments/json_body.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { formatBytes, sanitize } from "../../terminal/mod.ts";
import { HASH_CACHE_BYTES } from "./limits.ts";

const APPLICATION_FILE = "services.json";
/** Splits the path of an application's file into its directory and its name. */
const FILE_PATH = /^(.*\/|)((?:[\w-]+\.)?services\.json)$/;

/** An application's directory on this machine. */
export class LocalFiles {
  /** Its validated application file. */
  readonly application: Application;
  /** The environment that was asked for. */
  readonly environment: Environment | undefined;
  /** The names of all of the file's environments. */
  readonly environments: readonly string[];
  /** The variables of `application` whose values only look like references to others. */
  readonly literalEnv: string[];
  /** Its absolute path. */
  readonly directory: string;
  readonly #context: CommandContext;
  readonly #files: FileSystem;

  private constructor(
    context: CommandContext,
    files: FileSystem,
    directory: string,
    read: Pick<LocalFiles, "application" | "environment" | "environments" | "literalEnv">,
  ) {
    this.application = read.application;
    this.environment = read.environment;
    this.environments = read.environments;
    this.literalEnv = read.literalEnv;
    this.#context = context;
    this.#files = files;
    this.directory = directory;
  }

  /** The files of an application that has no `services.json` in its absolute `directory`. */
  static async of(
    application: Application,
    directory: string,
    context: CommandContext,
  ): Promise<LocalFiles> {
    const read = { application, environment: undefined, environments: [], literalEnv: [] };
    return new LocalFiles(context, await fileSystemOf(context), directory, read);
  }

  /** Reads the application file. A `UsageError` names the file, field, value and rule. */
  static async open(
    given: string,
    context: CommandContext,
    environmentName?: string,
  ): Promise<LocalFiles> {
    const files = await fileSystemOf(context);
    // Several applications can share a directory, each with a file like `shop-db.services.json`.
    const [, parent = given, name = APPLICATION_FILE] = FILE_PATH.exec(given) ?? [];
    const typed = parent.replace(/(?<=.)\/+$/, "") || ".";
    const directory = files.resolve(typed, "read");
    const path = typed === "." ? name : `${typed}/${name}`;
    if (files.info(`${directory}/${name}`) === undefined) {
      throw new UsageError(
        `${directory} has no ${name}. It describes the application, like this:\n` +
          '{"name": "shop", "programs": {"web": {"command": "node server.js", "http": {"port": 3000}}}}',
      );
    }
    const file = parseFile(path, await context.readFile(`${directory}/${name}`));
    try {
      const application = readApplication(file);
      await checkSchedules(application);
      const valid = file as unknown as ApplicationFile;
      const environment = environmentName === undefined
        ? undefined
        : await readEnvironment(valid, environmentName);
      const chosen = environment ?? { file, application };
      checkWrittenFile(chosen.file as unknown as ApplicationFile, chosen.application);
      return new LocalFiles(context, files, directory, {
        application: chosen.application,
        environment,
        environments: Object.keys(valid.environments ?? {}),
        // A named backup may add one to those that the file lists.
        literalEnv: unexpandedVariables(chosen.application as unknown as ApplicationFile).map((
          { name },
        ) => name),
      });
    } catch (cause) {
      throw new UsageError(`${sanitize(path)}: ${sanitize(messageOf(cause))}`, { cause });
    }
  }

  /** Lists the files, and hashes those that have changed since the last time. */
  async pack(signal: AbortSignal): Promise<Packed> {
    const context = this.#context;
    const files = this.#files;
    const directory = this.directory;
    const ignoreFile = `${directory}/.musterignore`;
    const ignored = files.info(ignoreFile) === undefined ? "" : await context.readFile(ignoreFile);
    using line = context.progress("reading");
    const progress = (bytes: number, totalBytes: number) =>
      line.tell(bytes, totalBytes, formatBytes(bytes));
    const { application } = this;
    const { clock } = context.ports();
    const cache = await this.#readCache();
    const options = { files, clock, directory, application, ignored, cache, progress, signal };
    return await pack(options);
  }

  /** Saves hashes for the next deploy. Without them it is only slower, so errors are ignored. */
  async saveCache(cache: HashCache | undefined): Promise<void> {
    const path = this.#cachePath;
    if (path === undefined || cache === undefined) return;
    try {
      await using file = await this.#context.replaceFile(path, true);
      await file.write(JSON.stringify(cache));
      await file.finish();
    } catch {
      // A read-only home, for example.
    }
  }

  async #readCache(): Promise<HashCache | undefined> {
    const path = this.#cachePath;
    try {
      const cache = path && JSON.parse(await this.#context.readFile(path, HASH_CACHE_BYTES));
      return isJsonObject(cache) ? cache as HashCache : undefined;
    } catch {
      return undefined;
    }
  }

  get #cachePath(): string | undefined {
    const { environment } = this.#context;
    const home = environment("HOME");
    const caches = environment("XDG_CACHE_HOME") || (home && `${home}/.cache`);
    return caches ? `${caches}/muster/hashes/${this.application.name}.json` : undefined;
  }
}

function fileSystemOf(context: CommandContext): Promise<FileSystem> {
  const { loadFileSystem } = context.ports();
  if (loadFileSystem === undefined) throw new ClusterError("NOT_PERMITTED", "Cannot read files");
  return new Promise((loaded) => loadFileSystem(loaded));
}
