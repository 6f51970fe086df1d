import { Buffer } from "node:buffer";
import { deflateSync, inflateSync } from "node:zlib";
import { assertEquals } from "@std/assert";
import type { JsonObject, Node } from "../../lib/mod.ts";
import { isInstalled } from "../support/is_installed.ts";
import { LocalCluster } from "../support/local_cluster.ts";

const EXAMPLES = new URL("../../scripts/clients/examples/", import.meta.url).pathname;
/** In the checkout, Deno resolves `@muster/muster` without an installed package. */
const DENO = [Deno.execPath(), "run", "--no-prompt"];

/** Runs an example on a node. */
function serve(node: Node, name: string, ...command: string[]): Promise<unknown> {
  return node.serve(name, { command, cwd: EXAMPLES, concurrency: 4 });
}

Deno.test({
  name: "the examples greet, each in its language",
  ignore: !isInstalled("jq"),
  async fn() {
    await using cluster = new LocalCluster();
    const greeters = { "Python": ["python3", "-B"], "JavaScript": DENO, "the shell": ["sh"] };
    const files = ["greeter.py", "greeter.mjs", "greeter.sh"];
    for (const [language, interpreter] of Object.entries(greeters)) {
      await using node = await cluster.found();
      await serve(node, "greet", ...interpreter, files.shift() ?? "");
      assertEquals(await node.call("greet", "Ada"), `Hello Ada, says ${language}`);
    }
  },
});

Deno.test("the album has its thumbnails made by another service, in one call each", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await serve(node, "thumbnail", "python3", "-B", "thumbnailer.py");
  await serve(node, "album", ...DENO, "album.mjs");
  const colour = [200, 100, 51];
  const images = [plainPng(100, 50, colour), "none"];
  const [small, broken] = await node.call("album", { images, size: 10 }, {
    timeoutMs: 20_000,
  }) as JsonObject[];
  assertEquals([small?.["size"], broken?.["code"]], [[10, 5], "HANDLER_FAILED"]);
  const pixels = Array.from({ length: 10 }, () => colour).flat();
  assertEquals([...rowsOf(small?.["png"] as string)].slice(0, 31), [0, ...pixels]);
});

/** A PNG of one colour, as base64, of which each row has another of the five filters. */
function plainPng(width: number, height: number, colour: number[]): string {
  const rows = Array.from({ length: height }, (_, row) => {
    const filter = row % 5;
    // Of its first pixel the filter foretells half, or all; of the others all.
    const first = colour.map((value) => filter < 2 ? value : filter === 3 ? (value + 1) >> 1 : 0);
    const others = filter === 0 ? colour : [0, 0, 0];
    return [filter, ...first, ...Array.from({ length: width - 1 }, () => others).flat()];
  });
  const head = Buffer.from([0, 0, 0, width, 0, 0, 0, height, 8, 2, 0, 0, 0]);
  const chunks = { IHDR: head, IDAT: deflateSync(Uint8Array.from(rows.flat())), IEND: Buffer.of() };
  const parts = Object.entries(chunks).flatMap(([kind, data]) => {
    const [length, checksum] = [Buffer.alloc(4), Buffer.alloc(4)];
    length.writeUInt32BE(data.length);
    return [length, Buffer.from(kind), data, checksum];
  });
  return Buffer.concat([Buffer.from("\x89PNG\r\n\x1a\n", "latin1"), ...parts]).toString("base64");
}

/** The rows of such an image, each behind the number of its filter. */
function rowsOf(png: string): Uint8Array {
  const bytes = Buffer.from(png, "base64");
  const at = bytes.indexOf("IDAT");
  return inflateSync(bytes.subarray(at + 4, at + 4 + bytes.readUInt32BE(at - 4)));
}
