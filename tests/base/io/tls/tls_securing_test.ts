import { assertEquals } from "@std/assert";
import { withFirstBytes } from "../../../../lib/base/io/tls/tls_securing.ts";

Deno.test("bytes read to detect the protocol are returned again first", async () => {
  const asked: unknown[] = [];
  const note = (what: string) => (of?: unknown) => {
    asked.push(of === undefined ? what : [what, of]);
    return Promise.resolve(7);
  };
  const conn = {
    ...{ remoteAddr: "far", localAddr: "near" },
    read: (into: Uint8Array) => Promise.resolve(into.fill(9).length),
    ...{ write: note("write"), closeWrite: note("closeWrite"), close: note("close") },
    ...{ setNoDelay: note("noDelay"), setKeepAlive: note("keepAlive") },
  };
  const made = withFirstBytes(conn as unknown as Deno.TcpConn, Uint8Array.of(1, 2, 3, 4, 5));
  const reads: unknown[] = [];
  for (const length of [2, 4, 2]) {
    const into = new Uint8Array(length);
    reads.push([await made.read(into), ...into]);
  }
  assertEquals(reads, [[2, 1, 2], [3, 3, 4, 5, 0], [2, 9, 9]]);
  assertEquals([made.remoteAddr, made.localAddr] as unknown[], ["far", "near"]);
  const chunk = Uint8Array.of(1);
  assertEquals(await made.write(chunk), 7);
  void made.closeWrite();
  made.close();
  made.setNoDelay(true);
  made.setKeepAlive(false);
  assertEquals(asked, [["write", chunk], "closeWrite", "close", ["noDelay", true], [
    "keepAlive",
    false,
  ]]);
});
