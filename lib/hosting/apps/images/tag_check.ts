/**
 * Asks a registry which digest a tag names, with a HEAD request. Docker Hub's quota counts each GET
 * of a manifest but no HEAD, and skopeo can only send a GET.
 *
 * This only saves a request, so it covers the usual case and gives up on anything else, such as a
 * redirect, a mirror or a private CA. skopeo then does the lookup, and explains any failure.
 */
import { Buffer } from "node:buffer";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { type Clock, isLoopback, tryParseObject } from "../../../base/core/mod.ts";
import { readWholeStream } from "../../../base/whole_files/mod.ts";
import type { ImageReference } from "../config/mod.ts";
import { textOf } from "./documents.ts";
import { DOCUMENT_BYTES, TAG_CHECK_MS } from "./limits.ts";

const MANIFEST_TYPES = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join(", ");

/** The parts of `registries.conf` that no full reference depends on: comments, and short names. */
const IRRELEVANT_SETTINGS = /^[ \t]*(#.*|unqualified-search-registries.*|\[aliases\][^[]*)/gm;

type Send = (method: "GET" | "HEAD", url: URL, authorization?: string) => Promise<IncomingMessage>;

/**
 * Whether `registries.conf` may block a registry, or give it a mirror or another location. It does
 * not parse TOML, and errs towards yes: the host's name, any wildcard or any escape counts.
 */
export function mayHaveRule(registriesConf: string, { registry }: ImageReference): boolean {
  const settings = registriesConf.replace(IRRELEVANT_SETTINGS, "").toLowerCase();
  const host = registry.replace(/:\d+$/, "").toLowerCase();
  return [host, "*", "\\"].some((text) => settings.includes(text));
}

/**
 * The digest that the registry states for a reference's tag, or `undefined` after any failure.
 *
 * @param credentials `USER:PASSWORD` for this registry.
 */
export async function digestOfTag(
  { registry, repository, full }: ImageReference,
  credentials: string | undefined,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<string | undefined> {
  const host = registry === "docker.io" ? "registry-1.docker.io" : registry;
  const path = repository.slice(registry.length + 1);
  const ended = new AbortController();
  const deadline = clock.setTimer(TAG_CHECK_MS, () => ended.abort());
  try {
    const url = new URL(
      `https://${host}/v2/${path}/manifests/${full.slice(repository.length + 1)}`,
    );
    const send = senderFor(url, AbortSignal.any([signal, ended.signal]));
    let reply = await send("HEAD", url).catch(() => {
      url.protocol = "http:";
      return send("HEAD", url);
    });
    if (reply.statusCode === 401) {
      const challenge = reply.headers["www-authenticate"] ?? "";
      reply = await send("HEAD", url, await authorize(challenge, path, credentials, send));
    }
    return reply.statusCode === 200 && textOf(reply.headers["docker-content-digest"]) || undefined;
  } catch {
    return undefined;
  } finally {
    deadline.cancel();
    ended.abort();
  }
}

/** Answers a registry's challenge: with the login itself, or a token from the server it names. */
async function authorize(
  challenge: string,
  path: string,
  credentials: string | undefined,
  send: Send,
): Promise<string | undefined> {
  const basic = credentials && `Basic ${Buffer.from(credentials).toString("base64")}`;
  if (!/^Bearer\s/i.test(challenge)) return basic;
  const parameter = (name: string) => new RegExp(`\\b${name}="([^"]*)"`).exec(challenge)?.[1] ?? "";
  const url = new URL(parameter("realm"));
  url.searchParams.append("service", parameter("service"));
  url.searchParams.append("scope", `repository:${path}:pull`);
  const body = await readWholeStream(await send("GET", url, basic), DOCUMENT_BYTES);
  const { token, access_token } = tryParseObject(new TextDecoder().decode(body)) ?? {};
  return `Bearer ${textOf(token ?? access_token)}`;
}

/**
 * Every request needs verified TLS, unless both it and the registry are on loopback. It uses
 * `node:http`, because `fetch` obeys the node's proxy variables. It passes no `ca`, with which Deno
 * accepts forged chains.
 */
function senderFor(registry: URL, signal: AbortSignal): Send {
  const isLocal = ({ hostname }: URL) => isLoopback(hostname.replaceAll(/[[\]]/g, ""));
  return (method, url, authorization) =>
    new Promise((resolve, reject) => {
      const needsTls = !isLocal(registry) || !isLocal(url);
      const hasTls = url.protocol === "https:";
      if (needsTls && !hasTls) return reject(new Error(`${url.host} has no TLS`));
      signal.throwIfAborted();
      const headers = {
        accept: method === "HEAD" ? MANIFEST_TYPES : "application/json",
        "user-agent": "muster",
        ...authorization && { authorization },
      };
      const options = { method, headers, signal, agent: false, rejectUnauthorized: needsTls };
      (hasTls ? https : http).request(url, options, resolve).on("error", reject).end();
    });
}
