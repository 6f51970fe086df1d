/** The worker, the certificate and the proxy processes of the proxy's proof. */
import { assert, assertEquals } from "@std/assert";
import { createHash, randomBytes } from "node:crypto";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import { createProxy } from "../../../lib/hosting/web/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { outputOf } from "../../support/output_of.ts";
import { until } from "../support/host_nodes.ts";
import { PORTS, WORKER_PORTS } from "./ports.ts";

/** Bytes of the file `blob`: more than any client's flow control window or socket buffer. */
const BLOB_BYTES = 48 << 20;

/** A part of a scenario. */
export interface Check {
  readonly name: string;
  /** Throws if it fails, and may return figures to print. */
  run(site: Site): Promise<string | void>;
}

/** A directory with `app.crt`, `app.key` and `blob`, in which workers and clients run. */
export class Site implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "muster-proxy-" });
  /** The SHA-256 of `blob`, in hexadecimal. */
  readonly checksum: string;
  /** The worker of a second program, which floods do not keep busy. */
  readonly #quietWorker = Deno.serve({
    hostname: "127.0.0.1",
    port: WORKER_PORTS.quiet,
    onListen: () => {},
  }, () => new Response("ok"));

  private constructor() {
    const blob = randomBytes(BLOB_BYTES);
    Deno.writeFileSync(`${this.directory}/blob`, blob);
    this.checksum = createHash("sha256").update(blob).digest("hex");
  }

  static async start(): Promise<Site> {
    const site = new Site();
    await site.shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
      -subj /CN=localhost -keyout app.key -out app.crt -addext basicConstraints=CA:FALSE \
      -addext subjectAltName=IP:127.0.0.1,DNS:localhost`);
    return site;
  }

  /** Runs a script in the directory, and returns its output. Throws if it fails or hangs. */
  shell(script: string, ...args: string[]): Promise<string> {
    const command = ["timeout", "120", "bash", "-eo", "pipefail", "-c", script, "bash", ...args];
    return outputOf(command, this.directory, { CURL_CA_BUNDLE: "app.crt" });
  }

  /** Runs a check against a new worker and proxy. The proxy must not warn or keep a request. */
  async withProxy<Result>(check: (pid: number) => Promise<Result>): Promise<Result> {
    const args = ["run", "-A", `${import.meta.dirname}/worker.ts`, `${WORKER_PORTS.web}`];
    await using worker = new Deno.Command(Deno.execPath(), { args, cwd: this.directory }).spawn();
    const warnings: string[] = [];
    const proxy = createProxy({
      clock: new SystemClock(),
      processes: new SystemProcesses(),
      host: "127.0.0.1",
      warn: (message) => warnings.push(message),
    });
    const tls = { cert: "app.crt", key: "app.key" };
    const headers = { "Strict-Transport-Security": "max-age=60" };
    const programs = [
      { worker: WORKER_PORTS.web, http: { port: PORTS.plain } },
      { worker: WORKER_PORTS.web, http: { port: PORTS.secure, tls } },
      { worker: WORKER_PORTS.web, http: { port: PORTS.plainH2c, upstream: "h2c" } },
      { worker: WORKER_PORTS.web, http: { port: PORTS.compressed, tls, compress: true, headers } },
      { worker: WORKER_PORTS.web, http: { port: PORTS.secureH2c, upstream: "h2c", tls } },
      { worker: WORKER_PORTS.grpc, http: { port: PORTS.plainGrpc, upstream: "h2c" } },
      { worker: WORKER_PORTS.grpc, http: { port: PORTS.secureGrpc, upstream: "h2c", tls } },
      { worker: WORKER_PORTS.quiet, http: { port: PORTS.quiet, tls } },
    ] as const;
    try {
      const routes = await Promise.all(programs.map(async ({ worker, http }) => {
        const route = await proxy.open(`port-${http.port}`, http, { cwd: this.directory });
        await route.setUpstreams([worker]);
        return route;
      }));
      assert(proxy.pid !== undefined);
      await untilWorkerIsIdle();
      const result = await check(proxy.pid);
      // The proxy cannot see a client leave while it waits for a stalled worker to read.
      worker.kill("SIGKILL");
      const isIdle = () => routes.every((route) => route.statistics().inFlight === 0);
      await eventually("nothing is in flight", isIdle);
      assertEquals(warnings, []);
      return result;
    } finally {
      for (const warning of warnings) console.log(warning);
      await proxy.stop();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#quietWorker.shutdown();
    await Deno.remove(this.directory, { recursive: true });
  }
}

/** Waits until the worker has seen all its endless responses cancelled. */
export async function untilWorkerIsIdle(): Promise<void> {
  const count = async () => await (await fetch(`http://127.0.0.1:${WORKER_PORTS.web}/open`)).text();
  await until("the worker is idle", async () => await count().catch(String) === "0", 20);
}
