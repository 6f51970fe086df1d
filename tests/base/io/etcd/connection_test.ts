import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { Connection, connectionError } from "../../../../lib/base/io/etcd/connection.ts";
import {
  ETCD_CONNECT_MS,
  ETCD_IDLE_MS,
  ETCD_SILENCE_MS,
} from "../../../../lib/base/etcd_protocol/limits.ts";
import { HeldTime } from "../../../support/held_time.ts";
import { listenersOf } from "../../../support/listeners_of.ts";
import { Greeter } from "./greeter.ts";

/** A connection to one that speaks when the test says so, in a time that passes likewise. */
class Stage implements Disposable {
  readonly time = new HeldTime();
  readonly greeter = new Greeter();
  readonly lost: [code: number, message: string, isSilent: boolean][] = [];
  readonly connection = new Connection(this.greeter.address, undefined, (error, isSilent) => {
    this.lost.push([error.code, error.message, isSilent]);
  });
  #pings = 0;

  /** One that has greeted. */
  static async ready(): Promise<Stage> {
    const stage = new Stage();
    await stage.dialled();
    stage.greeter.greet();
    await stage.time.until(() => stage.connection.isReady, "the greeting");
    return stage;
  }

  async dialled(): Promise<void> {
    await this.time.until(() => this.greeter.isDialled, "the connection");
  }

