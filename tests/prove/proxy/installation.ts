/** What the checks of load balancers and login services share. */
import { assertEquals } from "@std/assert";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import {
  createProxy,
  type HttpOptions,
  type RouteContext,
  type WebProxy,
} from "../../../lib/hosting/web/mod.ts";
import { until } from "../support/host_nodes.ts";
import type { Site } from "./site.ts";

/** The site's certificate, as `http.tls` names it. */
export const TLS = { cert: "app.crt", key: "app.key" };

/** A proxy process, a worker that describes each request, and the servers around them. */
export class Installation implements AsyncDisposable {
  readonly #site: Site;
  readonly #warnings: string[] = [];
  readonly #servers = new AsyncDisposableStack();
  readonly #proxy: WebProxy = createProxy({
    clock: new SystemClock(),
    processes: new SystemProcesses(),
    host: "127.0.0.1",
    warn: (message) => this.#warnings.push(message),
  });
  readonly #worker = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, describe);

  constructor(site: Site) {
    this.#site = site;
  }

  /** Serves a program. By default, its worker is the one that describes requests. */
  async serve(
    program: string,
    http: HttpOptions,
    worker: number = this.#worker.addr.port,
    context: RouteContext = {},
  ): Promise<void> {
    const route = await this.#proxy.open(program, http, { cwd: this.#site.directory, ...context });
    await route.setUpstreams([worker]);
  }

  /** Starts a server in the site's directory, and waits until it accepts connections at `port`. */
  async start(port: number, command: string, ...args: string[]): Promise<Deno.ChildProcess> {
    const options = { args, cwd: this.#site.directory, stdout: "null" } as const;
    const server = this.#servers.use(new Deno.Command(command, options).spawn());
    const connect = async () => (await Deno.connect({ port })).close();
    const accepts = () => connect().then(() => true, () => false);
    await until(`${command} listens`, accepts);
    return server;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#servers.disposeAsync();
    await this.#proxy.stop();
    await this.#worker.shutdown();
    assertEquals(this.#warnings, []);
  }
}

/** Responds with the visitor's address, the user that a login service has named, and the size. */
async function describe(request: Request): Promise<Response> {
  const users = [...request.headers].filter(([name]) => name.endsWith("email"));
  const { byteLength } = await request.arrayBuffer();
  const words = [request.headers.get("x-forwarded-for"), ...users.map(([, value]) => value)];
  return new Response([...words, ...byteLength > 0 ? [byteLength] : []].join(" "));
}
