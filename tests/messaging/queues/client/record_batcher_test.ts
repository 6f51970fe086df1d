import { assertEquals } from "@std/assert";
import { RecordBatcher } from "../../../../lib/messaging/queues/client/record_batcher.ts";
import type { Requester } from "../../../../lib/messaging/queues/client/requester.ts";
import type { QueueRequest } from "../../../../lib/messaging/queues/protocol/mod.ts";

Deno.test("two requests of records are in flight at most, and later writes share the next", async () => {
  const sent: string[][] = [];
  const replies: ((reply: object) => void)[] = [];
  const send = ({ writes }: QueueRequest<"record">) => {
    sent.push(writes.map(({ token }) => token));
    return new Promise((resolve) => replies.push(resolve));
  };
  const requester = { send } as unknown as Requester;
  const batcher = new RecordBatcher("q", requester, new AbortController().signal);
  const written: Promise<void>[] = [];
  for (const turn of [["a", "b"], ["c"], ["d"], ["e"]]) {
    written.push(...turn.map((token) => batcher.send({ token, version: 1 }, 1)));
    await Promise.resolve();
  }
  assertEquals(sent, [["a", "b"], ["c"]]);
  replies[1]?.({ refused: {} });
  await written[2];
  await Promise.resolve();
  assertEquals(sent, [["a", "b"], ["c"], ["d", "e"]]);
  for (const reply of replies) reply({ refused: {} });
  await Promise.all(written);
});
