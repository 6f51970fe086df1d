import { Buffer } from "node:buffer";
import { once } from "node:events";
import * as http from "node:http";
import * as net from "node:net";
import { eventually } from "../eventually.ts";
import { outputOf } from "../output_of.ts";

/** A worker in this process. */
export interface Worker extends AsyncDisposable {
  readonly port: number;
  readonly server: http.Server;
  /** The requests that it has received. */
  readonly seen: http.IncomingMessage[];
}

/** Starts a worker. A string is its response to every request. */
export async function startWorker(serve: string | http.RequestListener): Promise<Worker> {
  const seen: http.IncomingMessage[] = [];
  const sockets = new Set<net.Socket>();
  const server = http.createServer({ maxHeaderSize: 1 << 20 }, (request, response) => {
    seen.push(request.on("error", () => {}));
    if (typeof serve === "string") request.resume().on("end", () => response.end(serve));
    else serve(request, response);
  });
  server.maxHeadersCount = 0;
  server.on("connection", (socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as net.AddressInfo).port,
    server,
    seen,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/** A client that writes and reads bytes, as Latin-1 strings. */
export class RawClient implements Disposable {
  readonly socket: net.Socket;
  received = "";
  isClosed = false;
  /** Whether the connection ended with an error, and not with a FIN. */
  hasFailed = false;

  /** Connects to a loopback port, or takes over a socket, and sends `text`. */
  constructor(to: number | net.Socket, text = "", host = "127.0.0.1") {
    this.socket = typeof to === "number" ? net.connect(to, host) : to;
    this.socket
      .on("data", (chunk: Buffer) => this.received += chunk.toString("latin1"))
      .on("error", () => this.hasFailed = true)
      .on("close", () => this.isClosed = true);
    if (text !== "") this.write(text);
  }

  write(text: string): void {
    this.socket.write(Buffer.from(text, "latin1"));
  }

  /** Waits for some text, and returns all that has arrived. */
  async until(text: string): Promise<string> {
    await eventually(`${text} arrives`, () => this.received.includes(text) || this.isClosed);
    if (!this.received.includes(text)) throw new Error(`No ${text} in: ${this.received}`);
    return this.received;
  }

  /** Waits for the connection to close, and returns all that has arrived. */
  async closed(): Promise<string> {
    const on = (listener: () => void) => {
      this.socket.on("close", listener);
      return () => this.socket.off("close", listener);
    };
    await eventually("the connection closes", () => this.isClosed, [{ on }]);
    return this.received;
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

/** A request without a body. `line` is its method and path. */
export function head(line: string, ...headers: string[]): string {
  const host = headers.some((each) => /^host:/i.test(each)) ? [] : ["Host: app.test"];
  return [`${line} HTTP/1.1`, ...host, ...headers, "", ""].join("\r\n");
}

/** Sends one request on a new connection. Returns the status and the body, like `200 ok`. */
export async function ask(port: number, line = "GET /", ...headers: string[]): Promise<string> {
  const text = await new RawClient(port, head(line, "Connection: close", ...headers)).closed();
  return `${text.slice(9, 12)} ${text.slice(text.indexOf("\r\n\r\n") + 4)}`.trim();
}

/** Sends a POST that is larger than the sockets' buffers, and only then reads the status. */
export async function upload(connection: Deno.Conn, header: string): Promise<number> {
  const body = Buffer.alloc(16 << 20);
  const request = head("POST /", header, `Content-Length: ${body.length}`);
  let rest = Buffer.concat([Buffer.from(request), body]);
  while (rest.length > 0) rest = rest.subarray(await connection.write(rest));
  const start = Buffer.alloc(12);
  await connection.read(start);
  return Number(start.toString().slice(9));
}

/** Writes a self-signed certificate for `name` to `FILE.crt` and `FILE.key`. */
export async function writeCertificate(folder: string, file: string, name: string): Promise<void> {
  await outputOf([
    ...["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
    ...["-nodes", "-keyout", `${file}.key`, "-out", `${file}.crt`, "-subj", `/CN=${name}`],
  ], folder);
}
