/**
 * Pebble and its DNS server, behind a front that injects faults. Only for use in a `NetworkLab`.
 *
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, request } from "node:https";
import { CLIENT_HOST } from "./network_lab.ts";

export class TestCa {
  readonly directory = `https://${CLIENT_HOST}:14001/dir`;
  /** The file with the root of its own HTTPS. */
  readonly rootFile: string;
  fault: "down" | "slow" | "limiting" | undefined;
  /** Whether downloads get 404, as from a replica that lacks the certificate. */
  isLagging = false;
  /** Attempts: requests for the account, or any request during a fault. */
  attempts = 0;
  /** Requests for a new order. */
  orders = 0;
  /** Requests to issue a certificate. */
  issued = 0;
  /** Called once, when a challenge is about to be validated. */
  midOrder: (() => void) | undefined;
  readonly #folder: string;
  #pebble: ChildProcess | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.rootFile = `${folder}/root.pem`;
    const create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    const script = `${create} -subj /CN=root -keyout root.key -out root.pem
      ${create} -subj /CN=ca -keyout ca.key -out ca.pem -CA root.pem -CAkey root.key \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${CLIENT_HOST}`;
    execFileSync("sh", ["-ec", script], { cwd: folder, stdio: "pipe" });
    const unused = ["http01", "https01", "tlsalpn01", "defaultIPv6"].map((flag) => `-${flag}=`);
    spawn("pebble-challtestsrv", unused, { stdio: "ignore" }).unref();
    const [cert, key, ca] = ["ca.pem", "ca.key", "root.pem"].map((name) =>
      Deno.readTextFileSync(`${folder}/${name}`)
    );
    createServer({ cert, key }, (incoming, response) => {
      const { url: path = "", method, headers } = incoming;
      if (this.fault || path === "/sign-me-up") this.attempts++;
      if (this.fault === "down") return void response.destroy();
      if (this.fault === "slow") return;
      if (this.fault === "limiting") {
        return void response.writeHead(429, { "retry-after": "3600" }).end('{"detail":"too many"}');
      }
      if (this.isLagging && path.startsWith("/cert")) return void response.writeHead(404).end();
      if (path.startsWith("/order")) this.orders++;
      if (path.startsWith("/finalize")) this.issued++;
      if (path.startsWith("/chal")) {
        this.midOrder?.();
        this.midOrder = undefined;
      }
      const target = { host: CLIENT_HOST, port: 14000, path, method, headers, ca, agent: false };
      incoming.pipe(
        request(
          target,
          (reply) => reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
        )
          .on("error", () => response.destroy()),
      );
    }).listen(14001, CLIENT_HOST).unref();
  }

  /** Starts Pebble, or replaces it by one with a new root. */
  async start(lifetimeSeconds: number): Promise<void> {
    this.#pebble?.ref();
    if (this.#pebble?.kill()) await once(this.#pebble, "exit");
    const pebble = {
      listenAddress: `${CLIENT_HOST}:14000`,
      managementListenAddress: `${CLIENT_HOST}:15000`,
      certificate: "ca.pem",
      privateKey: "ca.key",
      httpPort: 80,
      certificateValidityPeriod: lifetimeSeconds,
      // Newer versions read this instead.
      profiles: { default: { description: "", validityPeriod: lifetimeSeconds } },
    };
    await Deno.writeTextFile(`${this.#folder}/pebble.json`, JSON.stringify({ pebble }));
    const settings = ["PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=0"];
    const command = ["pebble", "-config", "pebble.json", "-dnsserver", "127.0.0.1:8053"];
    this.#pebble = spawn("env", [...settings, ...command], { cwd: this.#folder, stdio: "ignore" });
    this.#pebble.unref();
    const root = await this.#ask(`https://${CLIENT_HOST}:15000/roots/0`);
    await Deno.writeTextFile(`${this.#folder}/trusted.pem`, root, { append: true });
  }

  /** Makes every name resolve to an address. */
  async point(ip: string): Promise<void> {
    await this.#ask("-d", JSON.stringify({ ip }), "http://127.0.0.1:8055/set-default-ipv4");
  }

  /** Makes one name resolve to an address. */
  async pointName(host: string, ip: string): Promise<void> {
    await this.#ask("-d", JSON.stringify({ host, addresses: [ip] }), "http://127.0.0.1:8055/add-a");
  }

  /** Suggests renewing a certificate at once. It needs a Pebble that has this route. */
  async recall(pem: string): Promise<void> {
    const suggestedWindow = { start: new Date(0), end: new Date() };
    const body = { Certificate: pem, ARIResponse: JSON.stringify({ suggestedWindow }) };
    await this.#ask("-d", JSON.stringify(body), `https://${CLIENT_HOST}:15000/set-renewal-info/`);
  }

  async #ask(...words: string[]): Promise<string> {
    const args = [
      "-sf",
      "--retry",
      "60",
      "--retry-delay",
      "1",
      "--retry-connrefused",
      "--cacert",
      this.rootFile,
      ...words,
    ];
    const { success, stdout } = await new Deno.Command("curl", { args }).output();
    if (!success) throw new Error(`No answer from ${words.at(-1)}`);
    return new TextDecoder().decode(stdout);
  }
}
