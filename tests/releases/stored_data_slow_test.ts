// Each release's own program writes the data, so no private key is committed and none expires.
import { assertEquals } from "@std/assert";
import { connect } from "../../lib/mod.ts";
import { Child, MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FOUND, FOUND_PLAIN } from "../support/versioned_node.ts";

const VALUES = { text: "grüße \u0000", list: [1, 2.5, null], nested: { a: { b: true } } };

/** Runs a version with access to one directory, and not to that directory's parent. */
function muster(main: string, dir: string, ...args: string[]) {
  const access = ["--allow-net", `--allow-read=${dir}`, `--allow-write=${dir}`];
  return new Child([Deno.execPath(), "run", "--quiet", ...access, main, ...args]);
}

async function succeeds(child: Child) {
  const { code, err } = await child.ended();
  assertEquals(code, 0, err);
}

for (
  const [commit, isSecured] of [
    ["9ed6436e", false],
    ["be12f763", false],
    ["be12f763", true],
  ] as const
) {
  const name = `${isSecured ? "secured" : "plain"} data of ${commit} opens whole`;
  Deno.test(name, { ignore: !HAS_RELEASES }, () =>
    inFolder(async (dir) => {
      const found = isSecured ? FOUND : FOUND_PLAIN;

      /** Starts a node; disposing of it is a crash, which leaves a write-ahead log behind. */
      async function start(main: string, data: string, ...flags: string[]) {
        const node = muster(main, dir, "--myport", "0", "--data", `${dir}/${data}`, ...flags);
        const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
        if (flags.includes("--secure")) await node.printed(/admin\.token/);
        const token = isSecured ? Deno.readTextFileSync(`${dir}/${data}/admin.token`).trim() : "";
        const at = ["--clusterip", address, ...isSecured ? ["--token", token] : []];
        return {
          run: (...args: string[]) => succeeds(muster(main, dir, ...args, ...at)),
          async expectValues() {
            await using client = await connect({ clusterip: [address], ...token && { token } });
            assertEquals((await client.kv.get("values"))?.value, VALUES);
          },
          [Symbol.asyncDispose]: () => node.kill(),
        };
      }

      {
        await using node = await start(await mainOf(commit), "data", ...found);
        await node.run("kv", "put", "values", JSON.stringify(VALUES));
        await node.run("backup", `${dir}/old.backup`);
      }
      const restored = `${dir}/deep/restored`;
      await succeeds(muster(MAIN, dir, "restore", `${dir}/old.backup`, "--data", restored));
      for (
        const [data, flags] of [["data", []], ["deep/restored", isSecured ? FOUND : []]] as const
      ) {
        await using node = await start(MAIN, data, ...flags);
        await node.expectValues();
      }
    }));
}
