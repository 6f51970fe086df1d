import { assert, assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { eventually } from "../support/eventually.ts";
import { inFolder } from "../support/in_folder.ts";
import { head, startWorker, writeCertificate } from "./http_peers.ts";
import { connectTls, Http2Client } from "./http2_peers.ts";
import { Proxy, test } from "./local_proxy.ts";

/** How many descriptors of this process are for files in a directory. */
function openFiles(directory: string): number {
  return [...Deno.readDirSync("/proc/self/fd")].filter(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/self/fd/${name}`).startsWith(directory);
    } catch {
      return false;
    }
  }).length;
}

test("assets are served over HTTP/2, and a client that leaves keeps no file open", () =>
  inFolder(async (directory) => {
    const files = { "empty.js": "", "small.js": "small", "large.js": "x".repeat(20_000_000) };
    Deno.mkdirSync(`${directory}/objects`);
    for (const [name, text] of Object.entries(files)) {
      const hash = createHash("sha256").update(text).digest("hex");
      const entry = JSON.stringify([`out/${name}`, hash, text.length, [1]]);
      Deno.writeTextFileSync(`${directory}/objects/${hash}`, text);
      Deno.writeTextFileSync(`${directory}/assets`, `${entry}\n`, { append: true });
    }
    await writeCertificate(directory, "app", "app.test");
    const tls = { cert: `${directory}/app.crt`, key: `${directory}/app.key` };
    await using worker = await startWorker((_, response) => response.writeHead(404).end());
    await using proxy = new Proxy();
    const port = await proxy.open([worker.port], { tls, assets: { "/a/": "out" } }, "web", {
      certificate: { cert: Deno.readTextFileSync(tls.cert), key: Deno.readTextFileSync(tls.key) },
      store: { directory, release: 2 },
    });
    using client = new Http2Client(port);
    for (const [name, text] of Object.entries(files)) {
      assert(await client.send(`GET /a/${name}`).result() === `200 ${text}`.trim(), name);
      assertEquals(await client.send(`HEAD /a/${name}`).result(), "200");
    }
    for (const path of ["../app.key", "%2e%2e/assets", "/small.js", "small.js%00"]) {
      assertEquals(await client.send(`GET /a/${path}`).result(), "404", path);
    }

    if (Deno.build.os !== "linux") return;
    const stream = client.send("GET /a/large.js").stream.pause();
    const socket = connectTls(port, "http/1.1");
    await once(socket, "secureConnect");
    socket.pause().write(head("GET /a/large.js"));
    await eventually("both are being sent", () => openFiles(directory) === 2);
    stream.destroy();
    socket.destroy();
    await eventually("the files are closed", () => openFiles(directory) === 0);
    await proxy.inFlight(0);
  }));
