/** Stored logs with real nodes, programs and files. */
import { assertEquals, assertMatch } from "@std/assert";
import { type Run, run } from "../../support/cli_harness.ts";
import { ETCD_VERSION, EtcdServer, WHY_NO_ETCD } from "../../support/etcd_server.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder, namesIn } from "../../support/in_folder.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";

function outOf({ code, out, err }: Pick<Run, "code" | "out" | "err">): string {
  assertEquals(code, 0, `${out}\n${err}`);
  return out.trim();
}

/** Writes an application whose daemon prints, and then lives as long as its node. */
function application(folder: string, print: string, more: object = {}): string {
  const talk = { command: `${print}; exec cat`, protocol: "none", minHealthyMs: 1 };
  const file = JSON.stringify({ name: "shop", programs: { talk }, ...more });
  Deno.mkdirSync(`${folder}/shop`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
  return `${folder}/shop`;
}

Deno.test(`with etcd, logs are stored masked, and read over HTTP after a restart${WHY_NO_ETCD}`, {
  ignore: ETCD_VERSION === undefined,
}, () =>
  inFolder(async (folder) => {
    await using etcd = await EtcdServer.start();
    await using cluster = new ProcessCluster();
    const flags = ["--secure", "--deploys", "--data", `${folder}/ada`, "--http", "0"];
    const start = () =>
      cluster.start("ada", undefined, "--state", `etcd://${etcd.addresses[0]}`, ...flags);
    let node = await start();
    const token = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
    const muster = (...args: string[]) =>
      run([...args, "--clusterip", node.address, "--token", token], { input: "hunter/22" });
    outOf(await muster("secret", "set", "shop", "KEY"));
    // The second line is split in the middle of the secret.
    const print = `printf '%s hunter%%2F22 \\377\\n%8186s%s\\n' $KEY '' $KEY; echo end`;
    const more = { secrets: "*", install: `${print}; seq -f n%g 5` };
    outOf(await muster("deploy", application(folder, print, more)));
    const directory = `${folder}/ada/logs/shop`;
    const stored = () =>
      namesIn(directory).map((name) => Deno.readTextFileSync(`${directory}/${name}`)).join("");
    await eventually("it prints", () => node.events.some(({ event }) => event["text"] === "end"));
    outOf(await muster("undeploy", "shop"));
    await cluster.leave(node);
    assertEquals([stored().match(/\*\*\*/g)?.length, stored().includes("hunter")], [6, false]);
    assertEquals(Deno.statSync(directory).mode! & 0o077, 0);

    node = await start();
    assertMatch(outOf(await muster("logs", "shop/talk")), /talk#1 \*\*\* \*\*\* \ufffd$/m);
    const url = node.events.find(({ event }) => event["event"] === "page")?.event["url"];
    const get = async (path: string, bearer = token) => {
      const headers = { authorization: `Bearer ${bearer}` };
      const response = await fetch(`${url}api/v1/apps/${path}`, { headers });
      const { lines, hasOlder } = await response.json();
      if (!response.ok) return response.status;
      return [hasOlder, ...lines.map(({ text }: { text: string }) => text)];
    };
    assertEquals(await get("shop/logs?program=install&grep=n&lines=2&skip=1"), [true, "n3", "n4"]);
    for (const path of ["shop/logs?since=x", "shop/logs?lines=1001", "..%2Fapps/logs"]) {
      assertEquals(await get(path), 400, path);
    }
    const client = outOf(await muster("token", "create", "--role", "client"));
    assertEquals(await get("shop/logs", client.match(/muster-1\S+/)![0]), 403);
  }));
