import { ClusterError } from "../core/mod.ts";

/** Characters of what was sent that an error quotes. */
const QUOTED = 100;
/** What browsers say of requests that no other site made (Fetch Metadata). */
const OWN_SITES: ReadonlySet<string> = new Set(["same-origin", "none"]);

/**
 * Keeps other web sites from using the gateway by the browser of somebody who may.
 *
 * A browser sends any site's requests to loopback. What a site cannot change are `Host`, in HTTP/2
 * `:authority`, which name the site that a rebound name belongs to, `Origin`, and `Sec-Fetch-Site`;
 * and a form cannot send `application/json`. Of what changes something a page may send a `POST`
 * alone without being asked whether it may (WHATWG Fetch, CORS-preflight), and that is refused.
 */
export class RequestGuard {
  readonly #hosts: ReadonlySet<string>;

  /**
   * @param port where the gateway listens.
   * @param names by which a proxy asks for it, as `HOST[:PORT]`.
   */
  constructor(port: number, names: readonly string[]) {
    const loopback = ["127.0.0.1", "localhost", "[::1]"].flatMap((host) =>
      port === 80 ? [host, `${host}:80`] : [`${host}:${port}`]
    );
    // A URL never has the usual port.
    const inUrls = names.map((name) => new URL(`http://${name}`).host);
    this.#hosts = new Set([...loopback, ...names, ...inUrls].map((name) => name.toLowerCase()));
  }

  /**
   * Why a request is refused, wherever it goes: it asks for another host.
   *
   * @param asked the host of its URL: `:authority`, which stands in the place of `Host` in HTTP/2
   * (RFC 9113, 8.3.1), or what `Host` says. Where there are both, both have to be ours.
   */
  hostFault(asked: string, headers: Headers): ClusterError | undefined {
    const names = [headers.get("host") ?? asked, asked];
    const other = names.find((name) => !this.#hosts.has(name.toLowerCase()));
    if (other === undefined) return undefined;
    return new ClusterError(
      "FORBIDDEN",
      `This host is not ${quoted(other)} but ${[...this.#hosts].join(", ")}: start the node ` +
        "with --http-name HOST[:PORT] to allow a proxy or a different ssh port",
    );
  }

  /** Why a request to the interface for programs is refused. */
  siteFault({ method, headers, url }: Request): ClusterError | undefined {
    const origin = headers.get("origin");
    if (origin !== null && hostOf(origin) !== hostOf(url)) {
      return new ClusterError(
        "FORBIDDEN",
        `Cross-origin requests from ${quoted(origin)} are not allowed`,
      );
    }
    const site = headers.get("sec-fetch-site");
    if (site !== null && !OWN_SITES.has(site)) {
      return new ClusterError("FORBIDDEN", "Cross-site requests are not allowed");
    }
    if (method !== "POST") return undefined;
    const type = headers.get("content-type")?.split(";")[0]?.trim().toLowerCase();
    if (type === "application/json" || type === "application/x-ndjson") return undefined;
    return new ClusterError("BAD_REQUEST", 'POST needs "Content-Type: application/json"');
  }
}

function hostOf(url: string): string | undefined {
  return URL.parse(url)?.host;
}

/** What was sent, as an error quotes it. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > QUOTED ? `${text.slice(0, QUOTED)}…` : text);
}
