import { assertEquals, assertRejects } from "@std/assert";
import { connectAs } from "../../../lib/messaging/client/mod.ts";
import { type TokenKind, tokenOf, tokenText } from "../../../lib/cluster/security/rules/mod.ts";
import { Street } from "../../support/street.ts";

Deno.test("connectAs sends an access token or none, and never another kind", async () => {
  const street = new Street([{ kind: "refused", message: "nothing listens there" }]);
  const connect = connectAs(() => street.ports, () => Promise.reject(new Error("it is secured")));
  const dial = street.ports.network.dial.bind(street.ports.network);
  const text = (kind: TokenKind) =>
    tokenText(tokenOf(kind, "a".repeat(64), "b".repeat(10), "c".repeat(40)));
  const table: [token: string | undefined, comes: string][] = [
    [undefined, "No member answers"],
    ["of my own making", "That is not an access token"],
    [text("voter"), "That is not an access token"],
    [text("join"), "That is not an access token"],
    [text("admin"), "it is secured"],
    [text("client"), "it is secured"],
  ];
  for (const [token, comes] of table) {
    const connecting = connect(street.addresses[0] as never, token, dial);
    const failing = assertRejects(() => connecting, Error, comes);
    await street.comesTo(failing);
    assertEquals(street.dialled.splice(0).length, token === undefined ? 1 : 0);
  }
});
