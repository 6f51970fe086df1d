import { assert, assertEquals, assertMatch } from "@std/assert";
import { MAIN } from "../../support/child.ts";
import { inFolder } from "../../support/in_folder.ts";
import { isInstalled } from "../../support/is_installed.ts";
import { canMakeNamespace, FIRST, SECOND, SIXTH } from "../../support/namespace.ts";
import { NamespacePrograms } from "../../support/namespace_programs.ts";
import { until } from "../../support/polling.ts";

const UNIT = "../../../scripts/deploy/systemd/muster-worker-ports.service";
const MUSTER = [Deno.execPath(), "run", "--quiet", "--allow-all", MAIN];
const REFUSED = "000";
const OPEN_CHAIN = "{ type filter hook input priority -50; policy accept; }";

/** Runs the unit's commands as systemd would, and waits until it watches its table. */
async function startUnit(host: NamespacePrograms): Promise<void> {
  const unit = Deno.readTextFileSync(new URL(UNIT, import.meta.url)).replaceAll("\\\n", " ");
  const rules = /^Environment="(RULES=.*)"$/m.exec(unit)?.[1] ?? "";
  for (const [, isEarly, script = ""] of unit.matchAll(/^ExecStart(Pre)?=-?\S+ -c '(.*)'$/gm)) {
    const child = host.spawn("env", rules, "sh", "-c", script.replaceAll("$$", "$"));
    if (isEarly) assertEquals(await child.ended(), { code: 0, out: "", err: "" });
  }
  // A netfilter socket (12) that has joined a multicast group.
  const isWatching = /^\S+\s+12\s+\S+\s+(?!0{8})\w{8} /m;
  await until(async () => isWatching.test(await run(host, "cat", "/proc/net/netlink")));
}

async function run(on: NamespacePrograms, ...command: string[]): Promise<string> {
  const { out, err } = await on.spawn(...command).ended();
  return out + err;
}

function statusOf(from: NamespacePrograms, address: string, ...flags: string[]): Promise<string> {
  const curl = ["curl", "-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"];
  return run(from, ...curl, ...flags, `http://${address}/`);
}

async function connect(host: NamespacePrograms, visitor: NamespacePrograms): Promise<void> {
  const other = visitor.network.command([]).at(-1) as string;
  await run(host, "ip", "link", "add", "eth0", "type", "veth", "peer", "eth0", "netns", other);
  for (const [each, four, six] of [[host, FIRST, SIXTH], [visitor, SECOND, "fd77::2"]] as const) {
    const script = `ip address add ${four}/24 dev eth0; ip address add ${six}/64 dev eth0 nodad`;
    assertEquals(await run(each, "sh", "-c", `${script}; ip link set eth0 up`), "");
  }
}

Deno.test("another machine reaches a worker on all interfaces only through the proxy", {
  ignore: !canMakeNamespace() || !["nft", "curl", "python3"].every(isInstalled),
}, () =>
  inFolder(async (folder) => {
    await using visitor = new NamespacePrograms([], folder);
    await using host = new NamespacePrograms([], folder);
    // The host's children share their output with their own, which must end first.
    using _ = host.network;
    await connect(host, visitor);
    await host.spawn(...MUSTER, "--makeMasterOnError", "--deploys", "--data", `${folder}/data`)
      .printed(/^ready /m);
    const deploy = async (http: object) => {
      const command = "exec python3 -m http.server $PORT --bind ::";
      const web = { command, workers: 1, minHealthyMs: 0, http: { port: 80, bind: "::", ...http } };
      Deno.mkdirSync(`${folder}/shop`, { recursive: true });
      const file = JSON.stringify({ name: "shop", programs: { web } });
      Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
      const { code, out, err } = await host.spawn(...MUSTER, "deploy", `${folder}/shop`).ended();
      return { code, said: out + err };
    };
    const workerPort = async () =>
      /:(\d+) .*"python3"/.exec(await run(host, "ss", "-Hltnp"))?.[1] ?? "";
    /** What the visitor gets from the proxy, and from the worker by IPv4 and IPv6. */
    const statuses = async () => {
      const port = await workerPort();
      assert(port !== "");
      const addresses = [`${FIRST}:80`, `${FIRST}:${port}`, `[${SIXTH}]:${port}`];
      return await Promise.all(addresses.map((address) => statusOf(visitor, address)));
    };

    assertMatch((await deploy({})).said, /listens on all interfaces/);
    const refused = await deploy({ allowFrom: ["192.0.2.7"] });
    assertMatch(refused.said, /bypass the proxy.*127\.0\.0\.1.*muster-worker-ports/);
    assertEquals([refused.code, await statuses()], [1, ["200", "200", "200"]]);

    await run(host, "nft", "add table inet other; add chain inet other in " + OPEN_CHAIN);
    await startUnit(host);
    assertEquals(await statuses(), ["200", REFUSED, REFUSED]);
    await run(host, "nft", "flush ruleset");
    await until(async () => await run(host, "nft", "list tables") === "table inet muster\n");
    const deployed = await deploy({ allowFrom: ["192.0.2.7"] });
    assertEquals([deployed.code, deployed.said.includes("interfaces")], [0, false]);
    assertEquals(await statuses(), ["403", REFUSED, REFUSED]);

    const port = await workerPort();
    // A program may call itself. An image would come by the host's own address.
    const own = [`127.0.0.1:${port}`, `[::1]:${port}`, `${FIRST}:${port}`];
    assertEquals(await Promise.all(own.map((each) => statusOf(host, each))), [
      ...["200", "200", REFUSED],
    ]);
    await visitor.spawn("python3", "-um", "http.server", "80", "-d", folder).printed(/Serving/);
    assertEquals(await statusOf(host, `${SECOND}:80`, "--local-port", "62000-62999"), "200");
  }));
