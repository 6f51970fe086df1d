import { assertEquals, assertStringIncludes } from "@std/assert";
import { tokenFor } from "../clients/secured_node.ts";
import { LocalCluster } from "../support/local_cluster.ts";

const PADDING = `"${"é".repeat(2_000)}"`;
const VALUE = { text: "Zoë <\u2028> 😀".repeat(200), list: [1, 0.5, 1e21, null], 7: {} };
const TEXT = JSON.stringify(VALUE);
const SPELLINGS = [
  TEXT,
  `${TEXT}\n`,
  `\ufeff${TEXT}`,
  JSON.stringify(VALUE, null, 2),
  TEXT.replaceAll("ë", "\\u00eb").replace("[1,", "[1.0, "),
];

Deno.test("large bodies over HTTP are treated like small ones", async (t) => {
  let url = "";
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    secure: true,
    http: 0,
    onTokens() {},
    onEvent: (event) => void (event.event === "page" && (url = event.url)),
  });
  node.handle("keys", (body) => ({ keys: Object.keys(body as object), body }));
  const admin = await tokenFor(node, "admin");
  const open = (line: string, body?: BodyInit, token = admin) => {
    const [method = "", path] = line.split(" ");
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    return fetch(`${url}api/v1/${path}`, { method, headers, body: body ?? null });
  };
  const send = async (...request: Parameters<typeof open>) => await (await open(...request)).json();
  await send("PUT queues/q");

  await t.step("every spelling of a value comes back the same", async () => {
    const { consumer } = await send("POST queues/q/open");
    const feed = (await open("GET subscribe/t")).body as ReadableStream<Uint8Array<ArrayBuffer>>;
    let cursor = 0;
    for (const text of SPELLINGS) {
      assertEquals(await send("POST call/keys", text), { keys: Object.keys(VALUE), body: VALUE });
      assertEquals(await send("POST call/echo", text), VALUE);
      await send("PUT kv/k", text);
      assertEquals((await send("GET kv/k")).value, VALUE);
      assertEquals((await send("GET kv")).entries[0].value, VALUE);
      await send("POST publish/t", text);
      const { id } = await send("POST queues/q/jobs", text);
      const taken = await send("POST queues/q/take", JSON.stringify({ consumer, cursor, max: 1 }));
      cursor = taken.cursor;
      const [{ token, body }] = taken.jobs;
      const settle = `{"settle":[{"token":${
        JSON.stringify(token)
      },"action":"done","result":${text.trim()}}]}`;
      assertEquals([body, await send("POST queues/q/settle", settle)], [VALUE, { refused: {} }]);
      assertEquals((await send(`GET queues/q/jobs/${id}/result`)).result, VALUE);
    }
    const expected = `{"subscribed":"t"}\n${
      `{"topic":"t","body":${TEXT}}\n`.repeat(SPELLINGS.length)
    }`;
    let lines = "";
    for await (const text of feed.pipeThrough(new TextDecoderStream())) {
      if ((lines += text).length >= expected.length) break;
    }
    assertEquals(lines, expected);
  });

  const routes = ["POST call/echo", "PUT kv/k", "POST publish/t", "POST queues/q/jobs"];

  await t.step("a fault gets the error that it gets in a small body", async () => {
    const deep = (levels: number) => "[".repeat(levels) + "]".repeat(levels);
    const faults = [
      '{"a":1,"a":2}',
      "12345678901234567890",
      "1e999",
      '{"__proto__":1}',
      deep(63),
      deep(200),
    ];
    for (const fault of faults) {
      const requests = (padding: string): [string, string][] => [
        ...routes.map((route): [string, string] => [route, `[${padding},${fault}]`]),
        ["POST queues/q/put", `{"jobs":[{"body":[${padding},${fault}]}]}`],
      ];
      const answers = (padding: string) =>
        Promise.all(requests(padding).map((each) => send(...each)));
      const small = await answers('""');
      assertEquals(small.map(({ code }) => code), small.map(() => "BAD_REQUEST"), fault);
      assertEquals(await answers(PADDING), small, fault);
    }
    for (const route of routes) {
      const bytes = new TextEncoder().encode(PADDING).with(1, 0xff);
      assertEquals((await send(route, bytes)).message, "Invalid body: it is not UTF-8");
      assertStringIncludes((await send(route, `${PADDING},"node":"x"`)).message, "Invalid body");
      assertEquals((await send(route, `"${"x".repeat(2 ** 20 - 2)}"`)).code, "TOO_LARGE");
    }
  });

  await t.step("rights are checked", async () => {
    await node.call("muster.security", { op: "role-put", name: "reader", rules: ["read:other"] });
    const created = { op: "token-create", kind: "client", roles: ["reader"] };
    const { token: reader } = await node.call("muster.security", created) as { token: string };
    for (const route of ["POST call/keys", ...routes.slice(1)]) {
      assertEquals((await send(route, TEXT, reader)).code, "FORBIDDEN", route);
    }
  });
});
