import { assertEquals } from "@std/assert";
import { ClientEngine, type ClusterClient, connectTo } from "../../../lib/messaging/client/mod.ts";
import {
  type ClusterError,
  isJsonObject,
  type JsonObject,
  LEADER_WAIT_MS,
  type Message,
  WATCH_POLL_MS,
} from "../../../lib/base/core/mod.ts";
import type { StateRequest } from "../../../lib/cluster/state/access/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { type Answers, PlayedMembers } from "../../support/played_members.ts";
import type { House } from "../../support/street.ts";

const MEMBER: House = { afterMs: 10 };
const OPENED = { ok: true, revision: 1, result: { type: "session", session: 7 } };
const NOTHING = { ok: true, revision: 1, result: { entry: null } };

async function connected(answers: Answers) {
  const members = new PlayedMembers([MEMBER], answers);
  const connecting = connectTo(members.ports, members.street.addresses, 1_000);
  const [client] = await members.comesTo(connecting);
  return { members, client };
}

/** Whether a member is asked to open a session for the commands that follow. */
function opensSession({ body }: Message): boolean {
  const command = isJsonObject(body) ? body["command"] : undefined;
  return isJsonObject(command) && command["type"] === "session-open";
}

Deno.test("a state error gives its cause, and whether the command may have been applied", async () => {
  type Ask = (client: ClusterClient) => Promise<unknown>;
  const [get, put]: [Ask, Ask] = [({ kv }) => kv.get("k"), ({ kv }) => kv.put("k", 1)];
  const missing = { missing: ["ada"] };
  const table: [ask: Ask, code: string, said: object | undefined, heard: object | undefined][] = [
    [get, "NO_QUORUM", undefined, undefined],
    [get, "NO_QUORUM", missing, missing],
    [put, "NO_QUORUM", missing, missing],
    [put, "UNREACHABLE", missing, { ...missing, outcome: "unknown" }],
    [put, "UNREACHABLE", undefined, { outcome: "unknown" }],
  ];
  for (const [ask, code, said, heard] of table) {
    const { members, client } = await connected((_, message) => {
      if (opensSession(message)) return { type: "reply", body: OPENED };
      const details = said === undefined ? {} : { details: said };
      return { type: "error", code, message: "it said so", retryable: true, ...details };
    });
    const failing = ask(client).then(() => undefined, (error: ClusterError) => error);
    const [error] = await members.comesTo(failing);
    assertEquals([error?.code, error?.details], [code, heard as never], `${ask} ${code}`);
    await members.comesTo(client.close());
  }
});

Deno.test("a client that has written ends its session when it is closed, and waits a second for that", async () => {
  for (const isAnswered of [true, false]) {
    const types: unknown[] = [];
    const { members, client } = await connected((_, message) => {
      const { command } = (message["body"] ?? {}) as { command?: JsonObject };
      if (command === undefined) return undefined;
      types.push([command["type"], command["session"]]);
      if (opensSession(message)) return { type: "reply", body: OPENED };
      const done = { ok: true, revision: 2, result: { type: "done", changed: true } };
      return isAnswered || command["type"] === "put" ? { type: "reply", body: done } : undefined;
    });
    await members.comesTo(client.kv.put("k", 1));
    const [, tookMs] = await members.comesTo(client.close());
    const closed = ["session-close", 7];
    assertEquals(types.slice(0, 3), [["session-open", undefined], ["put", 7], closed]);
    assertEquals(tookMs <= 1_100, true, `${tookMs} ms`);
  }
});

