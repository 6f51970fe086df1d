import { assertEquals } from "@std/assert";
import { ClusterError, type Link, type Rights } from "../../../lib/base/core/mod.ts";
import {
  ClientSessions,
  type KnownToken,
  rulesOf,
} from "../../../lib/cluster/security/client_sessions.ts";
import type { Token } from "../../../lib/cluster/security/mod.ts";
import { TOKEN_LOOK_MS, tokenText } from "../../../lib/cluster/security/rules/mod.ts";
import { TokenBook } from "../../../lib/cluster/security/token_book.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { settle } from "../../support/settle.ts";
import { AgreedSecurity, codeOf } from "./agreed_security.ts";

/** A member that programs show tokens to. */
async function member() {
  const agreed = await AgreedSecurity.founded();
  const { clock, certificates } = agreed;
  const book = new TokenBook(agreed, () => clock.wallTime());
  const state = { isReachable: true, lookups: 0 };
  const lookup = (ids: readonly string[]) => {
    state.lookups++;
    if (!state.isReachable) return Promise.reject(new ClusterError("NO_QUORUM", "no"));
    return Promise.resolve(new Map(book.known(ids).map((known) => [known.record.id, known])));
  };
  let wrong = 0;
  const sessions = new ClientSessions(clock, certificates, lookup, { note: () => void wrong++ });
  const show = async (token: Token, link: Link = new FakeLink(), secret = token.secret) =>
    await sessions.begin(`${token.id}-${secret}`, link);
  /** The time comes at which tokens are looked at again. */
  const look = async () => {
    clock.advance(clock.time + TOKEN_LOOK_MS);
    await settle();
  };
  return { agreed, clock, book, state, sessions, show, look, wrong: () => wrong };
}

Deno.test("only a valid client token with its secret authenticates", async () => {
  const { agreed, clock, show, wrong, state } = await member();
  const client = agreed.token("client", { lifeMs: 1_000, roles: ["read-only"] });
  const rights = await show(client);
  const read = (name: string) => rights.allows({ action: "read", name });
  assertEquals([rights.principal, read("a"), read("$a")], [`client:${client.id}`, true, false]);
  assertEquals(await codeOf(show(agreed.token("admin"))), undefined);
  for (const kind of ["join", "voter"] as const) {
    assertEquals(await codeOf(show(agreed.token(kind))), "TOKEN_INVALID");
  }
  assertEquals(await codeOf(show(client, new FakeLink(), "5a")), "TOKEN_INVALID");
  assertEquals(await codeOf(show({ ...client, id: "c0000000000" })), "TOKEN_INVALID");
  assertEquals([wrong(), state.lookups], [4, 6]);
  clock.time += 1_000;
  assertEquals([await codeOf(show(client)), wrong()], ["TOKEN_EXPIRED", 4]);
});

Deno.test("a token is checked without a link, by its whole text", async () => {
  const { agreed, clock, sessions, wrong } = await member();
  const client = agreed.token("client", { lifeMs: 1_000 });
  const check = async (text: string) => await codeOf(sessions.check(text));
  assertEquals([await check(tokenText(client)), clock.due], [undefined, []]);
  for (const text of ["", "no token", tokenText({ ...client, secret: "5a".repeat(20) })]) {
    assertEquals(await check(text), "TOKEN_INVALID");
  }
  assertEquals(wrong(), 3);
  clock.time += 1_000;
  assertEquals(await check(tokenText(client)), "TOKEN_EXPIRED");
});

