// A real container image registry for tests.
import { dirname } from "node:path";
import { eventually } from "./eventually.ts";
import { buildImage, type TestImage } from "./images.ts";

/** The account of a registry that has a login. */
export const LOGIN = { user: "ada", password: "open-sesame" } as const;
const BCRYPT_OF_PASSWORD = "$2y$04$abcdefghijklmnopqrstuuXcjcm5avyCiJoD2uS24xa2lb6fjMB3G";

export interface RegistryOptions {
  /** The `HOST:PORT` to listen on. Defaults to a free port of the loopback address. */
  readonly address?: string;
  /** The paths of the PEM files with which to serve HTTPS. */
  readonly tls?: { readonly certificate: string; readonly key: string };
  /** Whether the registry requires {@linkcode LOGIN}. */
  readonly hasLogin?: boolean;
}

/** A process of Debian's `docker-registry`, which stores its images in a temporary directory. */
export class Registry implements AsyncDisposable {
  /** The `HOST:PORT` that the registry listens on. */
  address = "";
  /** The registry's output, with a line for each request. */
  log = "";
  readonly #directory = Deno.makeTempDirSync();
  readonly #process: Deno.ChildProcess;
  readonly #ended: Promise<unknown>;
  #isRunning = true;

  private constructor({ address = "127.0.0.1:0", tls, hasLogin }: RegistryOptions) {
    const htpasswd = { realm: "test", path: `${this.#directory}/htpasswd` };
    const config = {
      version: "0.1",
      storage: { filesystem: { rootdirectory: this.#directory } },
      http: { addr: address, tls },
      auth: hasLogin ? { htpasswd } : undefined,
    };
    write(htpasswd.path, `${LOGIN.user}:${BCRYPT_OF_PASSWORD}\n`);
    write(`${this.#directory}/config.yml`, JSON.stringify(config));
    this.#process = new Deno.Command("docker-registry", {
      args: ["serve", `${this.#directory}/config.yml`],
      env: { OTEL_TRACES_EXPORTER: "none" },
      stdout: "null",
      stderr: "piped",
    }).spawn();
    this.#ended = this.#readLog();
  }

  static async start(options: RegistryOptions = {}): Promise<Registry> {
    const registry = new Registry(options);
    await eventually("the registry's start", () => registry.address !== "" || !registry.#isRunning);
    if (registry.#isRunning) return registry;
    await registry[Symbol.asyncDispose]();
    throw new Error(registry.log);
  }

  /** Writes an image straight to storage as `REPOSITORY:TAG`, and returns the full reference. */
  push(name: string, image: TestImage): string {
    const [repository, tag = "latest"] = name.split(":");
    const { digest, manifest, blobs } = buildImage(image);
    const top = `${this.#directory}/docker/registry/v2/repositories/${repository}`;
    for (const [each, bytes] of new Map(blobs).set(digest, manifest)) {
      const kind = each === digest ? "_manifests/revisions" : "_layers";
      write(this.blobPath(each), bytes);
      write(`${top}/${kind}/${each.replace(":", "/")}/link`, each);
    }
    write(`${top}/_manifests/tags/${tag}/current/link`, digest);
    return `${this.address}/${repository}:${tag}`;
  }

  /** The file that the registry serves for a digest. */
  blobPath(digest: string): string {
    const hex = digest.slice("sha256:".length);
    return `${this.#directory}/docker/registry/v2/blobs/sha256/${hex.slice(0, 2)}/${hex}/data`;
  }

  async stop(): Promise<void> {
    if (this.#isRunning) this.#process.kill("SIGKILL");
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await Deno.remove(this.#directory, { recursive: true });
  }

  async #readLog(): Promise<void> {
    for await (const text of this.#process.stderr.pipeThrough(new TextDecoderStream())) {
      this.log += text;
      this.address ||= /listening on (\S+:\d+)\D/.exec(this.log)?.[1] ?? "";
    }
    this.#isRunning = false;
    await this.#process.status;
  }
}

function write(path: string, contents: string | Uint8Array): void {
  Deno.mkdirSync(dirname(path), { recursive: true });
  if (typeof contents === "string") Deno.writeTextFileSync(path, contents);
  else Deno.writeFileSync(path, contents);
}