Deno.test("a rejection after a lost reply has an unknown outcome", async () => {
  const refused = (code: string): Message => ({
    type: "reply",
    body: { ok: false, revision: 1, error: { code, message: "it said so", retryable: false } },
  });
  const denied: Message = { type: "error", code: "FORBIDDEN", message: "no", retryable: false };
  const table: [answer: Message, code: string, outcome: string | undefined][] = [
    [refused("STALE_SEQUENCE"), "UNREACHABLE", "unknown"],
    [refused("SESSION_EXPIRED"), "UNREACHABLE", "unknown"],
    [denied, "FORBIDDEN", "unknown"],
    // That is what came of this very command, whichever of its sendings was the first.
    [refused("NO_SPACE"), "NO_SPACE", undefined],
  ];
  for (const [answer, code, outcome] of table) {
    const numbers = new Set<unknown>();
    const members: PlayedMembers = new PlayedMembers([MEMBER, MEMBER], (house, message) => {
      if (opensSession(message)) return { type: "reply", body: OPENED };
      const { command } = message["body"] as { command: JsonObject };
      numbers.add(command["sequence"]);
      if (house === 1) return answer;
      members.street.links.get(0)?.end({ kind: "reset", message: "it died" });
      return undefined;
    });
    const connecting = connectTo(members.ports, members.street.addresses, 1_000);
    const [client] = await members.comesTo(connecting);
    const failing = client.kv.put("k", 1).then(() => undefined, (error: ClusterError) => error);
    const [error] = await members.comesTo(failing);
    assertEquals([error?.code, error?.details?.["outcome"]], [code, outcome]);
    assertEquals(numbers, new Set([1]), "it is one command");
    await members.comesTo(client.close());
  }
});

Deno.test("a state that is not ready yet is waited for as long as an election may take", async () => {
  const { members, client } = await connected(() =>
    members.street.clock.now() < LEADER_WAIT_MS - 500
      ? { type: "error", code: "NOT_READY", message: "not yet", retryable: true }
      : { type: "reply", body: NOTHING }
  );
  assertEquals((await members.comesTo(client.kv.get("k")))[0], undefined);
  await members.comesTo(client.close());
});

Deno.test("a stall is waited out until the caller's timeout, or for 7 s by a write in doubt", async () => {
  const done = { ok: true, revision: 2, result: { type: "put", entry: null } };
  const refusal: Message = { type: "error", code: "NO_QUORUM", message: "no", retryable: true };
  // The last attempt gets a whole second, even if less is left.
  const table = [
    { stallMs: 4_000, code: undefined, withinMs: 8_000 },
    { stallMs: 60_000, code: "TIMEOUT", withinMs: 8_000 },
    { stallMs: 60_000, refusal, code: "NO_QUORUM", withinMs: 4_000 },
    { stallMs: 60_000, isRead: true, code: "TIMEOUT", withinMs: 4_000 },
    { stallMs: 60_000, timeoutMs: 3_500, code: "TIMEOUT", withinMs: 4_500 },
    { stallMs: 9_000, timeoutMs: 30_000, code: undefined, withinMs: 30_000 },
    { stallMs: 9_000, timeoutMs: 30_000, isRead: true, code: undefined, withinMs: 30_000 },
  ];
  for (const row of table) {
    const sequences = new Set<unknown>();
    const { members, client } = await connected((_, message) => {
      if (opensSession(message)) return { type: "reply", body: OPENED };
      const { command } = (message["body"] ?? {}) as { command?: JsonObject };
      if (command?.["type"] === "put") sequences.add(command["sequence"]);
      if (members.street.clock.now() >= row.stallMs) return { type: "reply", body: done };
      return row.refusal;
    });
    const options = { timeoutMs: row.timeoutMs };
    const request = row.isRead ? client.kv.get("k", options) : client.kv.put("k", 1, options);
    const failing = request.then(() => undefined, (error: ClusterError) => error.code);
    const [code, tookMs] = await members.comesTo(failing);
    const about = `${JSON.stringify(row)} took ${tookMs} ms`;
    assertEquals([code, tookMs <= row.withinMs], [row.code, true], about);
    assertEquals([...sequences], row.isRead ? [] : [1], about);
    await members.comesTo(client.close());
  }
});

Deno.test("writes that need a new session each wait until their own timeout", async () => {
  const done = { ok: true, revision: 2, result: { type: "put", entry: null } };
  const refusal: Message = { type: "error", code: "NO_QUORUM", message: "no", retryable: true };
  for (const [answer, code] of [[refusal, "NO_QUORUM"], [undefined, "TIMEOUT"]] as const) {
    const written: unknown[] = [];
    const { members, client } = await connected((_, message) => {
      if (members.street.clock.now() < 12_000) return answer;
      if (opensSession(message)) return { type: "reply", body: OPENED };
      const { command } = (message["body"] ?? {}) as { command?: JsonObject };
      if (command?.["type"] === "put") written.push(command["value"]);
      return { type: "reply", body: done };
    });
    const writes = [undefined, 40_000, 10_000, 30_000].map((timeoutMs, index) =>
      client.kv.put("k", index, { timeoutMs }).then(() => "ok", (error: ClusterError) => error.code)
    );
    const [codes] = await members.comesTo(Promise.all(writes));
    assertEquals([codes, written], [[code, "ok", code, "ok"], [1, 3]]);
    await members.comesTo(client.close());
  }
});

