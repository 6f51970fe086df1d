import { assertEquals, assertStringIncludes } from "@std/assert";
import FLAGS from "../../scripts/package/npm/deno_flags.json" with { type: "json" };

const DISK = new URL("../../lib/base/io/disk/mod.ts", import.meta.url);
const COPY = `import { readFile, replaceFile } from "${DISK}";
  await using file = await replaceFile(Deno.args[1]);
  await file.write(await readFile(Deno.args[0]));
  await file.finish();`;

Deno.test({
  name: "with the packages' permissions, a file argument may name stdin, stdout or a pipe",
  ignore: Deno.build.os !== "linux",
  async fn() {
    const program = [Deno.execPath(), "run", "--quiet", "--no-config", ...FLAGS.permissions];
    const script = `set -e; export NO_COLOR=1
      echo 1 | "$@" /dev/stdin /dev/stdout
      "$@" /dev/fd/0 /dev/fd/1 <<< 2
      "$@" <(echo 3) /dev/stderr 2>&1
      "$@" /dev/fd/3 /dev/stdout 3< "$1"`;
    const copy = `data:text/typescript,${encodeURIComponent(COPY)}`;
    const args = ["-c", script, "bash", ...program, copy];
    const { stdout, stderr } = await new Deno.Command("bash", { args }).output();
    const [out, err] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
    assertEquals(out, "1\n2\n3\n", err);
    assertStringIncludes(err ?? "", "name a regular file, a pipe or /dev/stdin");
  },
});
