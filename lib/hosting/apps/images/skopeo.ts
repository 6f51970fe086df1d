/**
 * Runs skopeo, a command-line client for container registries, in a sandbox, and turns its errors
 * into advice for the operator.
 */
import { Buffer } from "node:buffer";
import {
  ClusterError,
  firstWords,
  isLoopback,
  legibleLine,
  type Processes,
  REGISTRY_LOGIN,
} from "../../../base/core/mod.ts";
import { type ImageReference, registryNamed } from "../config/mod.ts";
import type { Advice } from "../protocol/mod.ts";
import { runTool } from "../volumes/mod.ts";
import { unusable } from "./documents.ts";
import { DOCUMENT_BYTES, SKOPEO_ERROR_CHARACTERS } from "./limits.ts";

/** The value of the secret `REGISTRY_LOGIN`. */
export interface RegistryLogin {
  /** The only registry to which the credentials are sent. */
  readonly registry: string;
  /** `USER:PASSWORD`. */
  readonly credentials: string;
}

/** What skopeo works with. */
export interface SkopeoSetting {
  readonly processes: Processes;
  /** The only directory that it can write. */
  readonly directory: string;
  readonly app: string;
  readonly reference: ImageReference;
  readonly login: RegistryLogin | undefined;
  readonly signal: AbortSignal;
}

/** A failure that skopeo's words reveal. */
interface Cause {
  readonly pattern: RegExp;
  readonly reason: string;
  /** The advice within `reason`, as data. */
  readonly advice?: Advice;
}

/** The sandbox's `/tmp` is in memory, so the login reaches no disk and no command line. */
const AUTH_FILE = "/tmp/auth.json";
/** Prints the system's `registries.conf` and its drop-in files. The sandbox's home has none. */
const PRINT_REGISTRIES_CONF = `for directory in /etc/containers /usr/share/containers; do
  for file in "$directory"/registries.conf "$directory"/registries*.conf.d/*.conf; do
    if [ -e "$file" ]; then cat "$file" || exit; echo; fi
  done
done`;
const COMMAND_NOT_FOUND = 127;
/** Matches the ways in which registries say that a login is missing or wrong. */
const ACCESS_DENIED =
  /unauthorized|authentication required|(:|resource is) denied|invalid username|\s40[13]\b/i;
/** An OCI layout in the working directory. Its tag is arbitrary, as we read only the blobs. */
const DESTINATION = "oci:.:pulled";

/** Parses `USER:PASSWORD@REGISTRY`. Its error shows no part of the value. */
export function parseLogin(value: string): RegistryLogin {
  const [, credentials, host = ""] = /^([^:]+:.+)@([^@]+)$/s.exec(value.trim()) ?? [];
  const registry = registryNamed(host);
  if (credentials !== undefined && registry !== undefined) return { registry, credentials };
  throw unusable(
    `the secret ${REGISTRY_LOGIN} must be USER:PASSWORD@REGISTRY, like ann:t0ken@ghcr.io`,
  );
}

/** A login's `USER:PASSWORD`, if it is for this image's registry. */
export function credentialsFor(
  { registry }: ImageReference,
  login: RegistryLogin | undefined,
): string | undefined {
  return login?.registry === registry ? login.credentials : undefined;
}

/** The commands of one pull. */
export class Skopeo {
  readonly #setting: SkopeoSetting;
  readonly #credentials: string | undefined;

  constructor(setting: SkopeoSetting) {
    this.#setting = setting;
    this.#credentials = credentialsFor(setting.reference, setting.login);
  }

  /** Fetches a manifest or index by its `digest`, or without one, by the reference's tag. */
  manifest(digest: string | undefined): Promise<Uint8Array> {
    return this.#run(["inspect", "--raw", ...this.#connectionFlags("--"), this.#source(digest)]);
  }

