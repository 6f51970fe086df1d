import { assertEquals } from "@std/assert";
import type { LinkSecurity } from "../../../lib/base/core/mod.ts";
import { systemPorts, TcpNetwork } from "../../../lib/base/io/mod.ts";
import { TlsSecuring } from "../../../lib/base/io/tls/mod.ts";
import { dial } from "../../../lib/base/transport/dial.ts";

Deno.test("a cancelled dial closes its connection without waiting for the peer", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const ports = systemPorts();
  let isClosed = false;
  const { network } = ports;
  const connect = network.dial.bind(network);
  network.dial = (address, timeout, handler) =>
    connect(address, timeout, {
      ...handler,
      connected(link) {
        handler.connected(link);
        link.attach({ message() {}, closed: () => isClosed = true });
      },
    });
  const address = { host: "127.0.0.1", port: listener.addr.port };
  const attempt = dial(ports, address, { type: "hello" }, 60_000, { opened() {}, failed() {} });
  using peer = await listener.accept();
  await peer.read(new Uint8Array(1_024));
  attempt.cancel();
  assertEquals(await peer.read(new Uint8Array(1)), null);
  assertEquals(isClosed, true);
});

Deno.test("closing a listener ends the TLS handshakes that it had accepted", async () => {
  const accepted = Promise.withResolvers<void>();
  const security = { credentials: { key: "unused" }, isMemberHost: () => accepted.resolve() };
  const securing = new TlsSecuring(security as unknown as LinkSecurity);
  const listener = new TcpNetwork({}, { securing })
    .listen({ host: "127.0.0.1", port: 0 }, (link) => link.close());
  using silent = await Deno.connect({ hostname: "127.0.0.1", port: listener.address.port });
  await accepted.promise;
  listener.close();
  assertEquals(securing.handshakes.failed, 1);
  assertEquals(await silent.read(new Uint8Array(1)), null);
});
