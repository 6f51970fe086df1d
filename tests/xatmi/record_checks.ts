/** Records: the view compiler, the calls on them, and what other programs see. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Json } from "../../lib/mod.ts";
import { foundSecured, tokenFor } from "../clients/secured_node.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { PROGRAMS } from "../support/xatmi/programs.ts";
import { shell } from "../support/xatmi/shell.ts";

const VIEWS = { VIEWDIR32: "absent:views", VIEWFILES32: "account.V" };
const PATIENT = { timeoutMs: 30_000 };
/** `sample()` in `records.c`. */
const SAMPLE = {
  id: 7,
  grade: "A",
  visits: [3, 0],
  rate: 0.1,
  amount: 2.5,
  names: ["Ada"],
  photo: "AP8=",
  note: "a    ",
  hidden: 7,
};

async function checkCompiler(cwd: string): Promise<void> {
  const compile = async (source: string | Uint8Array, options = "-n") => {
    const bytes = typeof source === "string" ? new TextEncoder().encode(source) : source;
    Deno.writeFileSync(`${cwd}/tried.v`, bytes);
    return await shell(cwd, `viewc ${options} tried.v; cat tried.V tried.h; rm tried.[Vh]`);
  };
  const source = `${Deno.readTextFileSync(`${PROGRAMS}/account.v`)}$/* é€😀 */\n`;
  const expected = await compile(source);
  assertStringIncludes(expected, "/* The views of records.c.");
  const windows = `\uFEFF${source.replaceAll("\n", "\r\n")}`;
  const utf16 = new Uint8Array(Uint16Array.from(windows.split(""), (c) => c.charCodeAt(0)).buffer);
  for (const saved of [windows, utf16, utf16.map((_, i) => utf16[i ^ 1]!)]) {
    assertEquals(await compile(saved, "-n -m0 -b -O2 -L /lib"), expected);
  }
  const many = Array.from({ length: 4097 }, (_, i) => `char m${i} - 1 - - -`).join("\n");
  const mistakes: [string, string][] = [
    ["dec_t a - 1 - 9,2 0", 'tried.v, line 2: the type of a is "dec_t"'],
    ["string a - 1 - - -", "the size must be 1 to"],
    ["long a - 1 L - -", "only a string or carray can have the flag L"],
    ["short a - 1 - - 40000", "the null value does not suit the type and size of a"],
    ["string a - 1 - 9 two words", 'unexpected "words"'],
    ["char a - 32768 C - -", "the count must be 1 to 32767"],
    ["char a - 2 C - -\nchar C_a - 1 - - -", "line 3: C_a has the name of another member"],
    ["carray a - 9999 - 9999 -", "v has over 16777216 bytes"],
    [many, "at most 4096 members"],
    ["char a - 1 - - -\nVIEW w", "v has no END"],
  ];
  for (const [lines, message] of mistakes) {
    await assertRejects(() => compile(`VIEW v\n${lines}\nEND\n`), Error, message);
  }
  await assertRejects(() => compile("#".repeat(5 << 20)), Error, "has over 4194304 bytes");
  await assertRejects(() => compile(source, "-C"), Error, "-C is not supported");
  assertEquals(await shell(cwd, "ls tried*"), "tried.v");
  Deno.linkSync(`${cwd}/tried.v`, `${cwd}/tried.V`); // as on a file system that ignores case
  await assertRejects(() => compile(source), Error, "would replace its source");
}

async function checkCalls(cwd: string): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await foundSecured(cluster);
  const seen: Json[] = [];
  node.handle("mirror", (body: Json) => (seen.push(body), body));
  await node.queue("records").create({ backoffMs: 1 });
  // A file that is missing matters only to a program that misses a view.
  const env = { VIEWFILES: "absent.V, other_account.V" };
  await node.serve("KEEP", { command: ["./record_server"], cwd, env });
  const access = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: await tokenFor(node) };
  await outputOf(["./records", "calls"], cwd, { ...VIEWS, ...access });
  assertEquals(seen, [{ value: 0 }, SAMPLE]);

  const call = (service: string, body: unknown) => node.call(service, body, PATIENT);
  const seal = { "muster.xatmi": { type: "X_COMMON", subtype: "account" } };
  assertEquals(await call("KEEP", { account: SAMPLE }), { ...SAMPLE, added: 9 });
  assertEquals(
    [await call("INSPECT", { account: { id: "5", visits: 4 } }), await call("INSPECT", seal)],
    ["VIEW account 5 1:4,0 0:,0 0 0.0 9", "X_COMMON account 0 0:0,0 0:,0 0 0.0 9"],
  );
  assertEquals(await call("INSPECT", { other: {} }), "JSON ");
  const unterminated = [{ note: "123456" }, { note: { string: btoa("123456") } }];
  for (const wrong of [{ typo: 1 }, { id: 0.5 }, { visits: [1, 2, 3, 4] }, ...unterminated]) {
    const { code, message } = await failureOf(call("KEEP", { ...seal, ...wrong }));
    assertEquals([code, message.includes(Object.keys(wrong)[0]!)], ["TPEITYPE", true]);
  }
  const { details } = await failureOf(call("NARROW", null));
  assertEquals(details, { body: { first: "n", bytes: ["YQ==", "YmNk"], last: 2.5 }, urcode: 5 });
}

export async function checkRecords(cwd: string, test: Deno.TestContext): Promise<void> {
  await shell(
    cwd,
    `mkdir views
    echo PART 1 fml32 >part.fd
    FLDTBLDIR32="$PROGRAMS" FIELDTBLS32=fields.fd viewc32 -d views "$PROGRAMS/account.v"
    viewc -n "$PROGRAMS/other_account.v"
    buildclient -o records -f -I. -f "$PROGRAMS/records.c"
    buildserver -o record_server -s KEEP,INSPECT,NARROW,TALK -f -I. \\
      -f "$PROGRAMS/record_server.c"`,
  );
  const tables = { FLDTBLDIR32: `.:${PROGRAMS}`, FIELDTBLS32: "fields.fd,part.fd" };
  const run = (name: string, env = {}) =>
    outputOf(["./records", name], cwd, { ...tables, ...VIEWS, ...env });
  await test.step("viewc reads files as people save them", () => checkCompiler(cwd));
  await test.step("a header compiles as C and C++, unless it is packed", async () => {
    await shell(cwd, "for x in c c++; do cc -x $x -Wall -Werror -fsyntax-only account.h; done");
    const packed = () => shell(cwd, "cc -fpack-struct -fsyntax-only account.h");
    await assertRejects(packed, Error, "xatmi_size_of_account");
  });
  await test.step("records convert to fields and to text", async () => {
    assertEquals(await run("local"), "value\t3");
  });
  await test.step("random views have C's layout, and their records survive JSON", async () => {
    for (const seed of ["1", "2"]) await run(seed);
  });
  await test.step("a program refuses a view file that it cannot trust", async () => {
    const refuses = (VIEWFILES32: string, message: string) =>
      assertRejects(() => run("calls", { VIEWDIR32: ".", VIEWFILES32 }), Error, message);
    await refuses("other_account.V", "differs from the header that this program was compiled with");
    await refuses(`${PROGRAMS}/account.v`, "is not from this library's viewc32");
    await refuses("absent.V", "No such file");
  });
  await test.step("programs match members by name", () => checkCalls(cwd));
}
