import { assert, assertEquals } from "@std/assert";
import type { EtcdTxnRequest } from "../../../../lib/base/etcd_protocol/mod.ts";
import { KeyNames } from "../../../../lib/messaging/etcd/engine/key_names.ts";
import { judgeOrder } from "../../../../lib/messaging/etcd/engine/order_compares.ts";
import {
  operationsOf,
  planCommand,
  type PlannedCommand,
} from "../../../../lib/messaging/etcd/engine/plans.ts";
import { stamp } from "../../../../lib/messaging/etcd/engine/stamps.ts";
import { CommandError, type Operation } from "../../../../lib/cluster/state/store/mod.ts";

const names = new KeyNames("/m/");
const text = (bytes: unknown) => new TextDecoder().decode(bytes as Uint8Array);

/** A request as text, its bytes as what they say. */
function shown(request: unknown): string {
  return JSON.stringify(request, (_, value) => value instanceof Uint8Array ? text(value) : value);
}

function txnOf(command: PlannedCommand): EtcdTxnRequest {
  const plan = planCommand(names, command);
  assert(!(plan instanceof CommandError));
  return plan.txn;
}

Deno.test("a put is one transaction that tells the version it made", () => {
  const { success } = txnOf({ type: "put", key: "é", value: { b: 1, a: [null] }, lease: 7 });
  assertEquals(
    shown(success),
    '[{"requestPut":{"key":"/m/k/é","value":"{\\"a\\":[null],\\"b\\":1}","lease":7}},' +
      '{"requestRange":{"key":"/m/k/é","keysOnly":true}}]',
  );
});

Deno.test("deleting all keys leaves those that are reserved", () => {
  const { success } = txnOf({ type: "delete", prefix: "" });
  assertEquals(
    shown(success),
    '[{"requestDeleteRange":{"key":"/m/k/","rangeEnd":"/m/k/$"}},' +
      '{"requestDeleteRange":{"key":"/m/k/%","rangeEnd":"/m/k0"}}]',
  );
});

Deno.test("126 operations fit beside their stamp, and 127 are refused by name", () => {
  const puts = (count: number): Operation[] =>
    Array.from({ length: count }, (_, at) => ({ type: "put", key: `${at}`, value: at }));
  const compare = { key: "a", target: "version", operator: "=", operand: 0 } as const;
  const txn = txnOf({ type: "transaction", if: [compare], then: puts(126) });
  assertEquals(operationsOf(stamp(names, { session: 1, sequence: 1 }, txn)), 128);
  const refused = planCommand(names, { type: "transaction", then: puts(127) });
  assert(refused instanceof CommandError);
  assertEquals([refused.error.code, refused.error.details?.["limit"]], ["TOO_LARGE", 126]);
});

Deno.test("a stamped transaction checks its slot first, and writes the stamp with the command", () => {
  const txn = txnOf({ type: "delete", key: "a" });
  assertEquals(
    shown(stamp(names, { session: 9, sequence: 1_025 }, txn)),
    '{"compare":[{"key":"/m/s/9/1","result":"GREATER","target":"VALUE",' +
      '"value":"0000000000000400"}],' +
      '"failure":[{"requestDeleteRange":{"key":"/m/k/a"}},' +
      '{"requestPut":{"key":"/m/s/9/1","value":"0000000000000401","lease":9}}]}',
  );
});

Deno.test("< and > on values are evaluated locally, and guarded against changes", () => {
  const kv = {
    key: names.key("a"),
    value: new TextEncoder().encode("10"),
    ...{ createRevision: 3, modRevision: 4, version: 2, lease: 0 },
  };
  const compares = [
    { key: "a", target: "value", operator: ">", operand: 9 },
    { key: "b", target: "version", operator: "=", operand: 0 },
  ] as const;
  const then: Operation[] = [{ type: "get", key: "a" }];
  const judged = judgeOrder(names, { type: "transaction", if: [...compares], then }, [kv]);
  assertEquals(judged.isRefuted, false);
  assertEquals(judged.transaction.if, [compares[1]]);
  assertEquals(
    shown(judged.guards),
    '[{"key":"/m/k/a","result":"EQUAL","target":"MOD","modRevision":4}]',
  );
  // A key that there is not is in no order.
  const absent = judgeOrder(names, { type: "transaction", if: [...compares], then }, []);
  assertEquals([absent.isRefuted, absent.transaction], [true, { type: "transaction", then: [] }]);
  assertEquals(shown(absent.guards).includes('"modRevision":0'), true);
});
