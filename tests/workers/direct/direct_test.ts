import { assertEquals } from "@std/assert";
import { testWith } from "../../clients/conformance.ts";
import { CLIENTS, LIBRARY } from "../../clients/language.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { outputOf } from "../../support/npm_package.ts";
import { STRICT } from "../../xatmi/programs.ts";
import { LIBRARY_CASES, NODE_CASES, type Scene } from "./cases.ts";
import { type Built, Peer } from "./peers.ts";
import { checkProtocol } from "./protocol_checks.ts";

async function play(
  worker: Built,
  client: Built,
  check: (scene: Scene) => Promise<void>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const lines: string[] = [];
  const node = await stack.use(new LocalCluster()).found({
    secure: true,
    volatileTransactions: true,
    profile: "local",
    onTokens() {},
    onEvent: (event) => void (event.event === "line" && lines.push(event.text)),
  });
  const request = { op: "token-create", kind: "client", roles: ["client"] };
  const { id, token } = await node.call<{ id: string; token: string }>("muster.security", request);
  const access = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: token };
  await check({
    node,
    lines,
    tokenId: id,
    serve: (options) => node.serve("work", { command: [worker.path], env: worker.env, ...options }),
    connect: (env) => stack.use(new Peer(client, ["client"], { ...access, ...env })),
  });
}

testWith(["cc", "cJSON", "go"], "clients call workers directly", async (folder, test) => {
  const compile = `cc ${STRICT} -no-pie -I"$0" "$0"/*.c "$1" -o c -pthread -lcjson`;
  await Promise.all([
    outputOf(["sh", "-c", compile, `${CLIENTS}c`, `${LIBRARY}direct.c`], folder),
    outputOf(
      ["go", "build", "-buildvcs=false", "-race", "-o", `${folder}/go`, "./direct"],
      `${LIBRARY}go`,
    ),
  ]);
  const log = `log_path=${folder}/report`;
  const env = { MUSTER_DIRECT: "always", ASAN_OPTIONS: log, GORACE: `${log} atexit_sleep_ms=0` };
  const [c, go] = [{ path: `${folder}/c`, env }, { path: `${folder}/go`, env }];
  for (const [pair, worker, client] of [["Go to C", c, go], ["C to Go", go, c]] as const) {
    await test.step(pair, async (test) => {
      await checkProtocol(worker, test);
      for (const [name, check] of Object.entries(LIBRARY_CASES)) {
        await test.step(name, () => play(worker, client, check));
      }
    });
  }
  for (const [name, check] of Object.entries(NODE_CASES)) {
    await test.step(name, () => play(c, c, check));
  }
  const reports = [...Deno.readDirSync(folder)].filter(({ name }) => name.startsWith("report"));
  assertEquals(reports.map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`)), []);
});
