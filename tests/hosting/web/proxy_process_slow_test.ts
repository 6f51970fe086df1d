import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import * as http from "node:http";
import * as net from "node:net";
import type { Readable, Writable } from "node:stream";
import * as tls from "node:tls";
import { setTimeout as delay } from "node:timers/promises";
import { ClusterError, type RunningProcess } from "../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import {
  type CertifiedRoute,
  createProxy,
  type WebProxy,
  type WebRole,
} from "../../../lib/hosting/web/mod.ts";
import { Process } from "../../support/line_process.ts";
import { outputOf } from "../../support/output_of.ts";
import { useOf } from "../../support/process_use.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { inFolder } from "../../support/in_folder.ts";
import { isAlive } from "../../support/is_alive.ts";
import { played } from "../../support/played_runtime.ts";
import {
  ask,
  head,
  RawClient,
  startWorker,
  upload,
  writeCertificate,
} from "../../support/web/http_peers.ts";

/** Gives the proxy port 0 in place of the machine's port 80, which `"auto"` would bind. */
class ProcessesWithoutPort80 extends SystemProcesses {
  override spawn(...args: Parameters<SystemProcesses["spawn"]>): RunningProcess {
    const process = super.spawn(...args);
    const write = process.write.bind(process);
    process.write = (line) => write(line.replaceAll(/"port":80\b/g, '"port":0'));
    return process;
  }
}

/** Declares a test with a real proxy process and a temporary directory. */
function test(
  name: string,
  check: (proxy: WebProxy, cwd: string, warnings: string[]) => Promise<void>,
): void {
  const fn = async () => {
    const warnings: string[] = [];
    const proxy = createProxy({
      clock: new SystemClock(),
      processes: new ProcessesWithoutPort80(),
      host: "127.0.0.1",
      warn: (message, code) => warnings.push(code ? `${code}: ${message}` : message),
    });
    await inFolder((cwd) => check(proxy, cwd, warnings)).finally(() => proxy.stop());
  };
  Deno.test({ name, fn, sanitizeOps: false, sanitizeResources: false });
}

async function untilServed(port: number): Promise<void> {
  const deadline = performance.now() + 30_000;
  while (await ask(port) !== "200 ok") {
    assert(performance.now() < deadline, "it is not served");
    await delay(10);
  }
}

