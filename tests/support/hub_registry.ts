// A container image registry that behaves like Docker Hub, and counts what its quota would count.
import { Buffer } from "node:buffer";
import { buildImage, digestOf, type TestImage } from "./images.ts";
import { LOGIN } from "./registry.ts";

const INDEX_TYPE = "application/vnd.oci.image.index.v1+json";
const LOOPBACK = { hostname: "127.0.0.1", port: 0, onListen() {} };

/**
 * It hands out tokens, lists each image in an index for several platforms, and redirects downloads
 * to a second server, which refuses a request with a token as S3 does.
 */
export class HubRegistry implements AsyncDisposable {
  /** Whether it names a manifest's digest in `Docker-Content-Digest`, which is optional. */
  sendsDigest = true;
  /** Whether it answers 405 to HEAD. */
  refusesHead = false;
  /** Whether a GET of a manifest fails, because the quota is used up. */
  isExhausted = false;
  /** The digest of each blob that has been downloaded, in order. */
  readonly downloads: string[] = [];
  #manifestGets = 0;
  /** By their path below `/v2/`. */
  readonly #manifests = new Map<string, Uint8Array>();
  readonly #blobs = new Map<string, Uint8Array>();
  readonly #server = Deno.serve(LOOPBACK, (request) => this.#serve(request));
  readonly #storage = Deno.serve(LOOPBACK, (request) => this.#serveBlob(request));
  /** The `HOST:PORT` that the registry listens on. */
  readonly address: string = `127.0.0.1:${this.#server.addr.port}`;

  /**
   * Stores an image as `REPOSITORY:TAG`, and returns the full reference.
   *
   * @param edit changes the JSON of each platform's manifest.
   */
  push(name: string, image: TestImage, edit = (json: string) => json): string {
    const [repository, tag] = name.split(":");
    const manifests = ["arm64", "amd64"].map((architecture) => {
      const built = buildImage({ ...image, architecture });
      const manifest = Buffer.from(edit(Buffer.from(built.manifest).toString()));
      const digest = digestOf(manifest);
      for (const [each, bytes] of built.blobs) this.#blobs.set(each, bytes);
      this.#manifests.set(`${repository}/manifests/${digest}`, manifest);
      const platform = { os: "linux", architecture };
      const { mediaType } = JSON.parse(manifest.toString());
      return { mediaType, digest, size: manifest.length, platform };
    });
    const index = Buffer.from(
      JSON.stringify({ schemaVersion: 2, mediaType: INDEX_TYPE, manifests }),
    );
    for (const version of [tag, digestOf(index)]) {
      this.#manifests.set(`${repository}/manifests/${version}`, index);
    }
    return `${this.address}/${name}`;
  }

  /** How often a manifest is requested with GET during some work, whatever the answer. */
  async manifestGetsOf(work: () => Promise<unknown>): Promise<number> {
    const before = this.#manifestGets;
    await work();
    return this.#manifestGets - before;
  }

  #serve({ url, method, headers }: Request): Response {
    const { pathname, searchParams } = new URL(url);
    if (pathname === "/token") return this.#issueToken(searchParams, headers.get("authorization"));
    const [, path = "", repository, kind, version] =
      /^\/v2\/((.+)\/(manifests|blobs)\/(.+))$/.exec(pathname) ?? [];
    if (kind === "manifests" && method === "GET") this.#manifestGets++;
    const scope = `repository:${repository}:pull`;
    if (headers.get("authorization") !== `Bearer ${scope}`) {
      const challenge = `Bearer realm="http://${this.address}/token",service="hub"` +
        (repository ? `,scope="${scope}"` : "");
      return failure(401, "UNAUTHORIZED", { "www-authenticate": challenge });
    }
    if (kind === "manifests") return this.#serveManifest(path, method, headers.get("accept") ?? "");
    return Response.redirect(`http://localhost:${this.#storage.addr.port}/${version}`, 307);
  }

  #issueToken(query: URLSearchParams, authorization: string | null): Response {
    const isKnown = authorization === `Basic ${btoa(`${LOGIN.user}:${LOGIN.password}`)}`;
    if (query.get("service") !== "hub" || (authorization !== null && !isKnown)) {
      return failure(401, "UNAUTHORIZED");
    }
    return Response.json({ token: query.get("scope") });
  }

  #serveManifest(path: string, method: string, accept: string): Response {
    if (method === "HEAD" && this.refusesHead) return failure(405, "UNSUPPORTED");
    if (method === "GET" && this.isExhausted) {
      return failure(429, "TOOMANYREQUESTS", { "retry-after": "0" });
    }
    const manifest = this.#manifests.get(path);
    const type = manifest && JSON.parse(Buffer.from(manifest).toString()).mediaType;
    if (manifest === undefined || !accept.includes(type)) return failure(404, "MANIFEST_UNKNOWN");
    const digest = this.sendsDigest && { "docker-content-digest": digestOf(manifest) };
    return new Response(Buffer.from(manifest), { headers: { "content-type": type, ...digest } });
  }

  #serveBlob({ url, headers }: Request): Response {
    if (headers.has("authorization")) return new Response("Only one signature", { status: 400 });
    const digest = new URL(url).pathname.slice(1);
    this.downloads.push(digest);
    return new Response(Buffer.from(this.#blobs.get(digest)!));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#server.shutdown(), this.#storage.shutdown()]);
  }
}

function failure(status: number, code: string, headers: Record<string, string> = {}): Response {
  return Response.json({ errors: [{ code, message: code.toLowerCase() }] }, { status, headers });
}
