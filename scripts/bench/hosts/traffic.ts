/**
 * Clients on one host use a web server and PostgreSQL on another: through Muster, and through two
 * chained Caddys or HAProxys with TLS between them.
 *
 * @module
 */
import { assert } from "@std/assert";
import { typeOn } from "../../../tests/prove/support/host_nodes.ts";
import type { IsolatedHost } from "../../../tests/prove/support/isolated_host.ts";
import { inTurns } from "../peers.ts";

const CONNECTIONS = 64;
/** The ports that clients use, and the peers' port between the hosts. */
const HTTP = { muster: 7000, peer: 7001, hop: 7002 };
const TCP = { muster: 15432, peer: 15433, hop: 15434 };
const POSTGRES = `PATH="$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH"
initdb -A trust -U postgres -D pg && exec postgres -D pg -k '' -p "$PORT"`;

/** The rates of one load. */
export interface Comparison {
  readonly load: string;
  readonly muster: number;
  readonly peer: number;
}

/** `near` is logged in, and has the web server in `app`. The servers run on `far`. */
export async function measureTraffic(
  near: IsolatedHost,
  far: IsolatedHost,
  seconds: number,
  rounds: number,
): Promise<Comparison[]> {
  const on = { host: far.name };
  const http = { port: HTTP.muster, bind: "127.0.0.1", forward: true };
  const programs = {
    web: { command: "node web_server.mjs", http, on },
    postgres: { command: ["sh", "start"], tcp: { port: TCP.muster }, stopSignal: "SIGINT", on },
  };
  const file = JSON.stringify({ name: "traffic", programs });
  near.write("app", { "services.json": file, "start": POSTGRES });
  await typeOn(near, `muster deploy app; pgbench -i ${database(TCP.muster)}`);
  await using stack = new AsyncDisposableStack();
  await startPeers(stack, near, far);

  const compare = async (load: string, ports: typeof HTTP, command: (port: number) => string) => {
    const targets = [{ name: "muster" }, { name: "peer" }] as const;
    const { muster, peer } = await inTurns(targets, rounds, async ({ name }) => {
      const output = await typeOn(near, command(ports[name]));
      const rate = Number(/^(?:Requests\/sec:|tps =) +([\d.]+)/m.exec(output)?.[1]);
      assert(rate > 0 && !/Non-2xx|Socket errors/.test(output), output);
      return { rate };
    });
    return { load, muster: muster?.rate ?? NaN, peer: peer?.rate ?? NaN };
  };
  const wrk = (port: number) => `wrk -t1 -c${CONNECTIONS} -d${seconds}s http://127.0.0.1:${port}/`;
  near.write(".", { "post.lua": 'wrk.method = "POST"; wrk.body = string.rep("x", 100)' });
  const comparisons = [
    await compare("forwarded GETs; Caddy", HTTP, wrk),
    await compare("forwarded POSTs; Caddy", HTTP, (port) => `${wrk(port)} -s post.lua`),
  ];
  for (const clients of [1, 16]) {
    const pgbench = (port: number) => `pgbench -n -S -c ${clients} -T ${seconds} ${database(port)}`;
    comparisons.push(await compare(`pgbench -S -c ${clients}; HAProxy`, TCP, pgbench));
  }
  await typeOn(near, "muster undeploy traffic");
  return comparisons;
}

async function startPeers(
  stack: AsyncDisposableStack,
  near: IsolatedHost,
  far: IsolatedHost,
): Promise<void> {
  const portVia = (port: number) =>
    typeOn(near, `curl -fs --retry 20 --retry-all-errors --retry-delay 1 127.0.0.1:${port}/port`);
  const worker = await portVia(HTTP.muster);
  const postgres = await typeOn(near, `psql ${database(TCP.muster)} -Atc 'SHOW port'`);
  await typeOn(
    far,
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=far \
      -keyout far.pem.key -out far.pem`,
  );
  near.write(".", {
    "Caddyfile": caddy(`http://:${HTTP.peer}`, `https://${far.address}:${HTTP.hop}`),
    "haproxy.cfg": haproxy(`:${TCP.peer}`, `${far.address}:${TCP.hop} ssl verify none`),
  });
  far.write(".", {
    "Caddyfile": caddy(`https://:${HTTP.hop}`, `127.0.0.1:${worker}`),
    "haproxy.cfg": haproxy(`:${TCP.hop} ssl crt far.pem`, `127.0.0.1:${postgres}`),
  });
  for (const host of [far, near]) {
    stack.adopt(host.start("haproxy -D -f haproxy.cfg; caddy run"), (each) => each.kill());
  }
  await portVia(HTTP.peer);
}

function caddy(site: string, upstream: string): string {
  return `{
      admin off
      auto_https off
    }
    ${site} {
      ${site.startsWith("https") ? "tls far.pem far.pem.key" : ""}
      reverse_proxy ${upstream} {
        transport http {
          versions 1.1
          keepalive_idle_conns_per_host ${CONNECTIONS}
          ${upstream.startsWith("https") ? "tls_insecure_skip_verify" : ""}
        }
      }
    }`;
}

function haproxy(bind: string, server: string): string {
  return `global\nmaxconn 256\nlisten relay\nmode tcp\nbind ${bind}\nserver next ${server}\n`;
}

function database(port: number): string {
  return `-h 127.0.0.1 -p ${port} -U postgres postgres`;
}
