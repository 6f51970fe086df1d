import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import { examplesOf } from "../../../support/manual_examples.ts";
import { MEMBER_HOSTS } from "../network_lab.ts";
import type { Site } from "./sites.ts";

const PAGE = new URL("../../../../docs/reference/web.md", import.meta.url);
const START_MS = 60_000;

/** For each balancer: how its configuration in the manual begins, and its command. */
const KINDS = {
  haproxy: ["defaults", "haproxy", "-db", "-q", "-f"],
  caddy: ["shop.example.com", "caddy", "run", "--adapter", "caddyfile", "--config"],
  nginx: ["upstream", "nginx", "-e", "/dev/null", "-c"],
} as const;

/** What a balancer needs to know of a site. */
interface Balanced extends Pick<Site, "name" | "port"> {
  /** The arguments of HAProxy's `server` lines, in place of the lab's three members. */
  readonly haproxyServers?: readonly string[];
}

/** A load balancer in front of one site, with the configuration that the manual shows. */
export class Balancer<Backend extends Balanced = Site> implements AsyncDisposable {
  readonly name: string;
  readonly site: Backend;
  readonly address: { hostname: string; port: number };
  readonly #child: Deno.ChildProcess;

  /** @param checkMs replaces the interval of HAProxy's and Caddy's health checks. */
  constructor(kind: keyof typeof KINDS, site: Backend, directory: string, checkMs?: number) {
    const port = site.port + 1_000 * (1 + Object.keys(KINDS).indexOf(kind));
    this.name = `${site.name} behind ${kind}`;
    this.site = site;
    this.address = { hostname: "127.0.0.1", port };
    const [start, program, ...args] = KINDS[kind];
    const shown = examplesOf(Deno.readTextFileSync(PAGE)).find(({ text }) =>
      text.startsWith(start)
    );
    assert(shown !== undefined, `The manual has no configuration for ${kind}`);
    let text = shown.text
      .replace(/10\.7\.0\.(\d):3000/g, (_, host) => `${MEMBER_HOSTS[host - 1]}:${site.port}`)
      .replace(/(?<=bind :|listen )80/, String(port));
    if (site.haproxyServers !== undefined) {
      const lines = site.haproxyServers.map((server) => `  server ${server}\n`);
      text = text.replace(/^ +server .*/ms, lines.join(""));
    }
    if (checkMs !== undefined) {
      text = text.replace("default-server check", `$& inter ${checkMs}ms\n  timeout check 5s`)
        .replace(/(?<=health_interval ).*/, `${checkMs}ms`);
    }
    // Without `http://`, Caddy would order a certificate.
    if (kind === "caddy") text = `{\nadmin off\n}\n${text.replace(start, `http://$&:${port}`)}`;
    if (kind === "nginx") {
      const main = `daemon off; pid ${directory}/nginx.pid; events {}`;
      text = `${main}\nhttp {\naccess_log off;\n${text}}`;
    }
    const file = `${directory}/${kind}-${site.name}.conf`;
    Deno.writeTextFileSync(file, text);
    const env = { XDG_CONFIG_HOME: directory, XDG_DATA_HOME: directory };
    const stderr = kind === "caddy" ? "null" : "inherit";
    this.#child = new Deno.Command(program, { args: [...args, file], env, stderr }).spawn();
  }

  /** Waits until it accepts connections. */
  async listening(): Promise<void> {
    for (const end = performance.now() + START_MS; performance.now() < end; await delay(100)) {
      const connection = await Deno.connect(this.address).catch(() => undefined);
      if (connection !== undefined) return connection.close();
    }
    throw new Error(`Not listening: ${this.name}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGTERM");
    await this.#child.status;
  }
}
