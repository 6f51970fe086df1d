// Each release's own program writes the data, so no private key is committed and none expires.
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { connect } from "../../lib/mod.ts";
import { Child, MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";

const FOUND = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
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

async function refuses(child: Child, reason: RegExp) {
  const { code, err } = await child.ended();
  assertNotEquals(code, 0);
  assertMatch(err, reason);
}

for (
  const [commit, isSecured] of [
    ["9ed6436e", false],
    ["be12f763", false],
    ["be12f763", true],
  ] as const
) {
  const name = `${isSecured ? "secured" : "plain"} data of ${commit} opens whole, and rolls back`;
  Deno.test(name, { ignore: !HAS_RELEASES }, () =>
    inFolder(async (dir) => {
      const [first, previous] = [await mainOf("9ed6436e"), await mainOf("be12f763")];
      const secure = isSecured ? ["--secure", ...FOUND] : [];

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
      const restore = (main: string, backup: string, data: string) =>
        muster(main, dir, "restore", `${dir}/${backup}`, "--data", `${dir}/${data}`);

      {
        await using node = await start(await mainOf(commit), "data", ...isSecured ? secure : FOUND);
        await node.run("kv", "put", "values", JSON.stringify(VALUES));
        await node.run("backup", `${dir}/old.backup`);
      }
      {
        await using node = await start(MAIN, "data");
        await node.expectValues();
        await node.run("backup", `${dir}/new.backup`);
      }
      await refuses(muster(first, dir, "--myport", "0", "--data", `${dir}/data`), /its format/);
      if (isSecured) await refuses(restore(first, "new.backup", "open"), /unknown chunk/);
      await succeeds(restore(MAIN, "old.backup", "deep/restored"));
      // That release lists every ancestor of the directory that it restores into.
      await succeeds(
        muster(previous, "/", "restore", `${dir}/new.backup`, "--data", `${dir}/back`),
      );
      for (
        const [main, data, flags] of [
          [previous, "data", []],
          [MAIN, "deep/restored", secure],
          [previous, "back", secure],
        ] as const
      ) {
        await using node = await start(main, data, ...flags);
        await node.expectValues();
      }
    }));
}
