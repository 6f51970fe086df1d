/** Tests what `mounts`, `seed` and build options accept, and what a deploy uploads for them. */
import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { SystemClock } from "../../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { buildArgumentsOf } from "../../../../lib/cli/commands/apps/build_arguments.ts";
import {
  type Application,
  keptPathsOf,
  readApplication,
} from "../../../../lib/hosting/apps/config/mod.ts";
import { pack } from "../../../../lib/hosting/apps/files/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";

const CREATE_PROJECT = `mkdir conf db; touch .env image.tar main conf/a conf/key db/rows
ln -s conf current; ln -s loop loop; ln -s /absent out`;
const SECRET = { secret: "KEY" };

interface Case {
  readonly mounts?: object;
  readonly volume?: object;
  readonly image?: object;
  /** Matches the uploaded paths, or the error. */
  readonly expected: RegExp;
}

const CASES: readonly Case[] = [
  { mounts: { "/a": "./conf/a", "/key": SECRET }, expected: /^conf conf\/a$/ },
  { mounts: { "/a": "current/a" }, expected: /^conf conf\/a current$/ },
  {
    mounts: { "/app": ".", "/app/conf/key": SECRET, "/app/out": "main" },
    volume: { path: "/app/db/" },
    expected: /^conf conf\/a current loop main$/,
  },
  {
    mounts: { "/data/key": SECRET },
    volume: { path: "/data", seed: "current" },
    expected: /^conf conf\/a current$/,
  },
  { mounts: { "/a": ".env" }, expected: /names \.env, which is left out.*"secret".*!\.env/ },
  { mounts: { "/a": "main/typo" }, expected: /does not exist/ },
  { mounts: { "/a": "loop" }, expected: /too many links/ },
  { mounts: { "/a": "out" }, expected: /leaves the release/ },
  { mounts: { "/a": "main", "/a/b": "main" }, expected: /must be a directory/ },
  { mounts: { "/a": "conf/../../a" }, expected: /must be inside/ },
  { mounts: { "/a": "/etc/a" }, expected: /must be inside/ },
  { mounts: { "main": "/a" }, expected: /expected an absolute path/ },
  { mounts: { "/a/../proc/a": "main" }, expected: /the sandbox needs/ },
  { mounts: { "/a": "main", "/a/": "db" }, expected: /another mount/ },
  { mounts: { "/a": SECRET, "/a/b": "main" }, expected: /a secret is a file/ },
  { mounts: { "/a": { secret: "pass word" } }, expected: /^(?!.*pass word).*check "\/a"/ },
  { mounts: { "/a": { secret: "MUSTER_REGISTRY_LOGIN" } }, expected: /No program gets/ },
  { mounts: { "/a": "db" }, volume: { path: "/a" }, expected: /use "seed"/ },
  { volume: { path: "/a", seed: "main" }, expected: /must be a directory/ },
  { volume: { path: "/a", seed: ".." }, expected: /expected a directory inside/ },
  { volume: { path: "/a", seed: "db", source: "/mnt/a" }, expected: /never filled/ },
  { image: { archive: "image.tar", target: "a" }, expected: /need "dockerfile"/ },
  { image: { dockerfile: "Dockerfile", args: { A: 1 } }, expected: /in quotes/ },
];

function applicationOf(
  { mounts = {}, volume, image = { archive: "image.tar" } }: Case,
): Application {
  const volumes = volume ? { data: volume } : {};
  return readApplication({ name: "shop", image, volumes, programs: { web: { mounts } } });
}

Deno.test("a deploy uploads only what mounts and seeds show, or says why it cannot", () =>
  inFolder(async (directory) => {
    new Deno.Command("sh", { args: ["-ec", CREATE_PROJECT], cwd: directory }).outputSync();
    const options = { files: SYSTEM_FILES, clock: new SystemClock(), directory, ignored: "" };
    const uploaded = async (each: Case) => {
      const { entries } = await pack({ ...options, application: applicationOf(each) });
      return entries.map(([path]) => path).join(" ");
    };
    for (const each of CASES) assertMatch(await uploaded(each).catch(String), each.expected);
  }));

Deno.test("a mount covers a VOLUME only for the program that has it", () => {
  const programs = { web: { mounts: { "/a": "a" } }, jobs: { mounts: { "/a/b": "b" } } };
  const kept = ["web", "jobs"]
    .map((name) => keptPathsOf({ programs }, name, ["/a", "/a/b", "/a/b/c"]));
  assertEquals(kept, [[], ["/a"]]);
});

Deno.test("build arguments from variables are in no flag, and do not configure the builder", () => {
  const environment = new Map([["A", "own"], ["B", "own"], ["HOME", "/home"], [
    "MUSTER_TOKEN",
    "t",
  ]]);
  const variables = { A: "given", DOCKER_HOST: "other", LD_PRELOAD: "a.so" };
  const build = (args: Record<string, string | null>) =>
    buildArgumentsOf({ args }, variables, (name) => environment.get(name));
  assertEquals(build({ A: null, B: null, HOME: null, PATH: "/opt" }), {
    flags: ["A", "B", "HOME", "PATH=/opt"].flatMap((each) => ["--build-arg", each]),
    secrets: { A: "given", B: "own", HOME: "/home" },
  });
  assertThrows(() => build({ C: null }), Error, "C has no value");
  for (const name of ["DOCKER_HOST", "LD_PRELOAD", "MUSTER_TOKEN"]) {
    assertThrows(() => build({ [name]: null }), Error, "configure the builder");
  }
});
