/** The users of a Directus site, who add rows and upload files through its REST API. */
import { createHash, randomBytes } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import type { Machine } from "../machines/machine.ts";
import { until } from "../machines/shell.ts";
import type { Site } from "../machines/site.ts";

/** As in the Compose files. */
const TOKEN = "a-token-of-the-proof";

const REQUEST_MS = 10_000;
const UPLOAD_BYTES = 50_000;
/** The pause between two writes of a kind. */
const PACE_MS = { row: 500, upload: 250 } as const;

/** A write that Directus has acknowledged. */
export interface Write {
  readonly kind: keyof typeof PACE_MS;
  readonly id: string;
  /** The SHA-256 of an upload. */
  readonly digest?: string;
  readonly server: Machine;
  /** Both are on the clock of `performance.now()`. */
  readonly sentAt: number;
  readonly acknowledgedAt: number;
}

/** What has become of a write. An upload is a row and a file, and each can be lost alone. */
export interface Loss {
  readonly write: Write;
  readonly damage: "missing row" | "missing file" | "empty file" | "altered file";
}

/** A site, as one server serves it. */
interface Endpoint extends Site {
  readonly address: string;
}

/** One editor who adds rows and one who uploads files. Both use the servers in turn. */
export class Editors implements AsyncDisposable {
  /** The servers that they use. */
  servers: readonly Machine[];
  readonly #site: Site;
  #writes: Write[] = [];
  #working: Promise<unknown> | undefined;
  #isStopped = false;

  constructor(servers: readonly Machine[], site: Site) {
    this.servers = servers;
    this.#site = site;
  }

  /** The acknowledged writes that are not known to be lost, oldest first. */
  get writes(): readonly Write[] {
    return this.#writes;
  }

  /** Creates the collection, and starts writing. */
  async start(server: Machine): Promise<void> {
    const endpoint = this.#endpointAt(server);
    await until(() => request(endpoint, "/server/ping"));
    const fields = [{ field: "id", type: "string", schema: { is_primary_key: true } }];
    await request(
      endpoint,
      "/collections",
      JSON.stringify({ collection: "notes", schema: {}, fields }),
    );
    this.resume();
  }

  /** Waits for the writes in flight, and sends no more. */
  async pause(): Promise<void> {
    this.#isStopped = true;
    await this.#working;
  }

  resume(): void {
    this.#isStopped = false;
    this.#working = Promise.all([this.#keepWriting("row"), this.#keepWriting("upload")]);
  }

  /** Waits until each server has acknowledged a new write of each kind. */
  async awaitWrites(timeoutMs: number): Promise<void> {
    const from = performance.now();
    await until(() => {
      const recent = this.#writes.filter(({ sentAt }) => sentAt > from);
      for (const server of this.servers) {
        const kinds = new Set(
          recent.filter((each) => each.server === server).map(({ kind }) => kind),
        );
        assert(kinds.size === 2, `${server.name} has accepted only: ${[...kinds]}`);
      }
    }, timeoutMs);
  }

