/** The network compliance suite as a program for Node.js; `net_socket_slow_test.ts` bundles it. */
import { once } from "node:events";
import net from "node:net";
import { test } from "node:test";
import { type Address, ClusterError } from "../../../../lib/base/core/mod.ts";
import { type Sockets, SystemIds, TcpNetwork } from "../../../../lib/base/io/mod.ts";
import { socketConnection } from "../../../../lib/base/io/nodejs/mod.ts";
import { SYSTEM_SOCKETS } from "../../../../lib/base/io/sockets.ts";
import { TlsSecuring } from "../../../../lib/base/io/tls/mod.ts";
import {
  memberCredentials,
  testAuthority,
  TestSecurity,
} from "../../../support/secured_members.ts";
import { testNetworkCompliance } from "../network_compliance.ts";
import { until } from "../until.ts";

// A client never listens. The suite does, synchronously, which only this internal function allows.
const { _createServerHandle: bind } = net as unknown as {
  _createServerHandle(host: string, port: number, family: number): object;
};

const sockets: Sockets = {
  connect: SYSTEM_SOCKETS.connect,
  listen({ host, port }, { accepted }) {
    const server = net.createServer(
      { allowHalfOpen: true },
      (socket) => accepted(socketConnection(socket)),
    );
    server.on("error", () => {}).listen(bind(host, port, 4));
    if (!server.listening) throw new ClusterError("ADDRESS_TAKEN", "The port is in use");
    const address = { host, port: (server.address() as net.AddressInfo).port };
    return { address, close: () => void server.close() };
  },
};

async function connectAndReset(address: Address, times: number) {
  for (let time = 0; time < times; time++) {
    const socket = net.connect(address, () => socket.resetAndDestroy());
    await once(socket, "close");
  }
}

const authority = await testAuthority();
const security = new TestSecurity(
  authority,
  await memberCredentials(authority, new SystemIds().next()),
);
for (const name of ["node:net", "node:tls"]) {
  testNetworkCompliance(name, () => ({
    network: new TcpNetwork({}, {
      sockets,
      securing: name === "node:tls" ? new TlsSecuring(security) : undefined,
    }),
    here: { host: "127.0.0.1", port: 0 },
    // A malformed name fails without a DNS query.
    nowhere: { host: "no such host", port: 1 },
    connectAndReset,
    now: () => performance.now(),
    until,
  }), test);
}
