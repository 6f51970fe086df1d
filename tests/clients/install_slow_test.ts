/** Installs each library outside the checkout, and runs the examples of its manual page. */
import { assert, assertEquals } from "@std/assert";
import manifest from "../../deno.json" with { type: "json" };
import { examplesOf } from "../support/manual_examples.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";
import { testWith } from "./conformance.ts";
import { CLIENTS } from "../support/clients/language.ts";
import { foundSecured, tokenFor } from "./secured_node.ts";

const PIP = "/usr/bin/python3 -m pip --isolated --no-cache-dir --disable-pip-version-check";
const OFFLINE = "--no-index --no-build-isolation";
/** pytest loads the plugin for every project, even for one with a `muster.py` of its own. */
const LOAD_PYTEST_PLUGIN = `
import importlib.metadata, sys, unittest.mock
sys.modules["pytest"] = unittest.mock.Mock()
[plugin] = importlib.metadata.distribution("muster").entry_points
assert plugin.load().muster_client and "muster" not in sys.modules`;
const FROM_NODE = `
  import { connect } from "@muster/muster";
  const cluster = await connect();
  for (const prices of [[1.5, 2], []]) {
    const reply = cluster.call("invoice", { prices }, { timeoutMs: 30_000 });
    console.log(await reply.then(({ due }) => due, ({ code }) => code));
  }
  await cluster.close();`;

/** Writes the examples that begin with a file name, and returns the others: shell commands. */
function extractExamples(page: string, folder: string): string {
  const markdown = Deno.readTextFileSync(new URL(`../../docs/${page}`, import.meta.url));
  let commands = "";
  for (const { text } of examplesOf(markdown)) {
    const name = /^(?:#|\/\/) (\w+\.\w+)\n/.exec(text)?.[1];
    if (name === undefined) commands += text;
    else Deno.writeTextFileSync(`${folder}/${name}`, text);
  }
  return commands;
}

const NEEDS = ["python3-wheel", "git", "go", "c++", "make", "cJSON", "npm"];

testWith(NEEDS, "the installed libraries run their manual pages", async (cwd, test) => {
  const paths = { CLIENTS, CHECKOUT: `${cwd}/checkout`, PREFIX: `${cwd}/prefix` };
  const sh = (script: string, env = {}) =>
    outputOf(["sh", "-ec", script], cwd, { ...paths, ...env });
  await sh(`
    mkdir -p checkout/scripts
    cp -r "$CLIENTS" checkout/scripts/clients
    git -C checkout init
    git -C checkout add .
    git -C checkout -c user.name=test -c user.email=test@example.invalid commit -m test
    ${extractExamples("python.md", cwd)}
    ${PIP} wheel ${OFFLINE} "git+file://$CHECKOUT#subdirectory=scripts/clients/python"
    ${PIP} install ${OFFLINE} --target site muster-*.whl
    test -f site/muster/py.typed
    PYTHONPATH=site /usr/bin/python3 -c '${LOAD_PYTEST_PLUGIN}'
    go mod init example
    ${extractExamples("go.md", cwd)}
    go build app.go
    go build jobs.go
    go build jobs_workflow.go
    go build total.go
    ${extractExamples("c.md", cwd)}
    cc "$CLIENTS/examples/greeter.c" -o greeter $(pkg-config --cflags --libs muster)
    rm -rf checkout`);

  for (const kind of ["plain", "secured"]) {
    await using cluster = new LocalCluster();
    const node = await (kind === "plain" ? cluster.found() : foundSecured(cluster));
    const env = {
      PYTHONPATH: `${cwd}/site`,
      MUSTER_CLUSTERIP: node.address,
      MUSTER_TOKEN: kind === "plain" ? "" : await tokenFor(node),
    };

    await test.step(`the clients print what the pages say, ${kind}`, async () => {
      const jobs = ["jobs.py", "jobs.go", "jobs_workflow.py", "jobs_workflow.go"];
      for (const file of ["app.py", "async_app.py", ...jobs, "jobs_mail.c", "app.go", "client.c"]) {
        const shown = Deno.readTextFileSync(`${cwd}/${file}`).match(/(?<= => ).*/g);
        // Defining a queue needs the right to operate.
        const rights = kind === "secured" && file.startsWith("jobs") &&
          { MUSTER_TOKEN: await tokenFor(node, "admin") };
        const printed = await sh(
          file.endsWith(".py") ? `python3 ${file}` : `./${file.split(".")[0]}`,
          { ...env, ...rights },
        );
        assertEquals(printed.split("\n"), shown);
      }
    });

    await test.step(`a call and an error pass Node, Python, Go and C, ${kind}`, async () => {
      const command = ["python3", "worker.py"];
      await node.serve("shop", { command, services: ["greet", "invoice"], cwd, env });
      await node.serve("total", { command: ["./total"], cwd });
      await node.serve("sum", { command: ["./sum"], cwd });
      const program = ["node", "--input-type=module", "-e", FROM_NODE];
      assertEquals(await outputOf(program, await installedPackage(), env), "8.5\nBAD_REQUEST");
      assertEquals((await failureOf(node.call("total", "no array"))).code, "BAD_REQUEST");
    });

    await test.step(`C++ calls Python, ${kind}`, async () => {
      await node.serve("relay", { command: ["./sum++"], cwd });
      assertEquals(await node.call("relay", "Ada"), "Hello Ada");
      assertEquals((await failureOf(node.call("relay", 1))).code, "BAD_REQUEST");
    });
  }

  await test.step("examples/greeter.c greets", async () => {
    await using cluster = new LocalCluster();
    const node = await cluster.found();
    await node.serve("greet", { command: ["./greeter"], cwd });
    assertEquals(await node.call("greet", "Ada"), "Hello Ada, says C");
  });
});

Deno.test("the libraries have Muster's version", () => {
  const files = ["python/pyproject.toml", "python/muster/__init__.py", "go/doc.go", "c/muster.h"];
  for (const file of files) {
    assert(Deno.readTextFileSync(CLIENTS + file).includes(`"${manifest.version}"`), file);
  }
});