  /**
   * Reads every write so far. Returns those that are lost, and forgets them.
   *
   * @param filesSince of uploads that were acknowledged before this time, only the rows are read.
   */
  async takeLosses(server: Machine, filesSince = 0): Promise<Loss[]> {
    const endpoint = this.#endpointAt(server);
    const expected = [...this.#writes];
    const stored = new Set([
      ...await listIds(endpoint, "/items/notes"),
      ...await listIds(endpoint, "/files"),
    ]);
    const losses: Loss[] = [];
    for (const write of expected) {
      if (stored.has(write.id) && write.acknowledgedAt < filesSince) continue;
      const damage = stored.has(write.id) ? await damageOfFile(endpoint, write) : "missing row";
      if (damage !== undefined) losses.push({ write, damage });
    }
    const lost = new Set(losses.map(({ write }) => write));
    this.#writes = this.#writes.filter((write) => !lost.has(write));
    return losses;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.pause();
  }

  #endpointAt({ address }: Machine): Endpoint {
    return { ...this.#site, address };
  }

  async #keepWriting(kind: Write["kind"]): Promise<void> {
    for (let turn = 0; !this.#isStopped; turn++) {
      const server = this.servers[turn % this.servers.length] as Machine;
      const sentAt = performance.now();
      // A write that fails is in doubt, and may be stored or not.
      const write = kind === "row" ? addRow : upload;
      const result = await write(this.#endpointAt(server)).catch(() => undefined);
      if (result) {
        this.#writes.push({ kind, ...result, server, sentAt, acknowledgedAt: performance.now() });
      }
      await delay(PACE_MS[kind]);
    }
  }
}

async function addRow(endpoint: Endpoint): Promise<{ id: string }> {
  const id = crypto.randomUUID();
  await request(endpoint, "/items/notes", JSON.stringify({ id }));
  return { id };
}

async function upload(endpoint: Endpoint): Promise<{ id: string; digest: string }> {
  const bytes = new Uint8Array(randomBytes(UPLOAD_BYTES));
  const form = new FormData();
  form.set("file", new Blob([bytes]), "upload.bin");
  const { data } = JSON.parse(await request(endpoint, "/files", form));
  return { id: data.id, digest: digestOf(bytes) };
}

async function listIds(endpoint: Endpoint, path: string): Promise<string[]> {
  // Directus caches answers by their query, so each query is new.
  const query = `fields=id&limit=-1&filter[id][_neq]=${crypto.randomUUID()}`;
  const { data } = JSON.parse(await until(() => request(endpoint, `${path}?${query}`)));
  return data.map(({ id }: { id: string }) => id);
}

async function damageOfFile(endpoint: Endpoint, write: Write): Promise<Loss["damage"] | undefined> {
  if (write.kind === "row") return undefined;
  return await until(async () => {
    const response = await send(endpoint, `/assets/${write.id}`);
    const bytes = await readAvailable(response);
    // Directus does not tell a missing file from a forbidden one.
    if (response.status === 403) return "missing file";
    assert(response.ok, `Status ${response.status} for the upload ${write.id}`);
    if (bytes.length === 0) return "empty file";
    return digestOf(bytes) === write.digest ? undefined : "altered file";
  });
}

/** Reads a body until it ends or fails. Directus announces the length that its database has. */
async function readAvailable({ body }: Response): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  await body?.pipeTo(new WritableStream({ write: (chunk) => void chunks.push(chunk) }))
    .catch(() => {});
  return await new Blob(chunks as BlobPart[]).bytes();
}

/** Returns the body of a successful response. */
async function request(
  endpoint: Endpoint,
  path: string,
  body?: string | FormData,
): Promise<string> {
  const response = await send(endpoint, path, body);
  const text = await response.text();
  assert(response.ok, `Status ${response.status} for ${path}: ${text}`);
  return text;
}

function send(endpoint: Endpoint, path: string, body?: string | FormData): Promise<Response> {
  const { address, port, rootFile } = endpoint;
  const headers = new Headers({ authorization: `Bearer ${TOKEN}`, connection: "close" });
  if (typeof body === "string") headers.set("content-type", "application/json");
  const message = new Request(`http://${address}:${port}${path}`, {
    method: body === undefined ? "GET" : "POST",
    headers,
    body: body ?? null,
    signal: AbortSignal.timeout(REQUEST_MS),
  });
  return rootFile === undefined ? fetch(message) : fetchOverTls(message, endpoint, rootFile);
}

/** `fetch` cannot ask an address for the certificate of a name that does not lead there. */
async function fetchOverTls(message: Request, site: Site, rootFile: string): Promise<Response> {
  const [servername] = site.hosts;
  const { method, signal, url } = message;
  const headers = { ...Object.fromEntries(message.headers), host: servername };
  const options = { method, signal, headers, servername, ca: Deno.readTextFileSync(rootFile) };
  const body = await message.bytes();
  const reply = await new Promise<IncomingMessage>((resolve, reject) => {
    httpsRequest(url.replace("http", "https"), options, resolve).on("error", reject).end(body);
  });
  return new Response(Readable.toWeb(reply) as ReadableStream, { status: reply.statusCode! });
}

function digestOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
