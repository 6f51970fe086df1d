import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  ETCD_CODES,
  type EtcdClient,
  type EtcdCompare,
  EtcdError,
  type EtcdKeys,
  type EtcdRequestOp,
  type EtcdTxnRequest,
  type EtcdWatchResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { bytesOf as b, textOf } from "./key_text.ts";

/** An etcd of its own behind an implementation of its port, as the suite wants it. */
export interface EtcdUnderTest {
  readonly client: EtcdClient;
  /** Lets time pass until the condition holds; fails, naming it, when it does not come. */
  until(condition: () => boolean, what: string): Promise<void>;
}

const put = (key: string, value = ""): EtcdRequestOp => ({
  requestPut: { key: b(key), value: b(value) },
});
const remove = (key: string): EtcdRequestOp => ({ requestDeleteRange: { key: b(key) } });
const read = (key: string, revision?: number): EtcdRequestOp => ({
  requestRange: { key: b(key), revision },
});
const txn = (success: EtcdRequestOp[], failure: EtcdRequestOp[] = []): EtcdRequestOp => ({
  requestTxn: { success, failure },
});
const puts = (count: number, prefix: string) =>
  Array.from({ length: count }, (_, index) => put(`${prefix}${index}`));
/** All keys that begin with a text. */
const below = (prefix: string): EtcdKeys => ({
  key: b(prefix),
  rangeEnd: b(prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1)),
});

/** Fails unless etcd refuses with that code and text. */
async function assertRefused(work: Promise<unknown>, code: number, text: string): Promise<void> {
  const error = await assertRejects(() => work, EtcdError);
  assertEquals([error.code, error.message, error.sent], [code, `etcdserver: ${text}`, false]);
}

/** What a watch told, message by message. */
class Told {
  readonly messages: EtcdWatchResponse[] = [];
  readonly ends: (EtcdError | undefined)[] = [];

  onMessage(message: EtcdWatchResponse): void {
    this.messages.push(message);
  }

  onEnd(error: EtcdError | undefined): void {
    this.ends.push(error);
  }

  /** Each change as `put KEY=VALUE` or `delete KEY`, of one watch or of all. */
  changes(watchId?: number): string[] {
    return this.messages.filter((each) => watchId === undefined || each.watchId === watchId)
      .flatMap(({ events }) => events).map(({ type, kv }) =>
        type === "PUT" ? `put ${textOf(kv.key)}=${textOf(kv.value)}` : `delete ${textOf(kv.key)}`
      );
  }
}

/**
 * Holds an implementation of the port, and the etcd behind it, to what the engine relies on. The
 * real one and the false one of the tests have to answer alike.
 */
