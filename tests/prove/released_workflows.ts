/**
 * Workflows parked by earlier releases finish with the same results, in each language.
 *
 *     deno run -A tests/prove/released_workflows.ts [--short]
 *
 * A release's node and library park each workflow twice. The release finishes one copy, and this
 * version the other. Their results, actions and record names must match. The flows use the
 * instructions of tests/clients/workflow_cases.ts. Needs Go, Python and git's history.
 * `--short` tries only the last release.
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import type { Json } from "../../lib/mod.ts";
import { MAIN } from "../support/child.ts";
import { ClientProgram } from "../support/clients/client_program.ts";
import { flowHandler } from "../support/clients/workflow_driver.mjs";
import { inFolder } from "../support/in_folder.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { LAST_RELEASE, mainOf, type Release } from "../support/release.ts";
import { FOUND, start, type VersionedNode } from "../support/versioned_node.ts";

const TOP = new URL("../../", import.meta.url).pathname;
const WAIT = { timeoutMs: 60_000, pollMs: 50 };
const DRIVERS = "tests/clients/library";
const LANGUAGES = ["TypeScript", "Python", "asyncio", "Go"] as const;
const GO_ON = ["wait", "approval", "go"];
const NAP = ["sleep", "nap", 0];
const mail = (body: string): Json => ["send", "mail", body];

const FLOWS: Record<string, Json> = {
  repeated: [mail("a"), NAP, mail("b"), GO_ON, mail("c"), NAP],
  names: [["step", "x#2"], ["step", "x"], ["step", "__proto__"], GO_ON, ["step", "x"]],
  nested: [["outer", "signup", [mail("welcome")]], GO_ON, ["step", "close"]],
  attempts: [["step", "flaky", 2], ["try", [["step", "bad", 2]], [["step", "undo"]]], GO_ON],
  children: [["children", "parts", [mail("part")], [["step", "bad part"]]], GO_ON],
  parallel: [["all", [GO_ON, ["step", "late"]], [["step", "early"]]]],
  cancelled: [["step", "book"], ["try", [GO_ON], [["step", "refund"]]]],
};

/** Releases without notes gave wrong results for these. */
const FLOWS_WITH_NOTES: Record<string, Json> = {
  "key reuse": [["try", [mail("flaky item")], []], mail("d"), GO_ON, mail("e")],
  "inner keys": [["outer", "invite", [mail("f"), mail("g")]], GO_ON, mail("h")],
  "failure replay": [["try", [["step", "flaky card"]], [["step", "voucher"]]], GO_ON],
  "saved error": [["declined", "declined"], GO_ON],
  retraction: [["try", [["step", "flaky charge"]], [NAP, ["throw"]]], GO_ON],
  rerun: [["original", "bad original", []], NAP, GO_ON],
};

/** A node, and the libraries of its version. */
interface Version {
  readonly node: VersionedNode;
  readonly token: string;
  readonly sources: string;
  readonly goDriver: string;
}

/** A queue with one job for each flow. "bad…" steps always fail, and "flaky…" steps once. */
class Workflows {
  readonly #name = `flows-${crypto.randomUUID()}`;
  readonly #actions: string[] = [];

  constructor(readonly language: typeof LANGUAGES[number], readonly flows: Record<string, Json>) {}

