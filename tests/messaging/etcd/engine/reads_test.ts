import { assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  EtcdError,
  type EtcdRangeRequest,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import {
  type GetRequest,
  kvClientOf,
  type ListRequest,
} from "../../../../lib/cluster/state/mod.ts";
import { FalseEngines } from "./false_engines.ts";
import { bytesOf as b } from "./key_text.ts";
import { LeapingClock } from "./leaping_clock.ts";

Deno.test("an invalid read is refused with the reason", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first } = engines;
  await kvClientOf(first).put("a", 1);
  await kvClientOf(first).put("b", 1);
  const table: [about: object, keys: string[] | string][] = [
    [{ prefix: "" }, ["a", "b"]],
    [{ prefix: 7 }, "BAD_REQUEST"],
    [{ prefix: "", after: "" }, ["a", "b"]],
    [{ prefix: "", after: "a" }, ["b"]],
    [{ prefix: "", after: 7 }, "BAD_REQUEST"],
    [{ prefix: "", limit: 1 }, ["a"]],
    [{ prefix: "", limit: 0 }, "BAD_REQUEST"],
    [{ prefix: "", revision: 1 }, []],
    [{ prefix: "", revision: 0 }, "BAD_REQUEST"],
    [{ prefix: "", revision: 2.5 }, "BAD_REQUEST"],
  ];
  for (const [about, keys] of table) {
    const answer = await first.list({ op: "list", ...about } as ListRequest);
    const found = answer.ok ? answer.result.entries.map(({ key }) => key) : answer.error.code;
    assertEquals([about, found], [about, keys]);
  }
  for (const revision of [0, "1"]) {
    const answer = await first.get({ op: "get", key: "a", revision } as GetRequest);
    assertEquals(answer.ok || answer.error.code, "BAD_REQUEST");
  }
});

Deno.test("an oversized page is retried with fewer keys, down to one", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const client = etcd.client();
  const value = new TextEncoder().encode(`"${"x".repeat(1_100_000)}"`);
  for (const key of ["a", "b", "c", "d"]) await client.call("put", { key: b(`k/${key}`), value });
  const limits: unknown[] = [];
  etcd.refuse = (_, request) => void limits.push((request as EtcdRangeRequest).limit);
  const page = await kvClientOf(first).list("");
  assertEquals([page.entries.map(({ key }) => key), page.more, limits], [["a"], true, [
    1_000,
    119,
    14,
    1,
  ]]);
  // Whoever has one key that is too large is told so.
  limits.length = 0;
  const large = new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "large", { answerBytes: 5_242_880 });
  etcd.refuse = (_, request) => {
    limits.push((request as EtcdRangeRequest).limit);
    return large;
  };
  const answer = await first.list({ op: "list", prefix: "", limit: 25 });
  assertEquals([answer.ok || answer.error.code, limits], ["TOO_LARGE", [25, 2, 1]]);
});
