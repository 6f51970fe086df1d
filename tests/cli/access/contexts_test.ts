import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { contextsPath, readContexts, writeContexts } from "../../../lib/cli/access/contexts.ts";

const FILE = "/ada/.config/muster.contexts.json";
const SHOP = { addresses: ["10.0.0.1:8001"], token: "secret" };

/** A machine with one file, as its person may use it. */
class Machine {
  /** What became of the file that was written last. */
  written = { path: "", isSecret: false, text: "", isFinished: false };
  readonly #variables: Readonly<Record<string, string>>;
  readonly #text: string | ClusterError;

  constructor(variables: Record<string, string>, text: string | ClusterError = "") {
    this.#variables = variables;
    this.#text = text;
  }

  readonly environment = (name: string) => this.#variables[name];
  readonly readFile = (path: string) => {
    assertEquals(path, FILE);
    return this.#text instanceof ClusterError
      ? Promise.reject(this.#text)
      : Promise.resolve(this.#text);
  };
  readonly replaceFile = (path: string, isSecret = false) => {
    const written = { path, isSecret, text: "", isFinished: false };
    this.written = written;
    return Promise.resolve({
      write: (text: string) => Promise.resolve(void (written.text += text)),
      finish: () => Promise.resolve(void (written.isFinished = true)),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    });
  };
}

Deno.test("logins are stored in the user's configuration directory", () => {
  const table: [variables: Record<string, string>, path: string | undefined][] = [
    [{ HOME: "/ada" }, FILE],
    [{ HOME: "/ada", XDG_CONFIG_HOME: "/etc/ada" }, "/etc/ada/muster.contexts.json"],
    [{ HOME: "/ada", APPDATA: "C:/ada" }, "C:/ada/muster.contexts.json"],
    [{ HOME: "/ada", XDG_CONFIG_HOME: "", APPDATA: "" }, FILE],
    [{ HOME: "" }, undefined],
    [{}, undefined],
  ];
  for (const [variables, path] of table) assertEquals(contextsPath(new Machine(variables)), path);
});

Deno.test("without permission to read the logins there are none, and a damaged file is reported", async () => {
  const home = { HOME: "/ada" };
  const none = { contexts: {} };
  assertEquals(await readContexts(new Machine({})), none);
  assertEquals(await readContexts(new Machine(home)), none);
  const barred = new ClusterError("NOT_PERMITTED", "no");
  assertEquals(await readContexts(new Machine(home, barred)), none);
  const failed = new ClusterError("STORE_FAILED", "the disk is gone");
  await assertRejects(() => readContexts(new Machine(home, failed)), ClusterError, "disk is gone");
  const damaged = [
    "{",
    "5",
    "{}",
    '{"contexts":{"a":5}}',
    '{"contexts":{"a":{"addresses":[]}}}',
    '{"contexts":{"a":{"addresses":"x:1","token":"t"}}}',
  ];
  for (const text of damaged) {
    const reading = readContexts(new Machine(home, text));
    const { code, message } = await assertRejects(() => reading, ClusterError);
    assertEquals([code, message], [
      "BAD_REQUEST",
      `${FILE} is damaged: remove it, and log in again`,
    ]);
  }
});

Deno.test("saved logins round-trip, in an owner-only file", async () => {
  const home = { HOME: "/ada" };
  for (const clusters of [{ contexts: { shop: SHOP } }, { current: "shop", contexts: {} }]) {
    const machine = new Machine(home);
    await writeContexts(machine, clusters);
    const { path, isSecret, isFinished, text } = machine.written;
    assertEquals([path, isSecret, isFinished, text.at(-1)], [FILE, true, true, "\n"]);
    assertEquals(await readContexts(new Machine(home, text)), clusters);
  }
  const lost = await assertRejects(
    () => writeContexts(new Machine({}), { contexts: {} }),
    ClusterError,
  );
  assertEquals(lost.code, "NOT_PERMITTED");
  assertStringIncludes(lost.message, "--allow-env=HOME");
});
