import { assertEquals, assertThrows } from "@std/assert";
import {
  ClusterError,
  type Link,
  type Need,
  type Rights,
  Signal,
} from "../../../lib/base/core/mod.ts";
import type { Connection } from "../../../lib/base/transport/connection.ts";
import {
  accessFault,
  checkSaysNeeds,
  checkStanding,
  isOfVoter,
  type Sender,
} from "../../../lib/base/transport/link_standing.ts";

const ADA = "0193a000-0000-7000-8000-00000000000a";
const BOB = "0193a000-0000-7000-8000-00000000000b";

/** What the certificate of a member says. */
function identityOf(kind: "voter" | "node") {
  return { kind, id: ADA, cluster: BOB, serial: "01", notAfter: 1, authority: "a".repeat(64) };
}

const VOTER: Link["standing"] = { standing: "member", identity: identityOf("voter") };
const NODE: Link["standing"] = { standing: "member", identity: identityOf("node") };
const RENEWS: Link["standing"] = { standing: "may-renew", identity: identityOf("voter") };
const STRANGER: Link["standing"] = { standing: "stranger" };
const REFUSED = new ClusterError("REMOVED", "It was removed");

/** What a token lets a program do: those actions, with whatever name. */
function rightsTo(actions: string[], over?: ClusterError): Rights {
  return {
    principal: "client:c1",
    allows: ({ action }) => actions.includes(action),
    over,
    onChange: new Signal(),
    leave: () => {},
  };
}

const SEE: Need = { action: "see" };
const WRITE: Need = { action: "write", name: "job/", isPrefix: true };
const OPERATE: Need = { action: "operate" };

Deno.test("in a secured cluster each may say what its certificate or token lets it, and no more", () => {
  const over = new ClusterError("TOKEN_EXPIRED", "Its time is over");
  const table: [
    standing: Link["standing"],
    role: "member" | "client",
    rights: Rights | undefined,
    from: Sender,
    needs: Need[],
    code: string | undefined,
  ][] = [
    // Plain links: everybody may do everything.
    [undefined, "client", undefined, "client", [OPERATE], undefined],
    [REFUSED, "client", undefined, "client", [], "REMOVED"],
    [REFUSED, "client", undefined, "stranger", [], undefined],
    // Programs.
    [STRANGER, "client", undefined, "stranger", [], undefined],
    [STRANGER, "client", undefined, "anyone", [SEE], "UNAUTHENTICATED"],
    [STRANGER, "client", rightsTo(["see"]), "client", [SEE], undefined],
    [STRANGER, "client", rightsTo(["see"]), "client", [SEE, WRITE], "FORBIDDEN"],
    [STRANGER, "client", rightsTo(["see"], over), "client", [SEE], "TOKEN_EXPIRED"],
    [VOTER, "client", undefined, "client", [SEE], "UNAUTHENTICATED"],
    [RENEWS, "member", undefined, "member", [], "UNAUTHENTICATED"],
    // Members.
    [VOTER, "member", undefined, "voter", [OPERATE], undefined],
    [NODE, "member", undefined, "voter", [], "FORBIDDEN"],
    [NODE, "member", undefined, "member", [SEE, WRITE], undefined],
    [NODE, "member", undefined, "anyone", [SEE, OPERATE], "FORBIDDEN"],
    [NODE, "member", undefined, "anyone", [{ action: "admin" }], "FORBIDDEN"],
  ];
  for (const [standing, role, rights, from, needs, code] of table) {
    const connection = { link: { standing }, peer: { role, rights } } as unknown as Connection;
    const what = JSON.stringify([standing, role, from, needs]);
    assertEquals(accessFault(connection, from, needs)?.code, code, what);
  }
  const connection = { link: { standing: STRANGER }, peer: { rights: rightsTo([]) } };
  const fault = accessFault(connection as unknown as Connection, "client", [WRITE]);
  assertEquals(fault?.message, "Your token does not let you write job/*");
  assertEquals(fault?.details, { action: "write", name: "job/" });
});

Deno.test("only voters are trusted about the leader, and any member in a plain cluster", () => {
  const believed = [undefined, VOTER, NODE, RENEWS, STRANGER, REFUSED].map((standing) =>
    isOfVoter({ standing })
  );
  assertEquals(believed, [true, true, false, false, false, false]);
});

Deno.test("a member opens a link as who its certificate names, and a program as it likes", () => {
  const check = (standing: Link["standing"], role: "member" | "client", id = ADA) => () =>
    checkStanding(
      { standing } as Link,
      { role, node: { id, name: "n", address: "a:1" } } as unknown as Parameters<
        typeof checkStanding
      >[1],
    );
  for (const standing of [undefined, VOTER, NODE]) check(standing, "member")();
  for (const standing of [undefined, STRANGER, REFUSED, RENEWS]) check(standing, "client")();
  const table = [
    [check(VOTER, "member", BOB), "IDENTITY_MISMATCH"],
    [check(STRANGER, "member"), "UNAUTHENTICATED"],
    [check(RENEWS, "member"), "CERTIFICATE_EXPIRED"],
    [check(REFUSED, "member"), "REMOVED"],
  ] as const;
  for (const [open, code] of table) assertEquals(assertThrows(open, ClusterError).code, code);
});

Deno.test("a message that is open to clients must declare its needs", () => {
  for (const from of ["client", "anyone"] as const) {
    assertThrows(() => checkSaysNeeds("toy-count", from, undefined), TypeError, "toy-count");
    checkSaysNeeds("toy-count", from, []);
  }
  for (const from of ["member", "voter", "stranger"] as const) {
    checkSaysNeeds("toy-count", from, undefined);
  }
});
