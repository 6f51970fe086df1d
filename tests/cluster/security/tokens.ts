import { assert } from "@std/assert";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import type { Node } from "../../../lib/node/mod.ts";
import {
  parseToken,
  SECURITY_SERVICE,
  type Token,
  type TokenKind,
} from "../../../lib/cluster/security/mod.ts";

/** Makes a token, in the process of the master; it lets in any number of machines. */
export async function newToken(
  master: Node,
  kind: TokenKind,
  roles: string[] = [],
): Promise<Token> {
  const body = { op: "token-create", kind, roles };
  const made = await master.call(SECURITY_SERVICE, body, { node: master.id }) as JsonObject;
  const token = parseToken(String(made["token"]));
  assert(token !== undefined);
  return token;
}