Deno.test("a narrowed role or an invalid token takes effect at the next check", async () => {
  const { agreed, clock, show, look, state, sessions } = await member();
  const put = (rules: string[]) => agreed.copy.apply({ type: "security-role", name: "r", rules });
  put(["read:a"]);
  const [kept, revoked, brief] = [
    agreed.token("client", { roles: ["r"] }),
    agreed.token("client"),
    agreed.token("client", { lifeMs: 2 * TOKEN_LOOK_MS }),
  ];
  const links = [new FakeLink(), new FakeLink(), new FakeLink()];
  const all: Rights[] = [];
  for (const [at, token] of [kept, revoked, brief].entries()) {
    all.push(await show(token, links[at]));
  }
  const changes = [0, 0, 0];
  for (const [at, { onChange }] of all.entries()) onChange.subscribe(() => changes[at]!++);
  await look();
  assertEquals([changes, clock.due.length], [[0, 0, 0], 1]);
  put(["read:b"]);
  state.isReachable = false;
  agreed.copy.apply({ type: "security-revoke", id: revoked.id });
  await look();
  assertEquals(changes, [0, 0, 0], "without an answer what was known goes on counting");
  state.isReachable = true;
  await look();
  assertEquals(changes, [1, 1, 1]);
  assertEquals(all.map(({ over }) => over?.code), [undefined, "TOKEN_INVALID", "TOKEN_EXPIRED"]);
  assertEquals(links.map(({ isClosed, sent }) => [isClosed, sent[0]?.["code"]]), [
    [false, undefined],
    [true, "TOKEN_INVALID"],
    [true, "TOKEN_EXPIRED"],
  ]);
  const [rights] = all as [Rights];
  assertEquals(["a", "b"].map((name) => rights.allows({ action: "read", name })), [false, true]);
  // Whoever has gone is looked at no more.
  const { lookups } = state;
  rights.leave();
  await look();
  await look();
  assertEquals([state.lookups - lookups, clock.due], [1, []]);
  await show(kept);
  assertEquals(clock.due.length, 1);
  sessions.stop();
  await show(kept);
  assertEquals(clock.due, []);
});

Deno.test("roles combine as a union, and no client token operates the cluster", () => {
  const known = (id: string, roles: string[]) =>
    ({
      record: { id, roles },
      roles: { ops: ["operate", "see"], shop: ["read:a"] },
    }) as unknown as KnownToken;
  assertEquals(rulesOf(known("c0000000001", ["shop", "ops", "gone"])), ["read:a", "see"]);
  assertEquals(rulesOf(known("a0000000001", ["ops", "admin"])), ["operate", "see", "admin"]);
  assertEquals(rulesOf(known("c0000000001", ["admin"])), []);
});

Deno.test("a member knows the tokens of programs, and when one of them may have changed", async () => {
  const { agreed, clock, book } = await member();
  const versions = [book.version];
  const ends = agreed.token("client", { lifeMs: 1_000 });
  versions.push(book.version);
  const join = agreed.token("join");
  assertEquals(book.known([ends.id, join.id]).map(({ record }) => record.id), [ends.id]);
  assertEquals([book.known(["x"]), book.find(ends.id)?.record.id], [[], ends.id]);
  versions.push(book.version);
  clock.time += 999;
  assertEquals(book.version, versions.at(-1));
  clock.time++;
  versions.push(book.version);
  assertEquals([book.find(ends.id), book.known([ends.id]).length], [undefined, 1]);
  assertEquals(new Set(versions).size, versions.length);
});

Deno.test("a client that connects during a check of the others is not taken for revoked", async () => {
  const agreed = await AgreedSecurity.founded();
  const { clock, certificates } = agreed;
  const book = new TokenBook(agreed, () => clock.wallTime());
  let answered = Promise.resolve();
  const lookup = async (ids: readonly string[]) => {
    await answered;
    return new Map(book.known(ids).map((known) => [known.record.id, known]));
  };
  const sessions = new ClientSessions(clock, certificates, lookup, { note: () => {} });
  const show = ({ id, secret }: Token) => sessions.begin(`${id}-${secret}`, new FakeLink());
  await show(agreed.token("client"));
  const slow = Promise.withResolvers<void>();
  answered = slow.promise;
  clock.advance(clock.time + TOKEN_LOOK_MS);
  answered = Promise.resolve();
  const late = await show(agreed.token("client"));
  slow.resolve();
  await settle();
  assertEquals(late.over, undefined);
});
