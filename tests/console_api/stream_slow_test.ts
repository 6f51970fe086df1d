import { assert, assertEquals, assertMatch } from "@std/assert";
import { HTTP_STREAMS } from "../../lib/console_api/limits.ts";
import { startNode } from "../../lib/node/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { joinThrough, NOBODY, run, startProgram } from "../support/cli_harness.ts";
import { EventReader } from "../support/event_reader.ts";
import { httpOfNode } from "../support/http_node.ts";
import { inFolder } from "../support/in_folder.ts";

async function founder() {
  const http = httpOfNode();
  const options = {
    ...{ port: 0, join: [NOBODY], makeMasterOnError: true, profile: "local", name: "ada" } as const,
  };
  const node = await startNode(systemPorts(), options, undefined, undefined, http);
  return { node, url: http.url };
}

Deno.test("a stream begins with the members, tells what happens, and resumes without a gap", async () => {
  const { node, url } = await founder();
  const head = await fetch(`${url}/api/v1/stream`, { method: "HEAD" });
  assertEquals(head.headers.get("x-accel-buffering"), "no", "a proxy passes events on at once");
  await using first = await EventReader.open(url);
  const begun = await first.next();
  assertEquals([begun?.event, begun?.data.members.length], ["members", 1]);
  assertMatch(begun?.data.health.sentence, /^The only member is alive/);
  const bob = await joinThrough(node, { name: "bob" });
  const joined = await first.next(({ event }) => event === "event");
  assertEquals([joined?.data.change, joined?.data.member.name], ["joined", "bob"]);
  assertMatch(joined?.data.text, /^bob .* joined/);
  const members = await first.next(({ event }) => event === "members");
  assertEquals(members?.data.members.length, 2);
  const numbers = await first.next(({ event }) => event === "numbers");
  assertEquals(numbers?.data.members.length, 2);

  // It lost its link, and comes again with the id of the last event that it had.
  await bob.leave();
  await using second = await EventReader.open(url, { "Last-Event-ID": joined?.id as string });
  // Had this one the id of the latest, a link that breaks after it would lose what is between.
  assertEquals((await second.next())?.id, undefined);
  const missed = await second.next(({ data }) => data.change === "left");
  assertEquals(missed?.data.member.name, "bob");
  const listed = await (await fetch(`${url}/api/v1/events?since=${joined?.id}`)).json();
  assertEquals(listed.isWhole, true);
  assert(listed.events.some(({ id }: { id: string }) => id === missed?.id));
  const { events } = await (await fetch(`${url}/api/v1/events`)).json();
  assert(events.every(({ text }: { text: string }) => !text.startsWith("{")), "all have sentences");

  await node.leave();
  assertEquals((await second.next(({ event }) => event === "error"))?.data.code, "SHUTTING_DOWN");
  assertEquals(await second.next(), undefined);
});

Deno.test("concurrent streams are bounded", async () => {
  const { node, url } = await founder();
  const wanted = Array.from({ length: 300 }, () => EventReader.open(url));
  const streams = await Promise.all(wanted);
  const open = streams.filter(({ status }) => status === 200);
  assertEquals(open.length, HTTP_STREAMS);
  const [refused] = streams.filter(({ status }) => status === 429);
  assert(refused !== undefined);
  await Promise.all(streams.map((stream) => stream[Symbol.asyncDispose]()));
  // Those that have gone make room.
  let again: EventReader;
  do {
    again = await EventReader.open(url);
    if (again.status === 200) break;
    await again[Symbol.asyncDispose]();
  } while (true);
  await again[Symbol.asyncDispose]();
  await node.leave();
});

Deno.test("in a secured cluster a request has its token's rights, while the token is valid", async () => {
  await inFolder(async (folder) => {
    const found = ["--secure", "--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
    const own = ["--myport", "0", "--profile", "local", "--data", `${folder}/ada`, "--http", "0"];
    const node = startProgram([...found, ...own]);
    const url = (await node.line(/status page: /)).split(" ").at(-1)?.slice(0, -1) as string;
    const address = (await node.line(/^ready /)).split(" ")[2] as string;
    await node.line(/admin\.token grants full access/);
    const admin = ["--clusterip", address, "--token", `@${folder}/ada/admin.token`];
    const token = (await run(["token", "create", "--role", "read-only", ...admin])).out;
    const id = token.split("-")[3] as string;
    const as = (token: string) => ({ Authorization: `Bearer ${token}` });
    const get = (path: string, headers = {}) => fetch(url + path, { headers });

    const nobody = await get("/api/v1/members");
    assertEquals([nobody.status, (await nobody.json()).code], [401, "UNAUTHENTICATED"]);
    assertMatch(nobody.headers.get("www-authenticate") ?? "", /^Bearer/);
    const wrong = await get("/api/v1/members", as(`${token.slice(0, -4)}0000`));
    assertEquals([wrong.status, (await wrong.json()).code], [401, "TOKEN_INVALID"]);
    const page = await (await get("/")).text();
    assert(!page.includes(address), "the page shows nothing without a token");
    assertEquals(await (await get("/readyz")).json(), { ready: true, reasons: [] });

    assertEquals((await (await get("/api/v1/members", as(token))).json()).members.length, 1);
    const put = await fetch(`${url}/api/v1/kv/colour`, {
      method: "PUT",
      headers: { ...as(token), "Content-Type": "application/json" },
      body: "1",
    });
    assertEquals([put.status, (await put.json()).code], [403, "FORBIDDEN"]);

    assertEquals((await (await get("/api/v1/events", as(token))).json()).isWhole, true);
    assertEquals((await run(["role", "writer", "write:*", ...admin])).code, 0);
    const writer = (await run(["token", "create", "--role", "writer", ...admin])).out;
    const events = await get("/api/v1/events", as(writer));
    assertEquals([events.status, (await events.json()).code], [403, "FORBIDDEN"], "no members");

    await using stream = await EventReader.open(url, as(token));
    assertEquals((await stream.next())?.event, "members");
    assertEquals((await run(["token", "revoke", id, ...admin])).code, 0);
    while (await stream.next() !== undefined);
    const late = await get("/api/v1/members", as(token));
    assertEquals([late.status, (await late.json()).code], [401, "TOKEN_INVALID"]);
    node.signal();
    await node.done;
  });
});
