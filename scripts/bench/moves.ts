/**
 * How long clients wait while a volume without a standby moves. It needs root, rsync and
 * bubblewrap, and room for the volume twice. `docs/reference/benchmarks.md` has the method.
 *
 *     deno run -A scripts/bench/moves.ts [--megabytes 5000] [--files 20000]
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { assert } from "@std/assert";
import { outputOf } from "../../tests/support/output_of.ts";
import { typeOn, until } from "../../tests/prove/support/host_nodes.ts";
import { NetworkLab } from "../../tests/prove/support/network_lab.ts";
import { StandbySite, Writer } from "./standby_site.ts";
import { layOut, whole } from "./table.ts";

const SMALL_FILE_BYTES = 50_000;
/** Rows of 1 kB in the database for each small file, which makes it a tenth of their size. */
const ROWS_PER_FILE = 5;
/** The size of each file that brings the volume to the wanted size. */
const LARGE_FILE_MEGABYTES = 50;
/** The time that the client writes before the move. */
const WARM_UP_MS = 2_000;

/** Adds large files until the volume has that size, and returns the size that it then has. */
async function fill({ volume }: StandbySite, megabytes: number): Promise<number> {
  let filled = parseInt(await outputOf(["du", "-s", "--block-size=MB", "."], volume));
  for (; filled < megabytes; filled += LARGE_FILE_MEGABYTES) {
    await Deno.writeFile(`${volume}/large-${filled}`, randomBytes(LARGE_FILE_MEGABYTES * 1e6));
  }
  await outputOf(["sync", "-f", "."], volume);
  return filled;
}

async function measure(megabytes: number, files: number): Promise<string> {
  const contents = { files, fileBytes: SMALL_FILE_BYTES, rows: files * ROWS_PER_FILE };
  await using site = new StandbySite(await NetworkLab.enter(), contents);
  await site.start();
  const filled = await fill(site, megabytes);
  await using writer = new Writer(site.laptop);
  await delay(WARM_UP_MS);
  const startedAt = performance.now();
  await typeOn(site.laptop, "muster volume move bench/files grace");
  const movedAt = performance.now();
  await until("the new holder accepts writes", () => writer.acknowledged > movedAt);
  return layOut([
    [`a move of ${whole(filled)} MB, with ${whole(files)} small files`, "measured", "target"],
    ["slowest request, with the program's start, ms", whole(writer.slowestMs), "5,000"],
    ["failed requests", whole(writer.failures), "0"],
    ["the whole command, ms", whole(movedAt - startedAt)],
  ]);
}

if (import.meta.main) {
  const options = {
    megabytes: { type: "string", default: "5000" },
    files: { type: "string", default: "20000" },
  } as const;
  const { megabytes, files } = parseArgs({ args: Deno.args, options }).values;
  assert([megabytes, files].every((each) => /^[1-9]\d*$/.test(each)), "Flags take integers");
  console.log(await measure(Number(megabytes), Number(files)));
}
