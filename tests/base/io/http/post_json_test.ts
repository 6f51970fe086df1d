import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { postJson } from "../../../../lib/base/io/http/mod.ts";
import { deadAddress } from "../../../support/local_cluster.ts";
import { played } from "../../../support/played_runtime.ts";

const NEVER = new AbortController().signal;

Deno.test("a text is posted as JSON, and no redirect is followed", async () => {
  const got: unknown[] = [];
  const server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    async (request) => {
      got.push([request.method, request.headers.get("content-type"), await request.text()]);
      // Whoever followed that would send its text to somebody else.
      return new Response("elsewhere", { status: 307, headers: { location: "/other" } });
    },
  );
  const { status } = await postJson(`http://127.0.0.1:${server.addr.port}/v1`, "[1]", NEVER);
  assertEquals([status, got], [307, [["POST", "application/json", "[1]"]]]);
  await server.shutdown();
});

Deno.test("a connection error does not repeat the URL", async () => {
  const url = `http://${deadAddress()}/v1`;
  const { message } = await assertRejects(() => postJson(url, "1", NEVER), Error);
  assertEquals([message.includes(url), /refused/i.test(message)], [false, true], message);
});

Deno.test("a missing permission is named with its port, without a prompt", async () => {
  using _permissions = played(Deno.permissions, { querySync: () => ({ state: "prompt" }) });
  const table = [
    ["http://a.example/", "80"],
    ["https://a.example/v1", "443"],
    ["https://a.example:8/v1", "8"],
  ];
  for (const [url = "", port] of table) {
    const error = await assertRejects(() => postJson(url, "1", NEVER), ClusterError);
    assertEquals([error.code, error.details], ["NOT_PERMITTED", {
      missing: [`--allow-net=a.example:${port}`],
    }]);
  }
});
