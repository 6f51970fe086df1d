import { Buffer } from "node:buffer";
import { messageOf } from "../../base/core/mod.ts";
import { readWhole } from "../../base/whole_files/mod.ts";
import { DOWNLOAD_BYTES, DOWNLOAD_IDLE_MS, UNPACKED_BYTES } from "./limits.ts";
import { unpackTar } from "./tar.ts";

/**
 * Downloads the files of an npm package, which the caller must verify. It prefers npm, so that the
 * user's `.npmrc` and cache apply.
 *
 * @param defaultRegistry the URL to use without npm, unless `NPM_CONFIG_REGISTRY` names another.
 * @throws {Error} if the download fails or is not a complete archive.
 */
export async function downloadPackage(
  name: string,
  version: string,
  defaultRegistry?: string,
): Promise<Map<string, Uint8Array>> {
  let source = "";
  try {
    const packed = await packWithNpm(`${name}@${version}`);
    if (packed !== undefined) return unpackDownload(packed);
    const url = archiveUrl(name, version, defaultRegistry);
    // The rest of the URL may hold credentials.
    source = ` from ${url.origin}`;
    return unpackDownload(await fetchArchive(url));
  } catch (error) {
    const hint = source && " (check the network, NPM_CONFIG_REGISTRY and HTTPS_PROXY)";
    throw new Error(`cannot download ${name}@${version}${source}: ${reasonOf(error)}${hint}`);
  }
}

/** Returns the package's archive, or `undefined` if npm is not installed. */
async function packWithNpm(specifier: string): Promise<Uint8Array | undefined> {
  const directory = await Deno.makeTempDir({ prefix: "muster-deno-" });
  try {
    const npm = Deno.build.os === "windows" ? "npm.cmd" : "npm";
    const pack = (preference: string) => {
      const args = ["pack", "--ignore-scripts", preference, "--loglevel=error", specifier];
      return new Deno.Command(npm, { args, cwd: directory }).output();
    };
    const cached = await pack("--prefer-offline");
    // The cached list of versions may be older than this version.
    const isUnlisted = new TextDecoder().decode(cached.stderr).includes("ETARGET");
    const { success, stderr } = isUnlisted ? await pack("--prefer-online") : cached;
    const [file] = Deno.readDirSync(directory);
    if (!success || file === undefined) throw new Error(new TextDecoder().decode(stderr).trim());
    return await readWhole(`${directory}/${file.name}`, UNPACKED_BYTES);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function archiveUrl(name: string, version: string, defaultRegistry: string | undefined): URL {
  const registry = Deno.env.get("NPM_CONFIG_REGISTRY") || Deno.env.get("npm_config_registry") ||
    defaultRegistry;
  if (registry === undefined) throw new Error("npm is missing, and NPM_CONFIG_REGISTRY is not set");
  const url = URL.parse(registry);
  if (url === null || !["http:", "https:"].includes(url.protocol)) {
    throw new Error("NPM_CONFIG_REGISTRY must be an http:// or https:// URL");
  }
  const file = `${name.split("/").at(-1)}-${version}.tgz`;
  url.pathname = `${url.pathname.replace(/\/+$/, "")}/${name}/-/${file}`;
  return url;
}

/** `fetch` itself follows redirects, and applies the proxy variables and a URL's credentials. */
async function fetchArchive(url: URL): Promise<Uint8Array> {
  const abort = new AbortController();
  const giveUp = () => abort.abort(new Error(`no data for ${DOWNLOAD_IDLE_MS / 1_000} s`));
  let timer = setTimeout(giveUp, DOWNLOAD_IDLE_MS);
  try {
    const response = await fetch(url, { signal: abort.signal });
    if (!response.ok) {
      await response.body?.cancel();
      throw new Error(`HTTP status ${response.status}`);
    }
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of response.body ?? []) {
      bytes += chunk.length;
      if (bytes > DOWNLOAD_BYTES) throw new Error("the response is too large");
      chunks.push(chunk);
      clearTimeout(timer);
      timer = setTimeout(giveUp, DOWNLOAD_IDLE_MS);
    }
    return Buffer.concat(chunks);
  } finally {
    clearTimeout(timer);
  }
}

function unpackDownload(archive: Uint8Array): Map<string, Uint8Array> {
  try {
    return unpackTar(archive);
  } catch {
    throw new Error("the response is not a complete archive");
  }
}

/** `fetch` may put its reason in `cause`, and quotes the whole URL before it. */
function reasonOf(error: unknown): string {
  const cause = error instanceof TypeError ? error.cause ?? error : error;
  return messageOf(cause).replace(/^error sending request .*?\): (?:client error \(\w+\): )?/, "");
}
