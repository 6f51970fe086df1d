import { assertEquals } from "@std/assert";

/** The packages of npm that `main.ts` may ever load; `@peculiar` is what `asn1js` rests on. */
const NEEDED = [
  "@peculiar",
  "asn1js",
  "deno-std",
  "fast-string-truncated-width",
  "fast-string-width",
  "hono",
  "leven",
  "preact",
  "uplot",
];

/** What Deno prints of a command. */
async function deno(args: string[], env: Record<string, string> = {}): Promise<string> {
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args,
    env: { ...env, NO_COLOR: "1" },
  }).output();
  assertEquals(code, 0, new TextDecoder().decode(stderr));
  return new TextDecoder().decode(stdout);
}

Deno.test("a new user's first start downloads what the program needs, and none of our tools", async () => {
  const { npmCache } = JSON.parse(await deno(["info", "--json"]));
  const folder = await Deno.makeTempDir({ prefix: "muster-first-" });
  try {
    // Nothing else is there to be had, so whatever it wanted beside would be an error.
    for await (const { name: registry } of Deno.readDir(npmCache)) {
      const to = `${folder}/npm/${registry}`;
      await Deno.mkdir(to, { recursive: true });
      const packages = NEEDED.map((name) => `${npmCache}/${registry}/${name}`);
      await new Deno.Command("cp", { args: ["-r", ...packages, to] }).output();
    }
    const args = ["run", "--no-prompt", "--cached-only", "--allow-net", "main.ts", "version"];
    const version = await deno(args, { DENO_DIR: folder });
    assertEquals(version.startsWith("muster "), true, version);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
