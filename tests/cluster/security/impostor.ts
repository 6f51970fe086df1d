import tls from "node:tls";
import { SystemCryptography } from "../../../lib/base/io/tls/mod.ts";

/** Somebody in between, with an authority of their own, who notes what they hear. */
export class Impostor implements AsyncDisposable {
  /** What was said to it, in the clear. */
  readonly heard: Uint8Array[] = [];
  readonly address: string;
  /** How many came. */
  connections = 0;
  readonly #server: tls.Server;
  readonly #sockets = new Set<tls.TLSSocket>();

  private constructor(server: tls.Server) {
    this.#server = server;
    server.on("connection", () => this.connections++);
    server.on("secureConnection", (socket) => {
      this.#sockets.add(socket);
      socket.on("data", (chunk: Uint8Array) => this.heard.push(chunk));
      socket.on("error", () => {});
    });
    const { address, port } = server.address() as { address: string; port: number };
    this.address = `${address}:${port}`;
  }

  /** Listens, and says that it is that member. */
  static async listening(uri: string, host = "127.0.0.1"): Promise<Impostor> {
    const cryptography = new SystemCryptography();
    await cryptography.load();
    const second = Math.floor(Date.now() / 1_000) * 1_000;
    const times = { notBefore: second - 60_000, notAfter: second + 60_000 };
    const authority = await cryptography.newAuthority("Muster", times);
    const { publicKey, privateKey } = await cryptography.newKeyPair();
    const certificate = await cryptography.signMember(authority, uri, publicKey, times);
    const server = tls.createServer({
      cert: certificate + authority.certificate,
      key: privateKey,
      ALPNProtocols: ["muster/1"],
    });
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    return new Impostor(server);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }
}

// In a process of its own, for a network of its own: impostor.ts HOST URI
if (import.meta.main) {
  const [host, uri = ""] = Deno.args;
  const impostor = await Impostor.listening(uri, host);
  console.log(`ready ${impostor.address}`);
  setInterval(() => {
    const bytes = impostor.heard.reduce((sum, { length }) => sum + length, 0);
    if (bytes > 0) console.log(`heard ${bytes} bytes`);
  }, 50);
}
