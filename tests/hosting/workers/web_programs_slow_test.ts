import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { ProgramOptions, ServedProgram } from "../../../lib/mod.ts";
import { runProcess } from "../../support/child.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

const ignore = Deno.build.os === "windows";
const SERVER = new URL("web_server.ts", import.meta.url).pathname;
const COMMAND = [Deno.execPath(), "run", "-A", "--quiet", "--no-config", "--no-check", SERVER];

function urlOf(program: ServedProgram): string {
  return `http://127.0.0.1:${program.status().http?.port}`;
}

function pidsOf(program: ServedProgram): unknown[] {
  return program.status().workers.map(({ pid }) => pid);
}

/** Runs `work` under keep-alive load. Returns the distinct answers and errors. */
async function underLoad(
  url: string,
  method: "GET" | "POST",
  work: () => Promise<unknown>,
): Promise<string[]> {
  const seen = new Set<string>();
  const ask = () =>
    fetch(url, { method, body: method === "POST" ? "order" : null })
      .then(async (response) => `${response.status} ${await response.text()}`, (error) =>
        String(error.cause))
      .then((answer) =>
        seen.add(answer)
      );
  let isOver = false;
  await ask();
  const clients = Array.from({ length: 8 }, async () => {
    while (!isOver) await ask();
  });
  try {
    await work();
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
  return [...seen].toSorted();
}

Deno.test("web programs", { ignore }, (t) =>
  inFolder(async (cwd) => {
    await using cluster = new LocalCluster();
    const told: string[] = [];
    const a = await cluster.found({
      name: "a",
      onEvent: (event) => void (event.event === "program" && told.push(event.message)),
    });
    const release = (version: string) => Deno.writeTextFileSync(`${cwd}/version`, version);
    release("one");
    const http = { port: 0, health: "/up", shutdownDelayMs: 500 };
    const options: ProgramOptions = { command: COMMAND, cwd, http, workers: 2, minHealthyMs: 300 };
    const web = await a.serve("web", options);

    await t.step("no POST fails during a reload, scaling or a restart", async () => {
      const seen = await underLoad(urlOf(web), "POST", async () => {
        web.scale(3);
        release("two");
        await web.reload();
        assertEquals(pidsOf(web).length, 3);
        web.scale(1);
        await eventually("two workers have ended", () => pidsOf(web).length === 1);
        release("three");
        await web.restart();
      });
      assertEquals(seen, ["200 one", "200 three", "200 two"]);
    });

    await t.step("a port in use is named, with the program that wants it", async () => {
      using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
      const other = await a.serve("other", { ...options, http: { port: taken.addr.port } });
      await other.stop();
      const reason = told.find((line) => line.includes(String(taken.addr.port)));
      assertStringIncludes(reason ?? told.join("\n"), "other");
    });

    await t.step("a bad version touches one member, and fails no GET", async () => {
      const b = await cluster.join(a, { name: "b" });
      const command = [...COMMAND, "$PORT"];
      const slow = { ...options, command, http: { port: 0 }, minHealthyMs: 60_000 };
      const [first, second] = [await a.serve("site", slow), await b.serve("site", slow)];
      await cluster.settled();
      const pids = [pidsOf(first), pidsOf(second)];
      for (const [version, output] of [["broken", "express"], ["dies", "out of luck"]] as const) {
        release(version);
        const seen = await underLoad(urlOf(first), "GET", async () => {
          const { code, out } = await runProcess("reload", "site", "--clusterip", a.address);
          assertEquals(code, 1, out);
          for (const part of ["a: site is not reloaded", output, "Not touched: b"]) {
            assertStringIncludes(out, part);
          }
        });
        assertEquals(seen, version === "dies" ? ["200 dies", "200 three"] : ["200 three"]);
        assertEquals([pidsOf(first), pidsOf(second)], pids);
      }
      const url = urlOf(first);
      await first.stop();
      assertEquals(await fetch(url).catch(() => "closed"), "closed");
    });

    await t.step("a leaving node fails /.muster/up, and serves until the port closes", async () => {
      const url = urlOf(web);
      const status = async (path: string) => {
        const response = await fetch(url + path);
        await response.body?.cancel();
        return response.status;
      };
      assertEquals(await status("/.muster/up"), 200);
      // This upload is in flight until the port has closed.
      const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
      const writer = writable.getWriter();
      const upload = fetch(url, { method: "POST", body: readable });
      await writer.write(new Uint8Array(1));
      await status("/");
      const leaving = a.leave("the test is over", { isForced: true });
      const seen = new Set<number>();
      while (!seen.has(0)) seen.add(await status("/.muster/up").catch(() => 0));
      assert(seen.has(503));
      await writer.close();
      assertEquals(await (await upload).text(), "three");
      await leaving;
      assertEquals(pidsOf(web), []);
    });
  }));
