/** The npm package's entry points on Node.js: as they are, and bundled by esbuild. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { ENTRIES } from "../../scripts/package/entries.ts";
import { inFolder } from "../support/in_folder.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { installedPackage, packageTools } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";

/** What a client may contain. Of `state/store` that is only constants and the checks of values. */
const CLIENT_SOURCES = new RegExp(`^lib/(?:base/|cluster/|messaging/)?(?:${
  [
    "(?:client|connect|contracts|core|std|streams|transport|whole_files|wire)/",
    "(?:pubsub|queues|transactions)/(?:client|protocol|fanout)/",
    "previous_release/capabilities",
    "rpc/(?!rpc|service_registry)",
    "io/(?:nodejs/|tls/(?!authority|handshakes|self_check|system_crypto|tls_securing)|\\w+\\.ts)",
    "security/(?:client/|rules/|link_guard)",
    "state/(?:access/|store/(?:limits|json_value|key_rights|checks|lock_table|replicated_keys))",
  ].join("|")
})`);

/** Uses a secured cluster, or is its worker. `client` is the entry point under test. */
const PROGRAM = `
  async function run() {
    const { ClusterError, connect, serve } = client;
    if (process.argv[2] === "worker") {
      return await serve({ refuse() { throw new ClusterError("BAD_REQUEST", "no"); } });
    }
    const cluster = await connect();
    const name = "test" + process.pid;
    const seen = await new Promise((resolve) =>
      cluster.subscribe(name, resolve).then(() => cluster.publish(name, "event"))
    );
    const queue = cluster.queue(name);
    await queue.create();
    const { id } = await queue.put(20);
    const worker = queue.work((job) => job.body + 1);
    const result = await queue.result(id);
    await worker.close();
    const { value } = await cluster.transact(() => "committed");
    const refused = await cluster.call("refuse", null).catch((error) => error);
    const schemas = await cluster.offer({ [name]() {} }, { schemas: { [name]: true } })
      .then(() => "validates", ({ message }) => message);
    await cluster.close();
    console.log(JSON.stringify([seen, result, value, refused instanceof ClusterError, schemas]));
  }
  run();`;

const IMPORT = (entry: string) => `import * as client from "@muster/muster${entry}";`;
const REQUIRE = (entry: string) => `const client = require("@muster/muster${entry}");`;

