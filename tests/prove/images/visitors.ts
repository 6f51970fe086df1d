import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { Machine } from "../machines/machine.ts";
import { attempt, sh, until } from "../machines/shell.ts";
import type { Site } from "../machines/site.ts";

export const HTTP_VERSIONS = ["1.1", "2"];
/** The `error` of a visit whose connection was refused. */
export const REFUSED = "refused";

const PAUSE_MS = 200;

/** Where one client sends its requests, and how. */
export interface Route {
  readonly host: string;
  readonly server: Machine;
  readonly httpVersion: string;
}

/** A read, and a write on the same connection a second later. Times are Unix milliseconds. */
export interface Visit extends Route {
  readonly startedAt: number;
  readonly endedAt: number;
  readonly error: string | undefined;
}

/** HTTPS clients of `machines/notes.py`: one for each host name, server and version of HTTP. */
export class Visitors {
  /** The host names to visit. */
  readonly hosts: Set<string>;
  readonly #site: Site;
  readonly #acknowledged: { host: string; note: string }[] = [];
  #sent = 0;

  constructor(site: Site) {
    this.hosts = new Set(site.hosts);
    this.#site = site;
  }

  get writes(): number {
    return this.#acknowledged.length;
  }

  /** Waits until each client can write. Its next read must have every acknowledged note. */
  async verify(servers: readonly Machine[]): Promise<void> {
    await Promise.all(
      this.#routes(servers).map(async (route) => {
        await until(async () => assertEquals(await this.#visit(route), undefined));
        assertEquals(await this.#visit(route), undefined);
      }),
    );
  }

  /** Runs `action` while all clients visit, and verifies the notes. Returns the visits. */
  async during(servers: readonly Machine[], action: () => Promise<unknown>): Promise<Visit[]> {
    const visits: Visit[] = [];
    let isRunning = true;
    const clients = this.#routes(servers).map(async (route) => {
      while (isRunning) {
        const startedAt = Date.now();
        const error = await this.#visit(route);
        visits.push({ ...route, startedAt, endedAt: Date.now(), error });
        await delay(PAUSE_MS);
      }
    });
    try {
      await until(() => assert(visits.length >= clients.length));
      await action();
      await this.verify(servers);
    } finally {
      isRunning = false;
      await Promise.all(clients);
    }
    return visits;
  }

  /** The body of an application's front page. */
  page(host: string, server: Machine): Promise<string> {
    return sh('curl "$@"', ...this.#request({ host, server, httpVersion: "2" }, "/"));
  }

  #routes(servers: readonly Machine[]): Route[] {
    return [...this.hosts].flatMap((host) =>
      servers.flatMap((server) =>
        HTTP_VERSIONS.map((httpVersion) => ({ host, server, httpVersion }))
      )
    );
  }

  /** Returns what went wrong, if anything did. */
  async #visit(route: Route): Promise<string | undefined> {
    const expected = this.#acknowledged.filter(({ host }) => host === route.host);
    const note = String(++this.#sent);
    const request = this.#request(route, "/notes");
    const { code, stdout, text } = await attempt([
      ...["curl", "--verbose", "--fail-early", "--rate", "1/s", ...request],
      ...["--next", "--data", note, ...request],
    ]);
    if (code === 0) this.#acknowledged.push({ host: route.host, note });
    // curl repeats a request that a reused connection has dropped. Only --verbose shows that.
    if (/Connection died, retrying/.test(text) && !/REFUSED_STREAM/.test(text)) return "dropped";
    if (/^\* connect to .* Connection refused/m.test(text)) return REFUSED;
    if (code !== 0) return `${/^curl: .*/m.exec(text)} ${stdout.replace(/^[\d\n]*/, "")}`;
    if (!text.includes(`< HTTP/${route.httpVersion} 200`)) return "wrong version of HTTP";
    const stored = new Set(stdout.split("\n"));
    const lost = expected.map((each) => each.note).filter((each) => !stored.has(each));
    return lost.length > 0 ? `lost notes: ${lost}` : undefined;
  }

  /** curl's arguments for one request. */
  #request({ host, server, httpVersion }: Route, path: string): string[] {
    return [
      ...["-sS", "--fail-with-body", "--max-time", "60", "--noproxy", "*", `--http${httpVersion}`],
      ...["--cacert", String(this.#site.rootFile), "--connect-to", `::${server.address}:443`],
      `https://${host}${path}`,
    ];
  }
}
