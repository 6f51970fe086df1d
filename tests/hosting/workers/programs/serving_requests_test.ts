import { assertEquals, assertMatch } from "@std/assert";
import { ClusterError, type Json } from "../../../../lib/base/core/mod.ts";
import { LOG_ANSWER_LINES, LOG_WAIT_MS } from "../../../../lib/hosting/workers/limits.ts";
import { WorkerLogs } from "../../../../lib/hosting/workers/programs/worker_logs.ts";
import {
  answerServing,
  type OperatedPrograms,
} from "../../../../lib/hosting/workers/programs/serving_requests.ts";
import { SERVING_SERVICE } from "../../../../lib/hosting/workers/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** A member that runs `web` and `mail`, both of the group `shop`, and what they were told. */
function running(logs = {} as WorkerLogs) {
  const told: string[] = [];
  const programOf = (name: string) => ({
    orderForGood: (order: string) => {
      told.push(`${order} ${name}`);
      return Promise.resolve();
    },
    scale: (workers: string) => void told.push(`scale ${name} ${workers}`),
    view: () => ({ program: name }),
  });
  const all = new Map(["web", "mail"].map((name) => [name, programOf(name)]));
  const programs = {
    find: (name: string) => {
      const found = all.get(name);
      if (found === undefined) throw new ClusterError("BAD_REQUEST", `no program "${name}"`);
      return found;
    },
    findGroup: () => [...all.values()],
    views: () => Promise.resolve([...all.keys()]),
    groups: () => ["shop"],
  };
  const ask = async (request: Json): Promise<unknown> =>
    await answerServing(
      programs as unknown as OperatedPrograms,
      logs,
      SERVING_SERVICE.parse(request),
    );
  return { told, ask };
}

Deno.test("programs are listed, controlled and scaled individually", async () => {
  const { told, ask } = running();
  assertEquals(await ask({ op: "ps" }), { programs: ["web", "mail"], groups: ["shop"] });
  for (const op of ["start", "stop", "restart", "reload"]) {
    assertEquals(await ask({ op, program: "web" }), { program: { program: "web" } });
  }
  for (const workers of [3, "2..4", [1, 5]]) await ask({ op: "scale", program: "mail", workers });
  assertEquals(told, [
    ...["start web", "stop web", "restart web", "reload web"],
    ...["scale mail 3", "scale mail 2..4", "scale mail 1..5"],
  ]);
});

Deno.test("what is asked of programs that makes no sense is refused, and nothing is done", async () => {
  const { told, ask } = running();
  const wrong: Json[] = [
    null,
    { op: "explode" },
    { op: "start" },
    { op: "start", program: "shop" },
    { op: "scale", program: "web" },
    { op: "scale", program: "web", workers: "many" },
    { op: "scale", program: "web", workers: [5, 1] },
    { op: "logs", worker: 0 },
    { op: "logs", lines: -1 },
  ];
  for (const request of wrong) {
    assertEquals((await failureOf(ask(request))).code, "BAD_REQUEST", JSON.stringify(request));
  }
  assertEquals(told, []);
});

Deno.test("the programs of a group start in order, and stop the other way round", async () => {
  const { told, ask } = running();
  const programs = [{ program: "web" }, { program: "mail" }];
  for (const op of ["start", "stop"]) assertEquals(await ask({ op, group: "shop" }), { programs });
  assertEquals(told, ["start web", "start mail", "stop mail", "stop web"]);
  const { message } = await failureOf(ask({ op: "stop", group: "" }));
  assertMatch(message, /^"group" must be a string of 1 to/);
});

Deno.test("logs returns the lines of the requested program and worker, or waits for them", async () => {
  const clock = new ManualClock();
  const logs = new WorkerLogs(clock, () => {});
  const { ask } = running(logs);
  logs.add("web", 1, "one");
  logs.add("web", 2, "two");
  logs.add("mail", 1, "three");
  const read = async (more: object) => {
    const { lines } = await ask({ op: "logs", ...more }) as { lines: { text: string }[] };
    return lines.map(({ text }) => text);
  };
  assertEquals(await read({}), ["one", "two", "three"]);
  assertEquals(await read({ program: "web", worker: 1, waitMs: 1 }), ["one"]);
  assertEquals(clock.due, [], "what is there is given at once");
  assertEquals((await failureOf(ask({ op: "logs", program: "x" }))).message, 'no program "x"');
  assertEquals((await failureOf(ask({ op: "logs", program: 5 }))).code, "BAD_REQUEST");
  const coming = read({ program: "mail", after: 3, waitMs: 1 });
  logs.add("mail", 1, "four");
  assertEquals([await coming, await read({ after: 3 })], [["four"], ["four"]]);
});

Deno.test("logs enforces its limits, and waits only on request", async () => {
  const clock = new ManualClock();
  const { ask } = running(new WorkerLogs(clock, () => {}));
  const none = { lines: [], next: 0 };
  for (const more of [{}, { lines: 0 }, { lines: LOG_ANSWER_LINES }, { waitMs: 0 }]) {
    assertEquals(await ask({ op: "logs", ...more }), none);
  }
  assertEquals(clock.due, []);
  const waiting = ask({ op: "logs", waitMs: LOG_WAIT_MS });
  clock.advance(LOG_WAIT_MS);
  assertEquals(await waiting, none);
  const wrong = [{ lines: LOG_ANSWER_LINES + 1 }, { waitMs: LOG_WAIT_MS + 1 }, { after: -1 }];
  for (const more of wrong) {
    assertEquals((await failureOf(ask({ op: "logs", ...more }))).code, "BAD_REQUEST");
  }
});