async function certificateAt(port: number, servername: string): Promise<unknown> {
  const socket = tls.connect({ host: "127.0.0.1", port, servername, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const { subject } = socket.getPeerCertificate();
  socket.destroy();
  return subject.CN;
}

test("a killed or hung proxy is replaced, with its routes and totals", async (proxy, _, warned) => {
  await using worker = await startWorker("ok");
  const lines: string[] = [];
  const options = { port: freePort(), accessLog: true };
  const route = await proxy.open("web", options, { log: (line) => lines.push(line) });
  await route.setUpstreams([worker.port]);
  const first = proxy.pid as number;
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) Deno.kill(first, signal);
  assertEquals(await ask(route.port), "200 ok");
  for (const [index, signal] of (["SIGKILL", "SIGSTOP"] as const).entries()) {
    await eventually("it is counted", () => route.statistics().requests === index + 1);
    const { pid } = proxy;
    if (index === 0) assertEquals(pid, first);
    Deno.kill(pid as number, signal);
    await eventually("it is replaced", () => proxy.pid !== pid && proxy.pid !== undefined);
    await untilServed(route.port);
  }
  const last = proxy.pid as number;
  await route.close(60_000);
  const { statuses, inFlight, latency } = route.statistics();
  assertEquals([statuses["2xx"], inFlight, latency.upTo(Infinity), lines.length], [3, 0, 3, 3]);
  assertEquals([proxy.pid, isAlive(last)], [undefined, false]);
  assertEquals(warned, [
    "The HTTP proxy was killed by SIGKILL; restarting it",
    "The HTTP proxy did not respond for 5 s; restarting it",
  ]);
});

test("responses wait for the node's word on a standby, also after a crash", async (proxy) => {
  await using worker = await startWorker("ok");
  const waits: PromiseWithResolvers<void>[] = [];
  const confirm = () => {
    waits.push(Promise.withResolvers());
    return waits.at(-1)!.promise;
  };
  await proxy.describe({ awaitedStandbys: [{ app: "shop", confirm }] });
  const route = await proxy.open("shop/web", { port: freePort() }, { owner: "shop" });
  await route.setUpstreams([worker.port]);
  const post = async (decide: (wait: PromiseWithResolvers<void>) => unknown) => {
    const answer = ask(route.port, "POST /");
    await eventually("the node is asked", () => waits.length > 0);
    await decide(waits.pop()!);
    return await answer;
  };
  const crash = async (wait: PromiseWithResolvers<void>) => {
    Deno.kill(proxy.pid as number, "SIGKILL");
    await eventually("it is replaced", () => proxy.restarts === 1);
    await untilServed(route.port);
    wait.resolve();
  };
  assertEquals(await post(crash), "");
  assertMatch(await post(({ reject }) => reject(new Error("no lease"))), /^503 /);
  assertEquals(await post(({ resolve }) => resolve()), "200 ok");
});

test("a hold outlasts a crash of the proxy, and passes the probe", async (proxy) => {
  await using worker = await startWorker("ok");
  const route = await proxy.open("web", { port: freePort() });
  await route.setUpstreams([worker.port]);
  await route.setUpstreams([], [], { role: "standby", holdMs: 60_000 });
  Deno.kill(proxy.pid as number, "SIGKILL");
  await eventually("it is replaced", () => proxy.restarts === 1 && route.isServed);
  const answer = ask(route.port);
  assertEquals(await ask(route.port, "GET /.muster/up"), "200 The program is being replaced");
  await route.setUpstreams([worker.port], [], { role: "active" });
  assertEquals(await answer, "200 ok");
});

test("a crash of the proxy does not make a held program pass that was down", async (proxy) => {
  const route = await proxy.open("web", { port: freePort() });
  await route.setUpstreams([], [], { role: "standby", holdMs: 60_000 });
  Deno.kill(proxy.pid as number, "SIGKILL");
  await eventually("it is replaced", () => proxy.restarts === 1 && route.isServed);
  assertEquals(await ask(route.port, "GET /.muster/up"), "503 No worker is ready");
});

if (Deno.build.os === "linux") {
  test("the proxy process holds a port's reuse lock until it closes the port", async (proxy) => {
    await proxy.open("other", { port: 0 });
    const route = await proxy.open("web", { port: freePort() });
    const lock = () => Deno.listen({ transport: "unix", path: `\0muster-http-${route.port}` });
    assertThrows(lock, Deno.errors.AddrInUse);
    await route.close(60_000);
    lock().close();
  });
}

test("the program's secrets are masked in its access log", async (proxy) => {
  await using worker = await startWorker("ok");
  const lines: string[] = [];
  const secrets = { KEY: "s3cret/key" };
  const context = { log: (line: string) => lines.push(line), secrets: () => secrets };
  const route = await proxy.open("web", { port: 0, accessLog: true }, context);
  await route.setUpstreams([worker.port]);
  await ask(route.port, "GET /hook?key=s3cret%2fkey");
  await ask(route.port, "GET /reset?user=ada&token=visitor");
  await route.close(60_000);
  assertMatch(lines.join("\n"), / path=\/reset\?user=ada&token=\*\*\* status=200 /);
  assertMatch(lines.join("\n"), / path=\/hook\?key=\*\*\* status=200 /);
});

test("the proxy process knows the machine's name", async (proxy) => {
  const { port } = await proxy.open("web", { port: 0, hosts: ["shop.test"] });
  const host = `Host: ${Deno.hostname()}.internal.test`;
  assertEquals(await ask(port, "GET /.muster/up", host), "503 No worker is ready");
});

test("the proxy exits when its node is killed", async (_, cwd) => {
  const from = (path: string) => JSON.stringify(import.meta.resolve(`../../../lib/${path}/mod.ts`));
  await Deno.writeTextFile(
    `${cwd}/node.js`,
    `import { SystemClock } from ${from("base/io")};
    import { SystemProcesses } from ${from("base/io/processes")};
    import { createProxy } from ${from("hosting/web")};
    const [clock, processes] = [new SystemClock(), new SystemProcesses()];
    const proxy = createProxy({ clock, processes, host: "localhost", warn: console.error });
    await proxy.open("web", { port: 0 });
    console.log(proxy.pid);`,
  );
  const node = new Process([`--allow-run=${Deno.execPath()}`, `${cwd}/node.js`]);
  const pid = Number(await node.lineLike(/^\d+$/).finally(() => node[Symbol.asyncDispose]()));
  await eventually("the proxy exits", () => !isAlive(pid));
});

test("a port in use is named, and is taken once it is free again", async (proxy, _, warned) => {
  await using worker = await startWorker("ok");
  await assertRejects(
    () => proxy.open("shop", { port: worker.port }),
    ClusterError,
    `Cannot listen on 127.0.0.1:${worker.port} for shop: the port is in use`,
  );
  assertEquals(proxy.pid, undefined);

  const route = await proxy.open("shop", { port: freePort() });
  await route.setUpstreams([worker.port]);
  await proxy.drain(60_000);
  const other = Deno.listen({ hostname: "127.0.0.1", port: route.port });
  proxy.resume();
  await eventually(
    "it warns",
    () => warned.some((line) => line.match(`^ADDRESS_TAKEN: .*${route.port} for shop`)),
  );
  await eventually("it is reported", () => route.isServed === false);
  other.close();
  await untilServed(route.port);
  await eventually("that is reported too", () => route.isServed);
});

if (Deno.build.os === "linux") {
  test("the port keeps accepting when file descriptors run out", async (proxy, cwd, warned) => {
    await using worker = await startWorker("ok");
    const route = await proxy.open("web", { port: 0 });
    await route.setUpstreams([worker.port]);
    await untilServed(route.port);
    const { pid } = proxy;
    await outputOf(["prlimit", `--pid=${pid}`, "--nofile=256:256"], cwd);
    const idle = Array.from({ length: 300 }, () => new RawClient(route.port));
    await eventually("it warns", () => warned.length > 0);
    assertMatch(warned[0] as string, /out of file descriptors.*ulimit -n/);
    assertEquals(await ask(route.port, "POST /"), "200 ok");
    for (const client of idle) client.socket.destroy();
    assertEquals([await ask(route.port), proxy.pid, warned.length], ["200 ok", pid, 1]);
  });

  test("a first route with compress opens without a free descriptor", async (proxy, cwd) => {
    await using worker = await startWorker("ok");
    const route = await proxy.open("web", { port: 0, hosts: ["a.test"] });
    await route.setUpstreams([worker.port]);
    const { pid } = proxy;
    await outputOf(["prlimit", `--pid=${pid}`, "--nofile=3:256"], cwd);
    const options = { port: route.port, compress: true };
    await (await proxy.open("site", options)).setUpstreams([worker.port]);
    await outputOf(["prlimit", `--pid=${pid}`, "--nofile=256:256"], cwd);
    assertEquals([await ask(route.port), proxy.pid], ["200 ok", pid]);
  });
}

test("a leave can be cancelled while the ports still serve", async (proxy) => {
  await using worker = await startWorker("ok");
  const route = await proxy.open("web", { port: 0, shutdownDelayMs: 600_000 });
  await route.setUpstreams([worker.port]);
  const drained = proxy.drain(0);
  await route.setUpstreams([worker.port]);
  assertEquals(await ask(route.port, "GET /.muster/up"), "503 The node is stopping");
  assertEquals(await ask(route.port), "200 ok");
  proxy.resume();
  await Promise.all([drained, route.setUpstreams([worker.port])]);
  assertEquals(await ask(route.port, "GET /.muster/up"), "200 Ready");
});

test("certificates are chosen by name, and reread; a bad one is refused", async (proxy, cwd) => {
  await Promise.all(["a", "b"].map((name) => writeCertificate(cwd, name, name)));
  const open = (name: string, port: number, cert = `${name}.crt`, key = `${name}.key`) =>
    proxy.open(name, { port, hosts: [`${name}.test`], tls: { cert, key } }, { cwd });
  const a = await open("a", 0);
  await open("b", a.port);
  assertEquals(await certificateAt(a.port, "a.test"), "a");
  assertEquals(await certificateAt(a.port, "b.test"), "b");
  assertEquals(await ask(a.port, "GET /", "Host: a.test"), "400 Use HTTPS");
  await assertRejects(() => open("c", 0), ClusterError, "Cannot read http.tls.cert of c");
  await assertRejects(() => open("c", 0, "a.key", "a.key"), ClusterError, "not a PEM certificate");
  await writeCertificate(cwd, "a", "renewed");
  await a.reloadTls();
  await Deno.copyFile(`${cwd}/b.key`, `${cwd}/a.key`);
  await assertRejects(() => a.reloadTls(), ClusterError, "does not belong to the certificate");
  assertEquals(await certificateAt(a.port, "a.test"), "renewed");
});

test("a site that is stopped or has no certificate never gets another's", async (proxy, cwd) => {
  const open = async (name: string, port: number, subject = name) => {
    await writeCertificate(cwd, name, subject);
    const tls = { cert: `${name}.crt`, key: `${name}.key` };
    return await proxy.open(name, { port, hosts: [name], tls }, { cwd });
  };
  const { port } = await open("a.shared.test", 0, "*.shared.test");
  await open("newest.test", port);
  await (await open("stopped.test", port)).close(0);
  await proxy.open("ordered", { port, hosts: ["ordered.test", "wiki"], tls: "auto" });
  const elsewhere = { port: port + 1, hosts: ["origin.alias.test"] };
  proxy.describe({
    secureSites: [{ port, hosts: ["Stopped.test", "*.b.shared.test"] }, elsewhere],
  });
  await writeCertificate(cwd, "any", "any.test");
  const anyHost = { port, tls: { cert: "any.crt", key: "any.key" } };
  await (await proxy.open("any", anyHost, { cwd })).close(0);
  for (const name of ["stopped.test", "ordered.test", "wiki", "a.b.shared.test", "any.test"]) {
    await assertRejects(() => certificateAt(port, name), Error, "UnrecognisedName");
  }
  assertEquals(await certificateAt(port, "b.shared.test"), "*.shared.test");
  for (const probe of ["", "backend", "origin.alias.test", `${Deno.hostname()}.internal`]) {
    assertEquals(await certificateAt(port, probe), "newest.test");
  }
  await open("stopped.test", port);
  assertEquals(await certificateAt(port, "stopped.test"), "stopped.test");
  const tls = { cert: "newest.test.crt", key: "newest.test.key" };
  const balanced = { port, hosts: ["balanced.test"], tls, trustedProxies: ["127.0.0.1"] };
  await proxy.open("balanced", balanced, { cwd });
  assertEquals(await certificateAt(port, "ordered.test"), "newest.test");
});

test("only the current version's certificate is served during a switch", async (proxy, cwd) => {
  await Promise.all(["old", "next"].map((name) => writeCertificate(cwd, name, name)));
  const open = (name: string, port: number, role: WebRole) => {
    const tls = { cert: `${name}.crt`, key: `${name}.key` };
    return proxy.open("web", { port, hosts: ["a.test"], tls }, { cwd, role });
  };
  const old = await open("old", 0, "active");
  const next = await open("next", old.port, "unused");
  const servedAs = async (oldRole: WebRole, nextRole: WebRole) => {
    await old.setUpstreams([], [], { role: oldRole, holdMs: 60_000 });
    await next.setUpstreams([], [], { role: nextRole });
    return [await certificateAt(old.port, "a.test"), await certificateAt(old.port, "")];
  };
  assertEquals(await servedAs("active", "unused"), ["old", "old"]);
  assertEquals(await servedAs("standby", "active"), ["next", "next"]);
  assertEquals(await servedAs("active", "standby"), ["old", "old"]);
});

test(
  'a certificate serves on after a change to "auto", until one is issued',
  async (proxy, cwd) => {
    await Promise.all(["own", "issued"].map((name) => writeCertificate(cwd, name, name)));
    const [port, hosts] = [freePort(), ["a.test", "B.test"]];
    const served = () => Promise.all(hosts.map((host) => certificateAt(port, host)));
    const routes: CertifiedRoute[] = [];
    const certify = (route: CertifiedRoute) => (routes.push(route), Promise.resolve(() => {}));
    const tls = { cert: "own.crt", key: "own.key" };
    let route = await proxy.open("web", { port, hosts: ["*.test"], tls }, { cwd });
    for (const program of ["renamed", "web"]) {
      await route.setUpstreams([], [], { role: "standby" });
      const next = await proxy.open(program, { port, hosts, tls: "auto" }, { certify });
      await route.close(0);
      route = next;
      assertEquals(await served(), ["own", "own"]);
    }
    const read = (type: string) => Deno.readTextFileSync(`${cwd}/issued.${type}`);
    await routes.at(-1)?.install("a.test", { cert: read("crt"), key: read("key") });
    assertEquals(await served(), ["issued", "own"]);
    Deno.kill(proxy.pid as number, "SIGKILL");
    await eventually("it is replaced", () => proxy.restarts === 1 && route.isServed);
    assertEquals(await served(), ["issued", "own"]);
  },
);

test(
  "a name is served until its own certificate covers the redirect's target",
  async (proxy, cwd) => {
    await using worker = await startWorker("ok");
    const site = { port: freePort(), hosts: ["new.test"], redirectFrom: ["old.test"] };
    const cases = [
      { certified: "old.test", status: 200 },
      // Under the new name, another program has this path, and may ask for a password.
      { certified: "old.test", path: "/admin", status: 308 },
      { certified: "old.test", path: "//admin", status: 308 },
      { certified: "*.test", status: 308 },
      // A certificate for neither name suggests a CDN, which shows visitors its own certificate.
      { certified: "origin", status: 308 },
    ];
    for (const { certified, path = "/", status } of cases) {
      await writeCertificate(cwd, "own", certified);
      const options = { ...site, tls: { cert: "own.crt", key: "own.key" } };
      const prefixed = { ...options, redirectFrom: [], path: "/admin" };
      const admin = await proxy.open("admin", prefixed, { cwd });
      const route = await proxy.open("web", options, { cwd });
      await route.setUpstreams([worker.port], []);
      const socket = tls.connect({
        host: "127.0.0.1",
        port: site.port,
        servername: "old.test",
        rejectUnauthorized: false,
      });
      socket.write(`GET ${path} HTTP/1.1\r\nHost: old.test\r\n\r\n`);
      const [response] = await once(socket, "data");
      socket.destroy();
      assertEquals(Number(String(response).split(" ")[1]), status, certified + path);
      await admin.close(0);
      await route.close(0);
    }
  },
);

test(
  "a handshake waits for its site and its certificate, and no other does",
  async (proxy, cwd) => {
    const port = freePort();
    const open = async (name: string) => {
      const { promise, resolve } = Promise.withResolvers<CertifiedRoute>();
      const certify = (route: CertifiedRoute) => {
        resolve(route);
        return Promise.resolve(() => {});
      };
      await proxy.open(name, { port, hosts: [name], tls: "auto" }, { certify });
      return await promise;
    };
    const issue = async (route: CertifiedRoute, name: string) => {
      await writeCertificate(cwd, name, name);
      const read = (type: string) => Deno.readTextFileSync(`${cwd}/${name}.${type}`);
      await route.install(name, { cert: read("crt"), key: read("key") });
    };
    const startingSites = ["late.test", "never.test"].map((name) => (
      { program: name, port, bind: undefined, hosts: [name], prefix: "", isSecure: true }
    ));
    await proxy.describe({ startingSites });
    const route = await open("first.test");
    const [first, late, never] = ["first.test", "late.test", "never.test"]
      .map((name) => certificateAt(port, name).catch(String));
    await issue(route, "first.test");
    assertEquals(await first, "first.test");
    await (await open("never.test")).fetched();
    assertMatch(String(await never), /UnrecognisedName/);
    await issue(await open("late.test"), "late.test");
    assertEquals(await late, "late.test");

    Deno.kill(proxy.pid as number, "SIGKILL");
    await eventually("it is replaced", () => proxy.restarts === 1);
    let served: unknown;
    do {
      served = await certificateAt(port, "late.test").catch((error) => error.code);
    } while (served === "ECONNREFUSED");
    assertEquals(served, "late.test");
  },
);

test("over TLS, nothing that follows a refused request is executed", async (proxy, cwd) => {
  await using worker = await startWorker("ok");
  await writeCertificate(cwd, "a", "a");
  const route = await proxy.open("a", { port: 0, tls: { cert: "a.crt", key: "a.key" } }, { cwd });
  await route.setUpstreams([worker.port]);
  const socket = tls.connect({ host: "127.0.0.1", port: route.port, rejectUnauthorized: false });
  socket.write(head("GET /") + head("GET /", "Host: a", "Host: b") + head("POST /"));
  assertMatch((await socket.toArray()).join(""), /okHTTP\/1.1 400 /);
  await route.close(60_000);
  assertEquals([route.statistics().requests, worker.seen.length], [1, 1]);
});

test("over TLS, an early response is not lost to a reset", async (proxy, cwd) => {
  await using worker = await startWorker((_, response) => response.writeHead(413).end());
  const files = ["-keyout", "a.key", "-out", "a.crt", "-subj", "/CN=a"];
  await outputOf([
    ...["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", ...files],
    ...["-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1"],
  ], cwd);
  const route = await proxy.open("a", { port: 0, tls: { cert: "a.crt", key: "a.key" } }, { cwd });
  await route.setUpstreams([worker.port]);
  const caCerts = [await Deno.readTextFile(`${cwd}/a.crt`)];
  for (const [status, header] of [[413, "Connection: close"], [400, "X : a"]] as const) {
    using connection = await Deno.connectTls({ hostname: "127.0.0.1", port: route.port, caCerts });
    assertEquals(await upload(connection, header), status);
  }
});

const MIB = 2 ** 20;
/** Set `MUSTER_TEST_TRANSFER_MIB=1024` for a longer run. */
const TRANSFER_MIB = Number(Deno.env.get("MUSTER_TEST_TRANSFER_MIB") ?? 256);

/** Writes as fast as the stream accepts. Calls `stalled` when it stops accepting, or at the end. */
async function flood(stream: Writable, stalled: () => void): Promise<void> {
  const chunk = Buffer.alloc(MIB);
  for (let sent = 0; sent < TRANSFER_MIB; sent++) {
    if (stream.write(chunk)) continue;
    const timer = setTimeout(stalled, 500);
    await once(stream, "drain");
    clearTimeout(timer);
  }
  stalled();
}

for (const isSecure of [false, true]) {
  for (const kind of ["upload", "download", "tunnel"]) {
    const name = `a large ${kind} to a stalled peer takes bounded memory${
      isSecure ? " (TLS)" : ""
    }`;
    test(name, async (proxy, cwd, warned) => {
      const stall = Promise.withResolvers<void>();
      const receiver = Promise.withResolvers<Readable>();
      await using worker = await startWorker((request, response) => {
        if (kind === "upload") receiver.resolve(request);
        else void flood(response, stall.resolve);
      });
      worker.server.on("upgrade", (_, socket) => {
        socket.write("HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
        receiver.resolve(socket.on("error", () => {}));
      });
      await writeCertificate(cwd, "a", "a");
      const secured = isSecure ? { tls: { cert: "a.crt", key: "a.key" } } : {};
      const route = await proxy.open("web", { port: 0, ...secured }, { cwd });
      await route.setUpstreams([worker.port]);
      // A client on `node:tls` cannot stall, so a relay in front of it does.
      const relay = net.createServer((near) => {
        const far = net.connect(route.port, "127.0.0.1").on("error", () => {});
        near.on("error", () => {}).pipe(far).pipe(near);
        if (kind !== "download") return;
        worker.server.once("request", () => far.unpipe(near));
        void stall.promise.then(() => setTimeout(() => far.pipe(near)));
      });
      await once(relay.listen(0, "127.0.0.1"), "listening");
      const place = { host: "127.0.0.1", port: (relay.address() as net.AddressInfo).port };
      const socket = isSecure
        ? tls.connect({ ...place, rejectUnauthorized: false })
        : net.connect(place);
      const request = http.request({
        createConnection: () => socket,
        method: kind === "upload" ? "PUT" : "GET",
        headers: kind === "tunnel" ? { Connection: "Upgrade", Upgrade: "websocket" } : {},
      }).on("error", () => {});
      request.on("response", (response) => receiver.resolve(response.on("error", () => {})));
      request.on("upgrade", () => void flood(socket, stall.resolve));
      if (kind === "upload") void flood(request, stall.resolve);
      else request.end();

      await stall.promise;
      const { memory } = useOf(proxy.pid as number);
      assert(memory < 200 * MIB, `the proxy holds ${memory} bytes`);
      let bytes = 0;
      (await receiver.promise).on("data", (chunk) => bytes += chunk.length);
      await eventually("all arrives", () => bytes === TRANSFER_MIB * MIB, [], 120_000);
      socket.destroy();
      relay.close();
      assertEquals(warned, []);
    });
  }
}

test("a response arrives even if the worker closes without reading the body", async (proxy) => {
  await using worker = await startWorker(({ socket }) =>
    socket.write("HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\n\r\nno", () => socket.destroy())
  );
  const route = await proxy.open("web", { port: 0 });
  await route.setUpstreams([worker.port]);
  const upload = head("POST /", `Content-Length: ${4 << 20}`) + "x".repeat(4 << 20);
  for (let count = 0; count < 10; count++) {
    using client = new RawClient(route.port, upload);
    assertMatch(await client.until("\r\n\r\n"), /^HTTP\/1.1 413/);
  }
});

test("the proxy starts after an upgrade has replaced the node's executable", async (proxy) => {
  const { execPath } = Deno;
  Deno.execPath = () => `${execPath()} (deleted)`;
  const route = await proxy.open("web", { port: 0 }).finally(() => Deno.execPath = execPath);
  assertEquals(await ask(route.port, "GET /.muster/up"), "503 No worker is ready");
});

test("a Deno with known faults in TLS is named once", async (proxy, _cwd, warnings) => {
  using _runtime = played(Deno, { version: { ...Deno.version, deno: "2.9.4" } });
  await (await proxy.open("web", { port: 0 })).close(0);
  await proxy.open("web", { port: 0 });
  assertEquals([proxy.outdatedRuntime, warnings.length], ["2.9.4", 1]);
  assertMatch(warnings.join(), /On Deno 2\.9\.4, .* 2\.9\.5 or later/);
});
