import { assertEquals } from "@std/assert";
import { ClusterError, HANDSHAKE_MS, type LinkCredentials } from "../../../../lib/base/core/mod.ts";
import { SystemIds } from "../../../../lib/base/io/mod.ts";
import { TLS_FIRST_BYTE_MS } from "../../../../lib/base/io/tls/limits.ts";
import { type JudgedConnection, TlsSecuring } from "../../../../lib/base/io/tls/mod.ts";
import { HeldTime } from "../../../support/held_time.ts";
import {
  memberCredentials,
  testAuthority,
  TestSecurity,
} from "../../../support/secured_members.ts";
import { PlayedConn } from "../played_conn.ts";

const authority = await testAuthority();
const ada = await memberCredentials(authority, new SystemIds().next());
/** How a ClientHello begins: its record, its length, and the versions, which never change. */
const HELLO = [0x16, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3];

/** A secured node that accepts a connection which the test plays. */
function accepting(credentials: LinkCredentials = ada) {
  const securing = new TlsSecuring(new TestSecurity(authority, credentials));
  const conn = new PlayedConn();
  const judged: JudgedConnection[] = [];
  securing.accept(conn as unknown as Deno.TcpConn, (connection) => judged.push(connection));
  const { handshakes } = securing;
  return { conn, judged, handshakes, isClosed: () => conn.asked.includes("close") };
}

Deno.test("a silent connection holds a slot for 3 s, and a started handshake for 5 s", async () => {
  using time = new HeldTime();
  for (const [begins, mostMs] of [[false, TLS_FIRST_BYTE_MS], [true, HANDSHAKE_MS]] as const) {
    const { conn, judged, handshakes, isClosed } = accepting();
    if (begins) await conn.says(Uint8Array.from(HELLO));
    assertEquals(time.due.slice(0, 1), [mostMs]);
    time.pass(mostMs - 1);
    assertEquals([isClosed(), handshakes.failed], [false, 0]);
    time.pass(1);
    assertEquals([isClosed(), handshakes.failed, judged], [true, 1, []]);
  }
});

Deno.test("garbage starts no handshake, and is disconnected", async () => {
  using time = new HeldTime();
  for (const at of [1, 5, 9, 10]) {
    const { conn, judged, handshakes, isClosed } = accepting();
    const bytes = Uint8Array.from(HELLO);
    bytes[at] = 9;
    await conn.says(bytes);
    assertEquals(
      [isClosed(), handshakes.failed, judged, time.due],
      [true, 1, [], []],
      `byte ${at}`,
    );
  }
  const gone = accepting();
  await gone.conn.says(null);
  assertEquals([gone.isClosed(), gone.handshakes.failed], [true, 1]);
});

Deno.test("a plain client's first bytes are kept, and it is told that the port is secured", async () => {
  using time = new HeldTime();
  const { conn, judged, handshakes } = accepting();
  await conn.says(new TextEncoder().encode("hello"));
  const [{ connection, standing } = {} as JudgedConnection] = judged;
  assertEquals(standing instanceof ClusterError && standing.code, "SECURED");
  const into = new Uint8Array(9);
  assertEquals([await connection.read(into), into[0], time.due], [5, 0x68, []]);
  assertEquals(handshakes, { "done": 0, "failed": 0, "turned-away": 0 });
});

Deno.test("a node that has no certificate yet turns everybody away", () => {
  const { handshakes, isClosed } = accepting({ trust: ada.trust });
  assertEquals([isClosed(), handshakes["turned-away"]], [true, 1]);
});
