/**
 * A Socket.IO project, whose page records what happens to its sockets.
 *
 * @module
 */

/** What the page knows about each of its `sockets`. */
export interface SocketRecord {
  /** The server that it is connected to. */
  readonly server?: { readonly edition: number; readonly worker: string };
  /** How often it has failed to connect, or lost its connection. */
  readonly drops: number;
  /** The longest time from a disconnection to the next server's answer. */
  readonly longestGapMs: number;
  /** Whether it polls or uses a WebSocket, as it is meant to. */
  readonly hasTransport: boolean;
}

/** Half of the sockets keep polling. The others upgrade to WebSockets, as by default. */
const PAGE = `<script src="/socket.io/socket.io.js"></script><script>
  var sockets = [true, false, true, false].map((upgrade) => {
    const socket = io({ forceNew: true, upgrade });
    const record = {
      drops: 0,
      longestGapMs: 0,
      get hasTransport() { return upgrade === (socket.io.engine.transport.name === "websocket"); },
    };
    let lostAt;
    socket.on("connect", () => socket.emit("who", (server) => {
      record.server = server;
      if (lostAt) record.longestGapMs = Math.max(record.longestGapMs, performance.now() - lostAt);
      lostAt = undefined;
    }));
    for (const event of ["disconnect", "connect_error"]) socket.on(event, () => {
      record.server = undefined;
      record.drops++;
      lostAt ??= performance.now();
    });
    return record;
  });
</script>`;

/** The project, which serves these host names. */
export function chatFiles(
  edition: number,
  hosts: readonly string[],
  hasAffinity: boolean,
): Record<string, string> {
  const tls = { certSecret: "TLS_CERT", keySecret: "TLS_KEY" };
  const http = { port: 443, hosts, tls, ...hasAffinity && { affinity: "address" } };
  const times = { minHealthyMs: 1_000, drainTimeoutMs: 2_000 };
  const web = { command: ["node", "server.js"], workers: 2, http, ...times };
  return {
    "services.json": JSON.stringify({ name: "chat", install: "npm ci", programs: { web } }),
    "server.js": `const server = require("http").createServer((_, response) =>
        response.setHeader("content-type", "text/html").end(${JSON.stringify(PAGE)}));
      const self = { edition: ${edition}, worker: crypto.randomUUID() };
      require("socket.io")(server).on("connection", (socket) =>
        socket.on("who", (answer) => answer(self)));
      server.listen(process.env.PORT, "127.0.0.1");`,
  };
}
