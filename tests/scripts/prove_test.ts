// Tests the runner behind `deno task prove`, which runs the proofs: the long end-to-end checks in
// `tests/prove`. Small Bash scripts stand in for them here.
import { assertEquals, assertMatch } from "@std/assert";
import { execSync } from "node:child_process";
import { checkoutId } from "../prove/runner/checkout.ts";
import { PROOFS } from "../prove/runner/proofs.ts";
import { runProof } from "../prove/runner/run.ts";
import { schedule } from "../prove/runner/schedule.ts";
import { inFolder, namesIn } from "../support/in_folder.ts";

/** Returns a function that runs a Bash script as a proof, and resolves to `OUTCOME: DETAIL`. */
function proverOf(folder: string, script: string) {
  Deno.writeTextFileSync(`${folder}/it.sh`, script);
  return async (proof: object, flags = {}) => {
    const { outcome, detail } = await runProof("it", { script: "it.sh", ...proof }, {
      scripts: folder,
      results: folder,
      isShort: false,
      resumes: true,
      timeoutMs: 60_000,
      signal: new AbortController().signal,
      hasCheckoutChanged: () => namesIn(folder).includes("changed"),
      ...flags,
    });
    return `${outcome}: ${detail.replace(folder, "")}`;
  };
}

Deno.test("a proof passes only if all its runs do, and resuming skips only passed proofs", () =>
  inFolder(async (folder) => {
    const prove = proverOf(folder, 'echo "exits with $1" >&2; exit "$1"');
    const needs = ["sh", "no-such-tool", "/no/such.h"];
    assertEquals(await prove({ needs }), "not run: needs no-such-tool, /no/such.h");
    const failing = { runs: ["0", "3", "0"], short: ["0"] };
    assertEquals(await prove(failing), "failed: /it.log");
    assertMatch(Deno.readTextFileSync(`${folder}/it.log`), /with 0\n.*\nexits with 3\n.*\n$/);
    assertEquals(await prove(failing, { isShort: true }), "passed: ");
    assertEquals(await prove(failing), "passed: earlier");
    assertEquals(await prove(failing, { resumes: false }), "failed: /it.log");
    assertEquals(await prove(failing), "failed: /it.log");
  }));

Deno.test("a proof does not pass if the checkout changes while it runs", () =>
  inFolder(async (folder) => {
    const prove = proverOf(folder, `touch ${folder}/changed`);
    assertEquals(await prove({}), "failed: the checkout has changed");
    assertEquals(await prove({}), "not run: the checkout has changed");
  }));

Deno.test("each edit of a checkout changes its id, also in an untracked file", () =>
  inFolder((folder) => {
    const after = (command: string) => {
      execSync(command, { cwd: folder, stdio: "ignore" });
      return checkoutId(folder);
    };
    const git = "git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false";
    const clean = after(
      `git init; mkdir lib; touch old table.md; git add old; ${git} commit -m first`,
    );
    assertMatch(clean, /^[\da-f]{12}$/);
    const edits = [
      "echo 1 > lib/new",
      "echo 2 > lib/new",
      "ln -s . lib/link",
      "echo 1 > old",
      "echo 2 > old",
    ];
    assertEquals(new Set([clean, ...edits.map(after)]).size, 6);
    assertEquals(after("rm lib/*; git checkout old"), clean);
    return Promise.resolve();
  }));

Deno.test("an interruption or the time limit ends a proof and its children", () =>
  inFolder(async (folder) => {
    await new Deno.Command("mkfifo", { args: [`${folder}/pipe`] }).output();
    const prove = proverOf(folder, `tail -f /dev/null > ${folder}/pipe & wait`);
    const interruption = new AbortController();
    const { signal } = interruption;
    const result = prove({}, { signal });
    // The pipe opens when the child has started, and ends when the child does.
    using pipe = await Deno.open(`${folder}/pipe`);
    interruption.abort();
    assertEquals(await pipe.read(new Uint8Array(1)), null);
    assertEquals(await result, "failed: interrupted");
    assertEquals(await prove({}, { signal }), "not run: interrupted");
    assertEquals(await prove({}, { timeoutMs: 20 }), "failed: timed out: /it.log");
  }));

Deno.test("a proof's own time limit replaces that of the short form", () =>
  inFolder(async (folder) => {
    const prove = proverOf(folder, 'exec sleep "$1"');
    const proof = { runs: ["0"], short: ["5"], shortTimeoutMs: 0 };
    assertEquals(await prove(proof, { isShort: true }), "failed: timed out: /it.log");
    assertEquals(await prove(proof), "passed: ");
  }));

Deno.test("an exclusive proof runs alone, and the others in parallel up to the limit", async () => {
  const shared = { script: "" };
  const exclusive = { script: "", isExclusive: true } as const;
  const proofs = Object.entries({ a: shared, X: exclusive, b: shared, Y: exclusive, c: shared });
  const running = new Set<string>();
  const starts: string[] = [];
  await schedule(proofs, 2, async (name) => {
    starts.push([...running.add(name)].join(""));
    await Promise.resolve();
    running.delete(name);
  });
  assertMatch(starts.join(), /^X,Y,a,ab,b?c$/);
});

Deno.test("an unknown proof name is refused, also after --", async () => {
  const main = import.meta.resolve("../prove/runner/main.ts");
  const args = ["run", "-A", main, "--", "no-such-proof"];
  assertEquals((await new Deno.Command(Deno.execPath(), { args }).output()).code, 2);
});

Deno.test("every file at the top of tests/prove is a proof or a measurement", () => {
  const directory = new URL("../prove/", import.meta.url).pathname;
  const measurements = ["idle.ts", "restart.ts", "state_scale.ts", "watched.ts"];
  const scripts = namesIn(directory).filter((name) => /\.(ts|sh)$/.test(name));
  const listed = new Set(Object.values(PROOFS).map(({ script }) => script));
  assertEquals(scripts, [...listed, ...measurements].sort());
});
