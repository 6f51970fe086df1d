import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import { inputLines } from "../../../lib/cli/arguments/input_lines.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import { inFolder } from "../../support/in_folder.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { run, type Surroundings } from "../../support/cli_harness.ts";

const encode = (text: string) => new TextEncoder().encode(text);
const line = (key: string, value: unknown) => `${JSON.stringify({ key, value })}\n`;
const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, at) => line(`${prefix}${10_000 + at}`, at)).join("");

Deno.test("kv import and kv export", (test) =>
  inFolder(async (folder) => {
    await using cluster = new LocalCluster();
    const node = await cluster.found();
    const kv = (args: string[], given?: Surroundings) =>
      run(["kv", ...args, "--clusterip", node.address], given);
    const file = `${folder}/keys.jsonl`;

    await test.step("round-trip many pages and large values, without leased keys", async () => {
      const large = ["x", "y", "z"].map((key) => line(key, key.repeat(500_000))).join("");
      const text = line("a\né", { list: [null, 1.5, "😀"] }) + numbered("n/", 2_100) + large;
      await Deno.writeTextFile(file, text);
      assertEquals((await kv(["import", file])).out, "imported 2104 keys");
      await using lock = await node.lock("held");
      await node.kv.put("leased", 1, { lease: lock.lease.id });
      const { exported, leased } = JSON.parse((await kv(["export", `${file}.out`, "--json"])).out);
      assertEquals([exported, leased], [2_104, 1]);
      assert(await Deno.readTextFile(`${file}.out`) === text);
    });

    await test.step("entries of Consul and etcd are decoded, or refused if lossy", async () => {
      const consul = { key: "from/consul", flags: 0, value: "w6k=" };
      const etcd = { key: btoa("from/etcd"), create_revision: 2, mod_revision: 2, version: 1 };
      const importing = async (...entries: unknown[]) => {
        await Deno.writeTextFile(file, entries.map((each) => JSON.stringify(each)).join("\n"));
        return await kv(["import", file]);
      };
      assertEquals((await importing(consul, etcd)).out, "imported 2 keys");
      const { entries } = await node.kv.list("from/");
      assertEquals(entries.map(({ value }) => value), ["é", ""]);
      const refusals: [unknown, string][] = [
        [[consul], "jq -c '.[]'"],
        [{ header: {}, kvs: [etcd] }, "jq -c '.kvs[]'"],
        [{ ...consul, flags: 42 }, ".flags = 0"],
        [{ ...consul, value: "/w==" }, "not UTF-8"],
        [{ ...etcd, lease: 7 }, "has a lease"],
      ];
      for (const [entry, part] of refusals) {
        assertStringIncludes((await importing(entry)).err, part);
      }
    });

    await test.step("an export is a snapshot, unless it is live", async () => {
      for (const flags of [[], ["--live"]]) {
        await node.kv.delete("n/late");
        let text = "";
        const write = async (page: string) => {
          text += page;
          await node.kv.put("n/late", 1);
        };
        const sink = { write, finish: async () => {}, [Symbol.asyncDispose]: async () => {} };
        const machine = { replaceFile: () => Promise.resolve(sink) };
        await kv(["export", file, "--prefix", "n/", ...flags], { machine });
        assert(text === numbered("n/", 2_100) + (flags.length > 0 ? line("n/late", 1) : ""));
      }
    });

    await test.step("pipes work, and the last line for a key wins", async () => {
      await kv(["import", "-"], { input: line("twice", 1) + line("twice", 2) });
      assertEquals((await kv(["export", "--prefix", "twice"])).out, line("twice", 2).trim());
    });

    await test.step("a file with a bad line writes nothing", async () => {
      const huge = '{"key":"a","value":9007199254740993}';
      for (const bad of ['{"key":', "[]", '{"key":"a"}', line("$a", 1), line("", 1), huge]) {
        await Deno.writeTextFile(file, numbered("bad/", 150) + bad);
        const { code, err } = await kv(["import", file]);
        assertEquals(code, 2, err);
        assertStringIncludes(err, "Line 151 of");
      }
      assertEquals((await node.kv.list("bad/")).entries, []);
    });

    await test.step("a pipe with a bad line says how far it got", async () => {
      const { err } = await kv(["import", "-"], { input: `${numbered("bad/", 150)}oops` });
      assertStringIncludes(err, "Lines 1 to 100 were imported");
      assertEquals((await node.kv.list("bad/")).entries.length, 100);
    });

    await test.step("a terminal shows progress", async () => {
      await Deno.writeTextFile(file, numbered("p/", 200));
      let now = 0;
      const { err } = await kv(["import", file], {
        isTerminal: true,
        clock: { now: () => now += 600 },
      });
      assertStringIncludes(err, "import: 50 %, 100 keys");
    });
  }));

const linesOf = (chunks: Uint8Array[]) =>
  Array.fromAsync(inputLines(ReadableStream.from(chunks), "input"), ({ text }) => text);

Deno.test("input lines do not depend on chunks, line endings or a byte order mark", async () => {
  const lines = fc.array(fc.string({ unit: "grapheme" }).map((text) => JSON.stringify(text)));
  const [marks, ends] = [fc.constantFrom("", "\ufeff"), fc.constantFrom("\n", "\r\n", "\n \n")];
  const property = fc.asyncProperty(
    lines,
    marks,
    ends,
    fc.nat(60),
    async (texts, mark, end, at) => {
      const bytes = encode(mark + texts.join(end));
      assertEquals(await linesOf([bytes.subarray(0, at), bytes.subarray(at)]), texts);
    },
  );
  await fc.assert(property, { seed: 1 });
});

Deno.test("input that is not UTF-8, or has an endless line, is refused", async () => {
  await assertRejects(() => linesOf([Uint8Array.of(0xc3)]), UsageError, "not UTF-8");
  await assertRejects(() => linesOf(Array(7).fill(encode("x".repeat(1e6)))), UsageError, "is over");
});