  async park(version: Version): Promise<void> {
    const queue = version.node.client.queue(this.#name);
    await queue.create({ attempts: 2, backoffMs: 0 });
    await using _worker = await this.#work(version);
    for (const [id, flow] of Object.entries(this.flows)) await queue.put(flow, { id });
    for (const id of Object.keys(this.flows)) {
      await until(async () => (await queue.steps(id)).some(({ type }) => type === "wait"), WAIT);
    }
  }

  async finish(version: Version): Promise<{ results: Json[]; actions: string[]; records: Json[] }> {
    const queue = version.node.client.queue(this.#name);
    const [results, records]: [Json[], Json[]] = [[], []];
    this.#actions.sort(); // The jobs have run concurrently so far.
    await using _worker = await this.#work(version);
    for (const id of Object.keys(this.flows)) {
      assertEquals((await queue.job(id)).state, "waiting", id);
      if (id === "cancelled") {
        await queue.cancel(id);
        await until(async () => (await queue.job(id)).state === "cancelled", WAIT);
      } else {
        await queue.signal(id, "go", "yes");
        results.push(await queue.result(id, { timeoutMs: 60_000 }));
      }
      records.push((await queue.steps(id)).map((each) => "name" in each ? each.name : each.type));
    }
    return { results, actions: this.#actions, records };
  }

  #act(step: string): string {
    const isFirst = !this.#actions.includes(step);
    this.#actions.push(step);
    if (step.startsWith("bad") || (step.startsWith("flaky") && isFirst)) throw new Error(step);
    return step;
  }

  async #work({ node, token, sources, goDriver }: Version): Promise<AsyncDisposable> {
    await using stack = new AsyncDisposableStack();
    stack.use(await node.client.offer({ [this.#name]: (step) => this.#act(String(step)) }));
    if (this.language === "TypeScript") {
      stack.use(node.client.queue(this.#name).work(flowHandler(node.client), { onFailure() {} }));
      return stack.move();
    }
    const client = this.language === "Go"
      ? [goDriver]
      : ["python3", "-B", `${sources}/${DRIVERS}/driver.py`];
    const env = {
      MUSTER_TOKEN: token,
      PYTHONPATH: `${sources}/scripts/clients/python`,
      ...this.language === "asyncio" && { ASYNCIO: "1" },
    };
    const language = { name: this.language, interpreter: "", worker: [], client, env };
    const program = stack.use(new ClientProgram(language, [node.address]));
    const stopped = program.do("work", [this.#name, 1, 5_000, true]);
    stack.defer(async () => void await Promise.all([program.do("stop", [this.#name]), stopped]));
    return stack.move();
  }
}

/** Unpacks a release's libraries and drivers, with the handlers of 5bc46062 for all flows. */
async function unpack(commit: Release, directory: string): Promise<void> {
  const script =
    `git archive ${commit} scripts/clients/go scripts/clients/python ${DRIVERS} | tar -xC "$0" &&
    git archive 5bc46062 '${DRIVERS}/*workflow_driver.*' | tar -xC "$0"`;
  await outputOf(["sh", "-c", script, directory], TOP);
}

async function versionOf(
  node: VersionedNode,
  sources: string,
  directory: string,
): Promise<Version> {
  const goDriver = `${directory}/driver`;
  await outputOf(
    ["go", "build", "-buildvcs=false", "-o", goDriver, "."],
    `${sources}/${DRIVERS}/go`,
  );
  const token = (await Deno.readTextFile(`${directory}/data/admin.token`)).trim();
  return { node, token, sources, goDriver };
}

const releases = [
  { commit: "0c841ad3", hasNotes: false },
  { commit: "5bc46062", hasNotes: true },
  { commit: "e6320a33", hasNotes: true },
  { commit: "cdff3962", hasNotes: true },
  { commit: "82234e66", hasNotes: true },
  { commit: "4e32e387", hasNotes: true },
] as const;
for (const { commit, hasNotes } of Deno.args.includes("--short") ? releases.slice(-1) : releases) {
  await inFolder(async (directory) => {
    const flows = { ...FLOWS, ...hasNotes && FLOWS_WITH_NOTES };
    const cases = [];
    await unpack(commit, directory);
    {
      await using node = await start(await mainOf(commit), `${directory}/data`, ...FOUND);
      const released = await versionOf(node, directory, directory);
      for (const language of LANGUAGES) {
        const [control, parked] = [new Workflows(language, flows), new Workflows(language, flows)];
        await Promise.all([control.park(released), parked.park(released)]);
        cases.push({ parked, expected: await control.finish(released) });
      }
    }
    await using node = await start(MAIN, `${directory}/data`);
    const current = await versionOf(node, TOP, directory);
    for (const { parked, expected } of cases) {
      assertEquals(expected.results[0], ["a", null, "b", { value: "yes" }, "c", null]);
      if (commit === LAST_RELEASE) {
        // A mixed cluster needs this version to name its steps and notes as the release does.
        const fresh = new Workflows(parked.language, flows);
        await fresh.park(current);
        assertEquals(await fresh.finish(current), expected);
      }
      // Last, so that TypeScript's library has seen the errors' classes, as the control's had.
      assertEquals(await parked.finish(current), expected);
      console.log(`${commit}, ${parked.language}: ${expected.records.length} workflows match`);
    }
  });
}