Deno.test("closing a client ends a write with a long timeout, with or without a session", async () => {
  for (const hasSession of [true, false]) {
    const { members, client } = await connected((_, message) =>
      hasSession && opensSession(message) ? { type: "reply", body: OPENED } : undefined
    );
    const failing = client.kv.put("k", 1, { timeoutMs: 60_000 })
      .then(() => undefined, (error: ClusterError) => error.code);
    await members.pass(5_000);
    const [[code], endedAt] = await members.comesTo(Promise.all([failing, client.close()]));
    assertEquals([code, endedAt <= 6_100], ["SHUTTING_DOWN", true], `at ${endedAt} ms`);
  }
});

Deno.test("a write that outlasts its session is not sent under a new one", async () => {
  const error = { code: "SESSION_EXPIRED", message: "expired", retryable: false };
  let sessions = 0;
  const { members, client } = await connected((_, message) => {
    if (opensSession(message)) {
      sessions++;
      return { type: "reply", body: OPENED };
    }
    if (members.street.clock.now() < 70_000) return undefined;
    return { type: "reply", body: { ok: false, revision: 1, error } };
  });
  const failing = client.kv.put("k", 1, { timeoutMs: 600_000 })
    .then(() => undefined, (error: ClusterError) => [error.code, error.details]);
  const [failure] = await members.comesTo(failing);
  assertEquals([failure, sessions], [["UNREACHABLE", { outcome: "unknown" }], 1]);
  await members.comesTo(client.close());
});

Deno.test("a watcher ignores message types of later versions", async () => {
  const { members, client } = await connected(() => ({ type: "watch", members: [] }));
  const events = client.watch();
  const next = async () => (await members.comesTo(events.next()))[0].value?.event;
  assertEquals(await next(), "members");
  const link = members.street.links.get(0);
  // The watch was the second question, behind that for the members.
  for (const type of ["of a later version", "event"]) {
    link?.receive({ type, id: 2, event: "warning", code: "TIMEOUT", message: "m" });
  }
  assertEquals(await next(), "warning");
  await events.return();
  await members.comesTo(client.close());
});

Deno.test("a state request gets one second per member, and a watch longer", async () => {
  const timeouts: unknown[] = [];
  const client = {
    member: undefined as string | undefined,
    ask: (_: unknown, { timeoutMs, tryMs }: { timeoutMs: number; tryMs: number }) => {
      timeouts.push([timeoutMs, tryMs]);
      return Promise.resolve();
    },
  };
  const clock = new ManualClock();
  const engine = new ClientEngine(clock, client as never);
  const get: StateRequest = { op: "get", key: "k" };
  const watch: StateRequest = { op: "watch", prefix: "" };
  const pollMs = WATCH_POLL_MS + LEADER_WAIT_MS;
  const table: [request: StateRequest, timeoutMs: number | undefined, asked: number[]][] = [
    [get, undefined, [1_000, 1_000]],
    [get, 5_000, [5_000, 1_000]],
    [watch, undefined, [pollMs, pollMs]],
    [watch, 2 * pollMs, [2 * pollMs, pollMs]],
    [{ ...watch, waitMs: 500 }, 1, [500 + LEADER_WAIT_MS, 500 + LEADER_WAIT_MS]],
  ];
  for (const [request, timeoutMs, asked] of table) {
    await engine.ask(request, timeoutMs === undefined ? {} : { timeoutMs });
    assertEquals(timeouts.splice(0), [asked], JSON.stringify(request));
  }
  const given: number[] = [];
  const own = new ClientEngine(clock, client as never, (_, withinMs) => {
    given.push(withinMs);
    return { timeoutMs: 9 };
  });
  await own.get({ op: "get", key: "k" });
  assertEquals([given, timeouts], [[0], [[9, undefined]]]);
  assertEquals(engine.status(), { kind: "member", through: null });
  client.member = "ada";
  assertEquals(engine.status(), { kind: "member", through: "ada" });
});