  /** Fetches an image's configuration. `digest` identifies the image's manifest. */
  config(digest: string): Promise<Uint8Array> {
    return this.#run([
      "inspect",
      "--raw",
      "--config",
      ...this.#connectionFlags("--"),
      this.#source(digest),
    ]);
  }

  /** Downloads a manifest and its blobs into `blobs/sha256`, except layers with a file there. */
  async download(digest: string): Promise<void> {
    const flags = [
      "--quiet",
      await this.#unchangedLayersFlag(),
      "--remove-signatures",
      ...this.#connectionFlags("--src-"),
    ];
    await this.#run(["--insecure-policy", "copy", ...flags, this.#source(digest), DESTINATION]);
  }

  /** The text of skopeo's `registries.conf` files, as its sandbox shows them. */
  async registriesConf(): Promise<string> {
    return new TextDecoder().decode(await this.#runScript(PRINT_REGISTRIES_CONF, []));
  }

  /**
   * The flag that keeps skopeo from recompressing layers, which would change their digests. Ubuntu
   * 22.04's skopeo 1.4 lacks `--preserve-digests`. The fallback converts a manifest and
   * configuration in Docker's format, which must then be fetched again.
   */
  async #unchangedLayersFlag(): Promise<string> {
    const help = new TextDecoder().decode(await this.#run(["copy", "--help"]));
    return help.includes("--preserve-digests")
      ? "--preserve-digests"
      : "--dest-oci-accept-uncompressed-layers";
  }

  #source(digest: string | undefined): string {
    const { repository, full } = this.#setting.reference;
    return `docker://${digest === undefined ? full : `${repository}@${digest}`}`;
  }

  /**
   * The flags for TLS and the login. They start with `--` for `inspect`, and `--src-` for `copy`.
   */
  #connectionFlags(prefix: string): string[] {
    const host = this.#setting.reference.registry.replace(/:\d+$|[[\]]/g, "");
    return [
      `${prefix}tls-verify=${!isLoopback(host)}`,
      this.#credentials === undefined ? `${prefix}no-creds` : `${prefix}authfile=${AUTH_FILE}`,
    ];
  }

  #run(args: readonly string[]): Promise<Uint8Array> {
    return this.#runScript(`cat >${AUTH_FILE} && exec skopeo "$@"`, args);
  }

  /** Runs a shell script in skopeo's sandbox, with the login on its standard input. */
  async #runScript(script: string, args: readonly string[]): Promise<Uint8Array> {
    const { processes, directory, reference, signal } = this.#setting;
    const auth = Buffer.from(this.#credentials ?? "").toString("base64");
    const start = {
      command: ["/bin/sh", "-c", script, "sh", ...args],
      cwd: directory,
      env: { XDG_RUNTIME_DIR: "/tmp", HOME: "/tmp" },
      isolation: { release: directory, home: directory, volumes: [], hidesRoot: true },
    };
    const output: Uint8Array[] = [];
    let outputBytes = 0;
    let errors = "";
    const code = await runTool(processes, start, signal, {
      input: [Buffer.from(JSON.stringify({ auths: { [reference.registry]: { auth } } }))],
      output(bytes) {
        outputBytes += bytes.length;
        if (outputBytes <= DOCUMENT_BYTES) output.push(Buffer.from(bytes));
      },
      errors(bytes) {
        if (errors.length < DOCUMENT_BYTES) errors += new TextDecoder().decode(bytes);
      },
    });
    if (code === COMMAND_NOT_FOUND) {
      throw new ClusterError(
        "NOT_SUPPORTED",
        "skopeo is missing: install it, as in apt install skopeo",
      );
    }
    if (code !== 0) throw this.#failure(errors.trim() || `it exited with status ${code}`, auth);
    if (outputBytes <= DOCUMENT_BYTES) return Buffer.concat(output);
    throw unusable(`its manifest or configuration has over ${DOCUMENT_BYTES} bytes`);
  }

  #failure(errors: string, auth: string): ClusterError {
    const lastLine = errors.slice(errors.lastIndexOf("\n") + 1);
    let message = (/ msg="(.*)"$/.exec(lastLine)?.[1] ?? lastLine).replaceAll('\\"', '"');
    // A registry may echo the credentials in its error, so they are masked.
    for (const secret of this.#credentials ? [auth, this.#credentials.replace(/^.*?:/, "")] : []) {
      message = message.replaceAll(secret, "***");
    }
    message = message.replace(/^(Error parsing image name|initializing source) \S+: /, "")
      .replace(/(sha256:[0-9a-f]{12})[0-9a-f]{52}/g, "$1");
    const excerpt = firstWords(message, SKOPEO_ERROR_CHARACTERS);
    const detail = `skopeo: ${legibleLine(excerpt)}`;
    // Image names are removed first, or a tag like `429` would be mistaken for an HTTP status.
    const cause = this.#explain(lastLine.replace(/docker:\/\/\S+|manifest \S+ in \S+/g, ""));
    if (cause === undefined) return new ClusterError("HANDLER_FAILED", detail);
    const { reason, advice } = cause;
    const options = advice && { details: { advice } };
    return new ClusterError("HANDLER_FAILED", `${reason} (${detail})`, options);
  }

  /** skopeo has one exit code for nearly everything, so only its words tell the causes apart. */
  #explain(message: string): Cause | undefined {
    const { app, login, reference: { registry } } = this.#setting;
    const setLogin =
      `run muster secret set ${app} ${REGISTRY_LOGIN} and enter USER:PASSWORD@${registry}`;
    const otherLoginNote = login === undefined
      ? ""
      : ", and the one that is set is for another registry";
    const denied = this.#credentials === undefined
      ? `the repository does not exist or needs a login${otherLoginNote}: ${setLogin}`
      : `${registry} refused the login for this repository: ${setLogin}`;
    const advice: Advice = { code: "LOGIN_MISSING", registry, text: setLogin };
    const user = this.#credentials?.split(":")[0];
    const limited = user === undefined
      ? { reason: `without a login${otherLoginNote}: try again later, or ${setLogin}`, advice }
      : { reason: `for the login ${user}: try again later` };
    const causes: readonly Cause[] = [
      { pattern: /no space left/, reason: "the disk is full" },
      {
        pattern: /too ?many ?requests|\s429\b/i,
        ...limited,
        reason: `${registry} limits the rate of pulls ${limited.reason}`,
      },
      { pattern: ACCESS_DENIED, reason: denied, advice },
      { pattern: /(manifest|name) unknown/i, reason: `${registry} has no such image or tag` },
      {
        pattern: /digest did not match|size mismatch/i,
        reason: `${registry} sent a corrupt layer: push the image again`,
      },
      {
        pattern: /x509:/,
        reason:
          `its certificate is not trusted: a private CA goes in /etc/containers/certs.d/${registry}/ca.crt`,
      },
      {
        pattern: /HTTP response to HTTPS/,
        reason: `${registry} has no TLS, which only a registry on loopback may lack`,
      },
      {
        pattern: /\bEOF\b|connection reset|stream error/,
        reason: `the connection to ${registry} was cut: deploy again`,
      },
      { pattern: /dial tcp|timeout/, reason: `${registry} cannot be reached` },
    ];
    return causes.find(({ pattern }) => pattern.test(message));
  }
}
