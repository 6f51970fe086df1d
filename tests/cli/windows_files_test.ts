import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { LocalFiles } from "../../lib/cli/commands/apps/local_files.ts";
import type { CommandContext } from "../../lib/cli/context.ts";
import { ProgressLine } from "../../lib/cli/terminal/mod.ts";
import { ClusterError } from "../../lib/base/core/mod.ts";
import { readFile, systemPorts } from "../../lib/base/io/mod.ts";
import { inFolder } from "../support/in_folder.ts";

/** A file after Windows PowerShell's `>>`. */
function appended(utf8: string, utf16: string): Uint8Array {
  return Buffer.concat([Buffer.from(utf8), Buffer.from(utf16, "utf16le")]);
}

Deno.test("a deploy reads PowerShell's .musterignore, and refuses one in two encodings", () =>
  inFolder(async (directory) => {
    const context = {
      readFile,
      ports: () => systemPorts(),
      environment: () => undefined,
      progress: (work: string) => new ProgressLine(undefined, performance, work),
    } as unknown as CommandContext;
    const file = JSON.stringify({ name: "shop", programs: { web: { command: "serve" } } });
    Deno.writeFileSync(`${directory}/services.json`, appended("", `\ufeff${file}\r\n`));
    for (const name of ["dist", "key.pem"]) Deno.writeTextFileSync(`${directory}/${name}`, "");
    const pack = async (ignored: Uint8Array) => {
      Deno.writeFileSync(`${directory}/.musterignore`, ignored);
      return (await LocalFiles.open(directory, context)).pack(new AbortController().signal);
    };
    const { entries } = await pack(appended("", "\ufeffdist\r\nkey.pem\r\n"));
    assertEquals(entries.map(([path]) => path), [".musterignore"]);
    await assertRejects(
      () => pack(appended("dist\n", "key.pem\r\n")),
      ClusterError,
      ".musterignore, line 2: not valid text; save the file as UTF-8",
    );
  }));