Deno.test("the npm package on Node.js", (test) =>
  inFolder(async (cwd) => {
    const [project, tools] = await Promise.all([installedPackage(), packageTools()]);
    await Deno.symlink(`${project}/node_modules`, `${cwd}/node_modules`);
    const write = (name: string, text: string) => Deno.writeTextFile(`${cwd}/${name}`, text);
    const esbuild = (...args: string[]) =>
      outputOf([`${tools}/esbuild`, "--bundle", "--platform=node", ...args], cwd);

    await test.step("the client entry point imports no server code", async () => {
      await write("all.mjs", 'export * from "@muster/muster/client";');
      await esbuild("all.mjs", "--format=esm", "--outfile=all.js", "--metafile=all.json");
      const { inputs } = JSON.parse(await Deno.readTextFile(`${cwd}/all.json`));
      // The package's chunks name each of their sources in a comment.
      const sources = Object.keys(inputs).flatMap((chunk) =>
        Deno.readTextFileSync(`${cwd}/${chunk}`).match(/(?<=^\/\/ )lib\/\S+\.ts$/gm) ?? []
      );
      assert(sources.includes("lib/base/io/tls/tls_dialing.ts"), "lazy imports are followed");
      // The main entry point shares a chunk that names the validator; no bundle has to keep it.
      const others = sources.filter((path) => !CLIENT_SOURCES.test(path));
      assertEquals(
        others.filter((path) => !path.startsWith("lib/messaging/middleware/schema/")),
        [],
      );
      assert(!(await Deno.readTextFile(`${cwd}/all.js`)).includes("function loadValidator("));
    });

    await test.step("entry points load with import and require, and share classes", async () => {
      const specifiers = ENTRIES.map(({ name }) => `@muster/muster${name.slice(1)}`);
      const source = `
        import { createRequire } from "node:module";
        import * as main from "@muster/muster";
        import * as client from "@muster/muster/client";
        const require = createRequire(import.meta.url);
        for (const each of ${JSON.stringify(specifiers)}) require(each), await import(each);
        const differing = (other) => Object.keys(other).filter((key) => other[key] !== main[key]);
        console.log(JSON.stringify([client, require("@muster/muster/client")].map(differing)));`;
      await write("same.mjs", source);
      await write("package.json", '{ "dependencies": { "@muster/muster": "*" } }');
      const [imported, required] = JSON.parse(await outputOf(["node", "same.mjs"], cwd));
      assertEquals([imported, required], [["connect"], ["connect"]]);
      // Deno gets the build that has the server, also with `require`.
      await write(
        "deno.mjs",
        `import { ClusterError, join } from "@muster/muster";
        import * as client from "@muster/muster/client";
        import { createRequire } from "node:module";
        const require = createRequire(import.meta.url);
        await using node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
        const all = [client, require("@muster/muster"), require("@muster/muster/client")];
        console.log(all.every((each) => each.ClusterError === ClusterError), await node.call("echo", 1));`,
      );
      const deno = [Deno.execPath(), "run", "--node-modules-dir=manual", "-NR", "deno.mjs"];
      assertEquals(await outputOf(deno, cwd, { NO_COLOR: "1" }), "true 1");
    });

    await using cluster = new LocalCluster();
    let token = "";
    const node = await cluster.found({
      secure: true,
      volatileTransactions: true,
      onTokens: ({ admin }) => token = admin,
    });
    await write("token", token);
    const env = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: `@${cwd}/token` };
    // Nothing can be resolved from here at run time.
    await using cleanup = new AsyncDisposableStack();
    const out = await Deno.makeTempDir({ prefix: "muster-bundled-" });
    cleanup.defer(() => Deno.remove(out, { recursive: true }));
    const bundled = async (head: string, file: string, ...flags: string[]) => {
      await write("program.js", head + PROGRAM);
      const format = file.endsWith(".cjs") ? "cjs" : "esm";
      await esbuild("program.js", `--format=${format}`, `--outfile=${out}/${file}`, ...flags);
      return `${out}/${file}`;
    };

    await test.step("a bundled worker serves calls", async () => {
      const file = await bundled(IMPORT("/client"), "worker.cjs", "--minify");
      await node.serve("refuse", { command: ["node", file, "worker"] });
      assertEquals((await failureOf(node.call("refuse", null))).code, "BAD_REQUEST");
    });

    await write("plain.mjs", IMPORT("/client") + PROGRAM);
    await write("plain.cjs", REQUIRE("/client") + PROGRAM);
    const programs = {
      "client, imported": () => "plain.mjs",
      "client, required": () => "plain.cjs",
      "client, bundled as a module": () => bundled(IMPORT("/client"), "a.mjs"),
      "client, bundled as CommonJS": () => bundled(IMPORT("/client"), "b.cjs"),
      "client, minified as a module": () => bundled(IMPORT("/client"), "c.mjs", "--minify"),
      "client, minified as CommonJS": () => bundled(REQUIRE("/client"), "d.cjs", "--minify"),
      "main, minified as a module": () => bundled(IMPORT(""), "e.mjs", "--minify"),
      "main, bundled as CommonJS": () => bundled(REQUIRE(""), "f.cjs"),
    };
    for (const [name, make] of Object.entries(programs)) {
      await test.step(`${name}: events, queues, transactions and errors over TLS`, async () => {
        const printed = JSON.parse(await outputOf(["node", await make()], cwd, env));
        const fix = 'import connect from "@muster/muster"';
        assertStringIncludes(printed.pop(), name.startsWith("main") ? "validates" : fix);
        assertEquals(printed, ["event", 21, "committed", true]);
      });
    }
  }));
