import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import fc from "fast-check";
import { readdirSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import MANIFEST from "../../package.json" with { type: "json" };
import {
  architectureOf,
  assemblePackage,
  DENO_VERSION,
  embedProgram,
  obtainPackage,
} from "../../lib/cli/package/mod.ts";
import { packTar, unpackTar } from "../../lib/cli/package/tar.ts";
import { buildServerBundle } from "../../scripts/package/server_bundle.ts";
import { Child } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { builtModules, installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";

const OWN = architectureOf(Deno.build.arch)!;
const OTHER = OWN === "x64" ? "arm64" : "x64";
const ON_LINUX = { ignore: Deno.build.os !== "linux" };

Deno.test("an archive reads back as written, and a truncated one is refused", () => {
  const entry = fc.tuple(fc.stringMatching(/^\w{1,9}(\/\w{1,9}){0,3}$/), fc.nat(4), fc.nat(1));
  for (const entries of fc.sample(fc.array(entry, { minLength: 1 }), { seed: 1, numRuns: 100 })) {
    const files = new Map(
      entries.map(([path, a, b]) => [path, new Uint8Array(256 * a + b).fill(a)]),
    );
    const archive = packTar(files, () => false);
    assertEquals([...unpackTar(archive)].map(([path, bytes]) => [path, new Uint8Array(bytes)]), [
      ...files,
    ]);
    assertThrows(() => unpackTar(gzipSync(gunzipSync(archive).subarray(0, -1_025))));
  }
});

Deno.test(
  "the package runs through a link without any variable, and rebuilds itself",
  ON_LINUX,
  () =>
    inFolder(async (folder) => {
      assertEquals(DENO_VERSION, MANIFEST.optionalDependencies["@deno/linux-x64-glibc"]);
      const bundle = `${await installedPackage()}/node_modules/@muster/muster/dist/bundle`;
      const { bytes, build, sha256 } = await assemblePackage(OWN, bundle);
      const [file, top] = [`${folder}/package.tar.gz`, `${folder}/muster-${build}`];
      await Deno.writeFile(file, bytes);
      await outputOf(["tar", "xzf", file], folder);
      assertMatch(Deno.readTextFileSync(`${top}/licenses/npm.txt`), /^== hono .*\s+MIT/m);
      assert(Deno.statSync(`${top}/systemd/muster.service`).isFile);
      await Deno.symlink(`muster-${build}/bin/muster`, `${folder}/a link`);
      const flags = [
        "--secure",
        "--makeMasterOnError",
        "--myport",
        "0",
        "--data",
        `${folder}/data`,
      ];
      const node = new Child(["env", "-i", `${folder}/a link`, ...flags]);
      await node.printed(/grants full access/).finally(() => node.signal("SIGTERM"));
      assertEquals((await node.ended()).code, 0);
      assertEquals((await assemblePackage(OWN, `${top}/lib`, top)).sha256, sha256);

      assertEquals((await obtainPackage(OWN, { files: [file] })).build, build);
      await assertRejects(
        () => obtainPackage(OTHER, { files: [file] }),
        Error,
        "another architecture",
      );
      await Deno.truncate(file, 1_000_000);
      await assertRejects(() => obtainPackage(OWN, { files: [file] }), Error, "--package takes");
    }),
);

Deno.test("a build ships no path in Deno's cache, and no token of its registry", () =>
  inFolder(async (folder) => {
    const bundle = `${folder}/bundle`;
    await buildServerBundle(bundle, await builtModules());
    const scripts = readdirSync(bundle, { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith(".js"));
    const hasCachePath = (path: string) =>
      /\/npm\/\S+\/\d+\.\d+\.\d+/.test(Deno.readTextFileSync(`${bundle}/${path}`));
    assertEquals(scripts.filter(hasCachePath), []);

    const embedded = (registry: string) => {
      embedProgram(folder, bundle, registry);
      return Deno.readTextFileSync(`${folder}/registry.txt`);
    };
    assertEquals(embedded("https://mirror.example/"), "https://mirror.example/");
    assertEquals(embedded("https://mirror.example/token/"), "");
    assertEquals(embedded("https://ada:token@mirror.example/"), "");
  }));

Deno.test(
  "a downloaded Deno with the wrong checksum is refused",
  ON_LINUX,
  () =>
    inFolder(async (folder) => {
      const archive = packTar(new Map([["package/deno", new Uint8Array(9)]]), () => true);
      await Deno.writeFile(`${folder}/deno.tgz`, archive);
      await Deno.writeTextFile(`${folder}/npm`, `#!/bin/sh\n/bin/cp ${folder}/deno.tgz .`, {
        mode: 0o755,
      });
      const module = import.meta.resolve("../../lib/cli/package/deno_binary.ts");
      const code = `await (await import("${module}")).denoBinary("${OTHER}")`;
      const run = () => outputOf([Deno.execPath(), "eval", code], ".", { PATH: folder });
      await assertRejects(run, Error, "has the wrong checksum");
    }),
);

Deno.test(
  "a Deno that is newer than npm's cached list of versions is downloaded",
  ON_LINUX,
  () =>
    inFolder(async (folder) => {
      const name = `@deno/linux-${OTHER}-glibc`;
      const manifest = new TextEncoder().encode(JSON.stringify({ name, version: DENO_VERSION }));
      const archive = packTar(new Map([["package/package.json", manifest]]), () => false);
      let version = "1.0.0";
      await using registry = Deno.serve(
        { hostname: "127.0.0.1", port: 0, onListen() {} },
        ({ url }) => {
          if (url.endsWith(".tgz")) return new Response(new Uint8Array(archive));
          const dist = { tarball: new URL("/deno.tgz", url) };
          return Response.json({ name, versions: { [version]: { name, version, dist } } });
        },
      );
      const env = {
        npm_config_registry: `http://127.0.0.1:${registry.addr.port}`,
        npm_config_noproxy: "127.0.0.1",
        npm_config_cache: folder,
      };
      const module = import.meta.resolve("../../lib/cli/package/deno_binary.ts");
      const code = `await (await import("${module}")).denoBinary("${OTHER}")`;
      const run = () => outputOf([Deno.execPath(), "eval", "--no-config", code], folder, env);
      await assertRejects(run, Error, "ETARGET");
      version = DENO_VERSION;
      // The checksum error proves that the fake package was downloaded this time.
      await assertRejects(run, Error, "has the wrong checksum");
    }),
);