  /** Whether a sign of life was asked for since this was asked last. */
  async wasAsked(): Promise<boolean> {
    const { greeter, time } = this;
    for (let turn = 0; turn < 20 && greeter.pings === this.#pings; turn++) await time.turn();
    const wasAsked = greeter.pings > this.#pings;
    this.#pings = greeter.pings;
    return wasAsked;
  }

  [Symbol.dispose](): void {
    this.time[Symbol.dispose]();
    this.connection.lose(new EtcdError(ETCD_CODES.CANCELLED, "the test is over"));
    this.greeter[Symbol.dispose]();
  }
}

const { UNAVAILABLE, CANCELLED, UNAUTHENTICATED } = ETCD_CODES;
const silentFor = (ms: number) => [UNAVAILABLE, `unresponsive for ${ms} ms`, true] as const;

Deno.test("an endpoint that misses the handshake deadline is silent, and one that meets it is ready", async () => {
  using mute = new Stage();
  await mute.dialled();
  mute.time.pass(ETCD_CONNECT_MS - 1);
  assertEquals([mute.lost, mute.connection.isOver], [[], false]);
  mute.time.pass(1);
  assertEquals([mute.lost, mute.connection.isOver], [[[...silentFor(ETCD_CONNECT_MS)]], true]);
  await assertRejects(() => mute.connection.whenReady(), EtcdError, "unresponsive for");
});

Deno.test("after its greeting an endpoint may be silent for as long as nobody waits for an answer", async () => {
  using stage = await Stage.ready();
  assertEquals(stage.time.due, []);
  stage.time.pass(600_000);
  assertEquals([stage.lost, await stage.wasAsked()], [[], false]);
});

Deno.test("a response that is a second late causes a ping", async () => {
  using stage = await Stage.ready();
  const { time, connection, greeter } = stage;
  for (let round = 0; round < 2; round++) {
    time.pass(1);
    connection.expectAnswer();
    time.pass(ETCD_SILENCE_MS - 1);
    assertEquals(await stage.wasAsked(), false);
    time.pass(1);
    assertEquals(await stage.wasAsked(), true);
    await time.until(() => time.due.length === 0, "the sign of life");
  }
  greeter.isAlive = false;
  time.pass(1);
  connection.expectAnswer();
  time.pass(ETCD_SILENCE_MS);
  assertEquals(await stage.wasAsked(), true);
  time.pass(ETCD_SILENCE_MS - 1);
  assertEquals(stage.lost, []);
  time.pass(1);
  assertEquals(stage.lost, [[...silentFor(ETCD_SILENCE_MS)]]);
});

Deno.test("data that arrives in time needs no ping, and a later request restarts the timer", async () => {
  using stage = await Stage.ready();
  const { time, connection } = stage;
  connection.expectAnswer();
  time.pass(400);
  connection.hear();
  time.pass(200);
  connection.expectAnswer();
  time.pass(100);
  // It does not begin anew with each request: a busy caller would never ask.
  connection.expectAnswer();
  time.pass(ETCD_SILENCE_MS - 101);
  assertEquals([await stage.wasAsked(), time.due], [false, [1]]);
  time.pass(1);
  assertEquals(await stage.wasAsked(), true);
  await time.until(() => time.due.length === 0, "the sign of life");
  time.pass(1);
  connection.expectAnswer();
  connection.hear();
  time.pass(ETCD_SILENCE_MS);
  assertEquals([await stage.wasAsked(), time.due], [false, []]);
});

Deno.test("an idle stream's connection is pinged periodically, unless data arrived recently", async () => {
  using stage = await Stage.ready();
  const { time, connection } = stage;
  let isNeeded = true;
  connection.watchOver(() => isNeeded);
  time.pass(ETCD_IDLE_MS);
  assertEquals(await stage.wasAsked(), true);
  await time.until(() => time.due.length === 1, "the sign of life");
  time.pass(ETCD_IDLE_MS / 2 + 1);
  connection.hear();
  time.pass(ETCD_IDLE_MS / 2 - 1);
  assertEquals(await stage.wasAsked(), false);
  time.pass(ETCD_IDLE_MS);
  assertEquals(await stage.wasAsked(), true);
  isNeeded = false;
  await time.until(() => time.due.length === 1, "the sign of life");
  time.pass(ETCD_IDLE_MS);
  assertEquals([await stage.wasAsked(), time.due], [false, []]);
});

Deno.test("two concurrent checks share one ping", async () => {
  using stage = await Stage.ready();
  stage.greeter.isAlive = false;
  stage.connection.ask();
  stage.connection.ask();
  assertEquals([stage.time.due, await stage.wasAsked()], [[ETCD_SILENCE_MS], true]);
  assertEquals([await stage.wasAsked(), stage.greeter.pings], [false, 1]);
});

Deno.test("no ping is sent before the handshake", async () => {
  using stage = new Stage();
  await stage.dialled();
  stage.connection.ask();
  assertEquals(stage.time.due, [ETCD_CONNECT_MS]);
});

Deno.test("a lost connection reports once, keeps no timer, and takes no request", async () => {
  using stage = await Stage.ready();
  const { connection, time, lost } = stage;
  connection.watchOver(() => true);
  connection.expectAnswer();
  for (const why of ["first", "second"]) connection.lose(new EtcdError(UNAVAILABLE, why));
  assertEquals([lost, time.due, connection.error?.message], [
    [[UNAVAILABLE, "first", false]],
    [],
    "first",
  ]);
  connection.ask();
  assertEquals(time.due, []);
  assertThrows(() => connection.request("/", {}), EtcdError, "first");
});

Deno.test("a connection takes no more requests after GOAWAY", async () => {
  using stage = await Stage.ready();
  stage.greeter.sayGoodbye();
  await stage.time.until(() => stage.connection.isOver, "the good-bye");
});

Deno.test("a connection that the server closes is lost, with a readable error", async () => {
  using stage = await Stage.ready();
  stage.greeter.hangUp();
  await stage.time.until(() => stage.lost.length > 0, "the end");
  assertEquals(stage.lost, [[UNAVAILABLE, "the connection broke", false]]);
});

Deno.test("a request that is given up does not wait for the greeting, and leaves nobody listening", async () => {
  using stage = new Stage();
  await stage.dialled();
  const [given, kept] = [new AbortController(), new AbortController()];
  const listeners = [given, kept].map(({ signal }) => listenersOf(signal));
  const waiting = [given, kept].map(({ signal }) => stage.connection.whenReady(signal));
  given.abort();
  const { code } = await assertRejects(() => waiting[0] as Promise<void>, EtcdError);
  stage.greeter.greet();
  await waiting[1];
  assertEquals([code, listeners.map((count) => count())], [CANCELLED, [0, 0]]);
});

const PLAIN =
  "it disconnected before the handshake: perhaps it speaks plain, without TLS (etcd://)";
const SECURED = "it disconnected before the handshake: perhaps it speaks TLS (etcds://)";
const BROKEN = "the connection broke";

Deno.test("a connection error is explained from its code and the handshake's progress", () => {
  const of = (code?: string) => Object.assign(new Error("as OpenSSL says it"), { code });
  const table: [Error | undefined, isSecured: boolean, isGreeted: boolean, number, string][] = [
    [undefined, false, true, UNAVAILABLE, BROKEN],
    [undefined, false, false, UNAVAILABLE, SECURED],
    [undefined, true, false, UNAVAILABLE, PLAIN],
    [of("ECONNRESET"), false, false, UNAVAILABLE, SECURED],
    [of("EPIPE"), true, true, UNAVAILABLE, BROKEN],
    [of("ECONNREFUSED"), true, false, UNAVAILABLE, "nothing listens there"],
    [of("ETIMEDOUT"), false, false, UNAVAILABLE, "no answer in time"],
    [of("CERT_HAS_EXPIRED"), true, false, UNAUTHENTICATED, "as OpenSSL says it"],
    [of(), false, true, UNAVAILABLE, "as OpenSSL says it"],
  ];
  for (const [error, isSecured, isGreeted, code, text] of table) {
    const told = connectionError(error, { isSecured, isGreeted });
    assertEquals([told.code, told.message, told.cause], [code, text, error]);
  }
});
