/** Fielded buffers: the vendors' behavior, embedded buffers, expressions and field tables. */
import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Json } from "../../lib/mod.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { PROGRAMS } from "../support/xatmi/programs.ts";
import { shell } from "../support/xatmi/shell.ts";

/** As Tuxedo's samples set them: none of the vendors' tables exists. */
const TABLES = {
  FLDTBLDIR32: "/opt/tuxedo/udataobj",
  FIELDTBLS32: "Usysfl32,evt_mib,tpadm",
  FLDTBLDIR: PROGRAMS,
  FIELDTBLS: "Usysflds,fields.fd,orders.fd,Exfields",
};
/** `SAMPLE` in `fields.c`. */
const SAMPLE = {
  ACCOUNT: 7,
  NAME: "Ada",
  ORDER: [{ AMOUNT: 2.5, ITEM: [{ NAME: "ink" }, {}] }, { NAME: "pen" }],
};

async function checkCalls(cwd: string): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const seen: Json[] = [];
  node.handle("mirror", (body: Json) => (seen.push(body), body));
  await node.serve("ECHO", { command: ["./server"], cwd, env: TABLES });
  const echo = (body: unknown) => node.call("ECHO", body, { timeoutMs: 30_000 });
  assertEquals(await echo(SAMPLE), SAMPLE);
  await outputOf(["./fields", "calls"], cwd, { ...TABLES, MUSTER_CLUSTERIP: node.address });
  assertEquals(seen[0], SAMPLE);

  const nested = (levels: number): Json => levels ? { ITEM: nested(levels - 1) } : {};
  const packed = new DataView(new ArrayBuffer(17 * 8));
  for (let at = 0; at < packed.byteLength; at += 8) {
    packed.setUint32(at, 10 << 25 | 2002, true);
    packed.setUint32(at + 4, packed.byteLength - at - 8, true);
  }
  const sealed = (skipped: number) => {
    const data = btoa(String.fromCharCode(...new Uint8Array(packed.buffer, 8 * skipped)));
    return { "muster.xatmi": { type: "FML32", data } };
  };
  assertEquals(await echo(sealed(1)), nested(16));
  const mistakes: [Json, string][] = [
    [sealed(0), "not a fielded buffer"],
    [nested(17), "nest at most 16 deep"],
    [{ ORDER: 1 }, "ORDER does not fit"],
    [{ ORDER: { TYPO: 1 } }, '"TYPO" is in no table'],
    [{ NAME: { NAME: "a" } }, "NAME does not fit"],
    [{ TITLE: "a" }, "unsupported type mbstring"],
  ];
  for (const [body, reason] of mistakes) {
    const { code, message } = await failureOf(echo(body));
    assertEquals(code, "TPEITYPE");
    assertStringIncludes(message, reason);
  }
}

async function checkTables(cwd: string): Promise<void> {
  const source = `${Deno.readTextFileSync(`${PROGRAMS}/orders.fd`)}$/* é€😀 */`;
  const header = await shell(cwd, "mkfldhdr32 Usysfl32 orders.fd; cat orders.fd.h");
  assertStringIncludes(header, `#define HANDLE ${9 << 25 | 2003} `);
  const windows = `\uFEFF${source.replaceAll("\n", "\r\n")}`;
  const utf16 = new Uint8Array(Uint16Array.from(windows.split(""), (c) => c.charCodeAt(0)).buffer);
  for (const saved of [utf16, utf16.map((_, i) => utf16[i ^ 1]!)]) {
    Deno.writeFileSync(`${cwd}/saved.fd`, saved);
    assertEquals(await shell(cwd, "mkfldhdr32 saved.fd; cat saved.fd.h"), `${header}\n/* é€😀 */`);
  }
  const go = await shell(cwd, "FIELDTBLS=saved.fd mkfldhdr -m1 -pubftab; cat saved.fd.go");
  assertStringIncludes(go, `package ubftab\n\nconst ORDER = ${10 << 25 | 2001} //`);
  Deno.removeSync(`${cwd}/saved.fd.go`);
  await assertRejects(() => shell(cwd, "mkfldhdr -m1 saved.fd"), Error, "-p PACKAGE");
}

async function checkDeclarations(cwd: string): Promise<void> {
  Deno.writeTextFileSync(
    `${cwd}/own_fields.c`,
    `#include <fml.h>
    #include <ubf.h>
    long Fchksum32(FBFR32 *buffer) { return 1; }
    char *Bboolco(char *expression) { return expression; }
    int main(void) {
      FBFR *buffer = Falloc(1, 1);
      LENGTH length;
      char *tree = Fboolco("1");
      return Ffind(buffer, 1, 0, &length) || !Bsubset(buffer, buffer) || !Fboolev(buffer, tree) ||
        Fchksum(buffer) != 1;
    }`,
  );
  await shell(cwd, "buildclient -o own_fields -f '-DLENGTH=FLDLEN own_fields.c'");
  await outputOf(["./own_fields"], cwd, { ASAN_OPTIONS: "detect_leaks=0" });
  const short = "cc -w -fsyntax-only -I prefix/include -DLENGTH=short own_fields.c";
  await assertRejects(() => shell(cwd, short), Error, "declare_it_as_FLDID_or_FLDLEN");
}

async function checkPortedMark(cwd: string): Promise<void> {
  const unmarked = await shell(
    cwd,
    `cd prefix/include; c++ -fsyntax-only -Wall -Werror -x c++ xatmi_ported.h &&
    for header in *.h; do cc -MM -MG $header | grep -q xatmi_ported || echo $header; done`,
  );
  const common = "atmi fml1632 fml32 tx ubf userlog xa xatmi".split(" ");
  assertEquals(
    unmarked.split(/\s+/).filter((name) => name && !/^(xatmi_|muster)/.test(name)).sort(),
    common.map((name) => `${name}.h`).sort(),
  );
  const symbols = await shell(cwd, "nm --defined-only prefix/lib/libxatmi.a");
  assertEquals(symbols.includes("xatmi_ported_program"), false);
}

export async function checkFields(cwd: string, test: Deno.TestContext): Promise<void> {
  await shell(cwd, "buildclient -o fields -f fields.c");
  await test.step("the calls behave as the vendors' do", async () => {
    await outputOf(["./fields", "1"], cwd, TABLES);
  });
  await test.step("embedded buffers travel as nested objects", () => checkCalls(cwd));
  await test.step("mkfldhdr reads every type and encoding", () => checkTables(cwd));
  await test.step("only the vendors' own headers mark a program", () => checkPortedMark(cwd));
  await test.step("a program's own functions link, but not its short lengths", async () => {
    await checkDeclarations(cwd);
  });
}