export async function checkEtcdClient(t: Deno.TestContext, under: EtcdUnderTest): Promise<void> {
  const { client, until } = under;
  const ask = (request: EtcdTxnRequest) => client.call("txn", request);
  const get = async (key: string) => (await client.call("range", { key: b(key) })).kvs[0];
  const revisionNow = async () => (await client.call("range", { key: b("-") })).header.revision;

  await t.step("a key has revisions, a version and a value", async () => {
    const first = await client.call("put", { key: b("a/1"), value: b("one") });
    const second = await client.call("put", { key: b("a/1"), value: b("two") });
    assertEquals(second.header.revision, first.header.revision + 1);
    assertEquals(await get("a/1"), {
      key: b("a/1"),
      createRevision: first.header.revision,
      modRevision: second.header.revision,
      version: 2,
      value: b("two"),
      lease: 0,
    });
    const { revision } = first.header;
    const old = await client.call("range", { key: b("a/1"), revision });
    assertEquals(old.kvs.map(({ value }) => textOf(value)), ["one"]);
    const gone = await client.call("deleteRange", { key: b("a/1") });
    assertEquals(gone.deleted, 1);
    assertEquals((await client.call("deleteRange", { key: b("a/1") })).deleted, 0);
    assertEquals(await revisionNow(), gone.header.revision);
    assert(/^[1-9]\d{5,}$/.test(gone.header.clusterId), gone.header.clusterId);
  });

  await t.step("ranges are in order, limited, filtered and counted", async () => {
    for (const key of ["r/b", "r/a", "r/\xff", "r/c", "s"]) {
      await client.call("put", { key: b(key), value: b(key) });
    }
    const keys = async (more: object) => {
      const answer = await client.call("range", { ...below("r/"), ...more });
      return [answer.kvs.map(({ key }) => textOf(key)).join(" "), answer.more, answer.count];
    };
    assertEquals(await keys({}), ["r/a r/b r/c r/\xff", false, 4]);
    assertEquals(await keys({ limit: 2 }), ["r/a r/b", true, 4]);
    assertEquals(await keys({ limit: 4 }), ["r/a r/b r/c r/\xff", false, 4]);
    assertEquals(await keys({ countOnly: true }), ["", false, 4]);
    const byAge = { sortTarget: "CREATE" as const, sortOrder: "DESCEND" as const };
    assertEquals(await keys({ ...byAge, limit: 1 }), ["r/c", true, 4]);
    assertEquals(await keys({ sortTarget: "CREATE" }), ["r/b r/a r/\xff r/c", false, 4]);
    const [only] = (await client.call("range", { key: b("r/a"), keysOnly: true })).kvs;
    assertEquals([only?.version, only?.value], [1, b("")]);
    const all = await client.call("range", {
      key: b("r/c"),
      rangeEnd: b("\0"),
      serializable: true,
    });
    assertEquals(all.kvs.map(({ key }) => textOf(key)), ["r/c", "r/\xff", "s"]);
  });

  await t.step("a transaction is one revision, and sees what it did", async () => {
    const before = await revisionNow();
    const answer = await ask({
      compare: [{ key: b("t/1"), target: "VERSION", result: "EQUAL", version: 0 }],
      success: [
        put("t/1", "x"),
        read("t/1"),
        txn([put("t/2", "y")], [put("t/2", "z")]),
        read("t/2"),
      ],
      failure: [read("t/1")],
    });
    assertEquals([answer.succeeded, answer.header.revision], [true, before + 1]);
    const [, first, inner, second] = answer.responses;
    assert(first !== undefined && "responseRange" in first);
    assertEquals(first.responseRange.kvs[0]?.createRevision, before + 1);
    assert(inner !== undefined && "responseTxn" in inner);
    assertEquals(inner.responseTxn.succeeded, true);
    assert(second !== undefined && "responseRange" in second);
    assertEquals(second.responseRange.kvs.map(({ value }) => textOf(value)), ["y"]);
    const both = await client.call("range", below("t/"));
    assertEquals(both.kvs.map(({ modRevision }) => modRevision), [before + 1, before + 1]);
    assertEquals((await ask({ success: [read("t/1")] })).header.revision, before + 1);
  });

  await t.step("inner conditions are judged by what was there before", async () => {
    const isAbsent: EtcdCompare = {
      ...{ key: b("i/1"), target: "VERSION", version: 0 },
      result: "EQUAL",
    };
    const inner = { compare: [isAbsent], success: [put("i/2", "absent")], failure: [] };
    const { responses } = await ask({ success: [put("i/1"), { requestTxn: inner }] });
    assert(responses[1] !== undefined && "responseTxn" in responses[1]);
    assertEquals(responses[1].responseTxn.succeeded, true);
  });

  await t.step("conditions hold as their table says, also of absent keys", async () => {
    const { header } = await client.call("put", { key: b("c/1"), value: b("m") });
    const { revision } = header;
    const isTrue = async (condition: EtcdCompare) =>
      (await ask({ compare: [condition] })).succeeded;
    const key = b("c/1");
    const none = b("c/none");
    const table: [EtcdCompare, boolean][] = [
      [{ key, target: "VERSION", version: 1, result: "EQUAL" }, true],
      [{ key, target: "VERSION", version: 1, result: "NOT_EQUAL" }, false],
      [{ key, target: "CREATE", createRevision: revision, result: "EQUAL" }, true],
      [{ key, target: "CREATE", createRevision: revision - 1, result: "GREATER" }, true],
      [{ key, target: "MOD", modRevision: revision + 1, result: "LESS" }, true],
      [{ key, target: "MOD", modRevision: revision, result: "LESS" }, false],
      [{ key, target: "VALUE", value: b("m"), result: "EQUAL" }, true],
      [{ key, target: "VALUE", value: b("mm"), result: "LESS" }, true],
      [{ key, target: "VALUE", value: b("\xff"), result: "GREATER" }, false],
      [{ key, target: "LEASE", lease: 0, result: "EQUAL" }, true],
      [{ key: none, target: "VERSION", version: 0, result: "EQUAL" }, true],
      [{ key: none, target: "MOD", modRevision: 1, result: "LESS" }, true],
      [{ key: none, target: "LEASE", lease: 0, result: "EQUAL" }, true],
      [{ key: none, target: "VALUE", value: b(""), result: "EQUAL" }, false],
      [{ key: none, target: "VALUE", value: b("x"), result: "NOT_EQUAL" }, false],
      [{ ...below("c/"), target: "MOD", modRevision: revision, result: "EQUAL" }, true],
      [{ ...below("c/none"), target: "MOD", modRevision: 1, result: "LESS" }, true],
    ];
    for (const [condition, holds] of table) {
      assertEquals(await isTrue(condition), holds, JSON.stringify(condition));
    }
  });

  await t.step("what makes no sense is refused with etcd's words", async () => {
    const { INVALID_ARGUMENT, OUT_OF_RANGE, NOT_FOUND } = ETCD_CODES;
    const badPut = (more: object) => client.call("put", { key: b("e/1"), ...more });
    await badPut({});
    const [noKey, absent] = ["key is not provided", "key not found"];
    await assertRefused(client.call("range", { key: b("") }), INVALID_ARGUMENT, noKey);
    await assertRefused(ask({ success: [put("")] }), INVALID_ARGUMENT, noKey);
    const ignoring = { key: b("e/none"), ignoreValue: true };
    await assertRefused(client.call("put", ignoring), INVALID_ARGUMENT, absent);
    const both = { value: b("x"), ignoreValue: true };
    await assertRefused(badPut(both), INVALID_ARGUMENT, "value is provided");
    await assertRefused(badPut({ lease: 12_345 }), NOT_FOUND, "requested lease not found");
    await assertRefused(
      client.call("range", { key: b("e/1"), revision: 1_000_000 }),
      OUT_OF_RANGE,
      "mvcc: required revision is a future revision",
    );
    await assertRefused(
      badPut({ value: new Uint8Array(1_600_000) }),
      INVALID_ARGUMENT,
      "request is too large",
    );
    const tooLong = await assertRejects(
      () => badPut({ value: new Uint8Array(2_200_000) }),
      EtcdError,
    );
    assertEquals([tooLong.code, tooLong.sent], [ETCD_CODES.RESOURCE_EXHAUSTED, false]);
  });

  await t.step("an answer that is too large is refused, and says how large it is", async () => {
    const value = new Uint8Array(1_500_000);
    for (const key of ["h/1", "h/2", "h/3"]) await client.call("put", { key: b(key), value });
    const all = () => client.call("range", below("h/"));
    const error = await assertRejects(all, EtcdError, "the answer has ");
    assertEquals([error.code, error.sent], [ETCD_CODES.RESOURCE_EXHAUSTED, false]);
    assert((error.answerBytes ?? 0) > 4_500_000 && (error.answerBytes ?? 0) < 4_600_000);
    assertEquals((await client.call("range", { ...below("h/"), limit: 2 })).kvs.length, 2);
  });

  await t.step("128 operations are allowed, counted through those within", async () => {
    const refused = (success: EtcdRequestOp[]) =>
      assertRefused(
        ask({ success }),
        ETCD_CODES.INVALID_ARGUMENT,
        "too many operations in txn request",
      );
    await ask({ success: puts(128, "n/") });
    await refused(puts(129, "n/"));
    await ask({ success: [txn(puts(126, "n/")), put("n")] });
    await refused([txn(puts(127, "n/")), put("n")]);
    await refused([txn(puts(128, "n/"))]);
    await ask({ success: [txn(puts(60, "n/")), txn(puts(126, "m/"))] });
  });

  await t.step("a key is written once in a transaction", async () => {
    const text = "duplicate key given in txn request";
    for (
      const success of [
        [put("d"), put("d")],
        [put("d"), remove("d")],
        [remove("d"), put("d")],
        [put("d"), txn([], [put("d")])],
        [txn([put("d")]), txn([put("d")])],
        [txn([remove("d")]), put("d")],
      ]
    ) await assertRefused(ask({ success }), ETCD_CODES.INVALID_ARGUMENT, text);
    await ask({ success: [remove("d"), remove("d"), txn([put("e")], [put("e")])] });
  });

  await t.step("a lease keeps its keys until it is lost or revoked", async () => {
    const id = 3_141_592_653_589_793;
    const { ttl } = await client.call("leaseGrant", { id, ttl: 1 });
    assertEquals(ttl, 2);
    const again = client.call("leaseGrant", { id, ttl: 1 });
    await assertRefused(again, ETCD_CODES.FAILED_PRECONDITION, "lease already exists");
    const chosen = await client.call("leaseGrant", { ttl: 60 });
    assert(BigInt(chosen.id) > 0n);
    for (const key of ["l/1", "l/2", "l/3"]) {
      await client.call("put", { key: b(key), lease: key === "l/3" ? chosen.id : id });
    }
    assertEquals((await get("l/3"))?.lease, chosen.id);
    const kept = await client.call("put", { key: b("l/2"), value: b("new"), lease: id });
    assertEquals((await get("l/2"))?.lease, id);
    const left = await client.call("leaseTimeToLive", { id, keys: true });
    assertEquals([left.grantedTtl, left.keys.map(textOf).sort()], [2, ["l/1", "l/2"]]);
    const told = new Told();
    const stream = client.open("watch", told);
    const startRevision = kept.header.revision + 1;
    stream.send({ createRequest: { ...below("l/"), startRevision } });
    await until(() => told.changes().length > 0, "the lease ends");
    assertEquals(told.changes(), ["delete l/1", "delete l/2"]);
    assertEquals(new Set(told.messages[1]?.events.map(({ kv }) => kv.modRevision)).size, 1);
    stream.close();
    assertEquals((await client.call("leaseTimeToLive", { id })).ttl, -1);
    await client.call("leaseRevoke", { id: chosen.id });
    assertEquals(await get("l/3"), undefined);
    const twice = client.call("leaseRevoke", { id: chosen.id });
    await assertRefused(twice, ETCD_CODES.NOT_FOUND, "requested lease not found");
  });

  await t.step("leases are kept alive over one stream", async () => {
    const answers: unknown[] = [];
    const stream = client.open("leaseKeepAlive", {
      onMessage: ({ id, ttl }) => answers.push([id, ttl]),
      onEnd: (error) => answers.push(error),
    });
    await client.call("leaseGrant", { id: 77, ttl: 30 });
    stream.send({ id: 77 });
    stream.send({ id: 78 });
    await until(() => answers.length === 2, "both are answered");
    assertEquals(answers, [[77, 30], [78, 0]]);
    stream.close();
  });

  await t.step("watches tell the past, then what happens, over one stream", async () => {
    const told = new Told();
    const { header: { revision } } = await client.call("put", { key: b("w/1"), value: b("1") });
    await client.call("put", { key: b("w/1"), value: b("2") });
    const stream = client.open("watch", told);
    const watched = below("w/");
    stream.send({
      createRequest: { ...watched, startRevision: revision, watchId: 7 },
    });
    await until(() => told.changes().length === 2, "the past is told");
    assertEquals(told.changes(7), ["put w/1=1", "put w/1=2"]);
    stream.send({ createRequest: { key: b("w/2"), watchId: 8 } });
    stream.send({ createRequest: { key: b("w/2"), watchId: 8 } });
    await until(() => told.messages.filter(({ created }) => created).length === 3, "all began");
    const refused = told.messages.at(-1);
    assertEquals([refused?.watchId, refused?.canceled], [-1, true]);
    assert((refused?.cancelReason ?? "") !== "");
    await ask({ success: [put("w/2", "x"), remove("w/1"), put("v")] });
    await until(() => told.changes(8).length === 1, "the present is told");
    await until(() => told.changes(7).length === 4, "to both");
    assertEquals(told.changes(7).slice(2), ["put w/2=x", "delete w/1"]);
    stream.send({ cancelRequest: { watchId: 8 } });
    await until(() => told.messages.at(-1)?.canceled === true, "the watch is cancelled");
    assertEquals(told.messages.at(-1)?.watchId, 8);
    await client.call("put", { key: b("w/2"), value: b("y") });
    await until(() => told.changes(7).length === 5, "the other goes on");
    assertEquals(told.changes(8), ["put w/2=x"]);
    stream.close();
    assertEquals(told.ends, []);
  });

  await t.step("a large revision comes in fragments, where they were asked for", async () => {
    const told = new Told();
    const stream = client.open("watch", told);
    const large = "x".repeat(600_000);
    const first = await client.call("put", { key: b("f/1"), value: b(large) });
    for (const key of ["f/2", "f/3", "f/4"]) {
      await client.call("put", { key: b(key), value: b(large) });
    }
    const startRevision = first.header.revision;
    stream.send({ createRequest: { ...below("f/"), startRevision, fragment: true } });
    // The texts are long: to read them each time would leave no time for more to come.
    const isAll = () => told.messages.flatMap(({ events }) => events).length === 4;
    await until(isAll, "all of it is told");
    const parts = told.messages.filter(({ events }) => events.length > 0);
    assert(parts.length > 1);
    assertEquals(parts.map(({ fragment }) => fragment), parts.map((each) => each !== parts.at(-1)));
    stream.close();
  });

  await t.step("what is compacted cannot be read or watched", async () => {
    const { OUT_OF_RANGE } = ETCD_CODES;
    await client.call("put", { key: b("z"), value: b("1") });
    const { header: { revision } } = await client.call("put", { key: b("z"), value: b("2") });
    await client.call("compact", { revision });
    const text = "mvcc: required revision has been compacted";
    await assertRefused(client.call("compact", { revision }), OUT_OF_RANGE, text);
    const old = client.call("range", { key: b("z"), revision: revision - 1 });
    await assertRefused(old, OUT_OF_RANGE, text);
    assertEquals((await client.call("range", { key: b("z"), revision })).kvs[0]?.value, b("2"));
    const told = new Told();
    const stream = client.open("watch", told);
    stream.send({ createRequest: { key: b("z"), startRevision: revision - 1 } });
    await until(() => told.messages.some(({ canceled }) => canceled), "the watch is refused");
    assertEquals(told.messages.at(-1)?.compactRevision, revision);
    stream.close();
  });

  await t.step("a request may be given up, and the client says who answers", async () => {
    const signal = AbortSignal.abort();
    const error = await assertRejects(
      () => client.call("put", { key: b("g") }, { signal }),
      EtcdError,
    );
    assertEquals([error.code, error.sent], [ETCD_CODES.CANCELLED, false]);
    assertEquals(await get("g"), undefined);
    assertEquals(client.endpoints().some(({ state }) => state === "answers"), true);
    const status = await client.call("status", {});
    assert(/^\d+\.\d+\.\d+/.test(status.version));
    assert(status.leader !== "0");
    await client.examine();
    const members = client.endpoints().map(({ member }) => member);
    assertEquals(members.filter((member) => member?.isLeader).length, 1);
    assertEquals([members[0]?.version, members[0]?.alarms], [status.version, []]);
  });

  await t.step("a closed client ends what it had", async () => {
    const told = new Told();
    client.open("watch", told);
    const waiting = client.call("range", { key: b("a") });
    client.close();
    const error = await assertRejects(() => waiting, EtcdError);
    assertEquals(error.code, ETCD_CODES.CANCELLED);
    assertEquals((await assertRejects(() => client.call("status", {}), EtcdError)).code, 1);
    assertEquals(told.ends, []);
  });
}
