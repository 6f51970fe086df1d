/** A program with `tcp`. It echoes, and after its input adds `@` and `MUSTER_TCP_HOST`. */
export const ECHO_COMMAND: string[] = [
  ...[Deno.execPath(), "eval", "--no-config"],
  `for await (const client of Deno.listen({ hostname: "127.0.0.1", port: +process.env.PORT })) {
    (async () => {
      using _ = client;
      const [buffer, writer] = [new Uint8Array(65536), client.writable.getWriter()];
      for (let size; size = await client.read(buffer);) await writer.write(buffer.slice(0, size));
      await writer.write(new TextEncoder().encode("@" + process.env.MUSTER_TCP_HOST));
    })().catch(() => {});
  }`,
];

/** Opens a connection. Unlike one of `node:net`, it can always write after a half-close. */
export function dial(hostname: string, port: number): Promise<Deno.TcpConn> {
  return Deno.connect({ hostname, port });
}

/** Sends a string and half-closes. Returns all that comes back, and closes. */
export async function exchange(connection: Deno.TcpConn, text: string): Promise<string> {
  using _ = connection;
  const send = async () => {
    await connection.writable.getWriter().write(new TextEncoder().encode(text));
    await connection.closeWrite();
  };
  const receive = async () => {
    const buffer = new Uint8Array(65_536);
    let reply = "";
    for (let count: number | null; (count = await connection.read(buffer)) !== null;) {
      reply += new TextDecoder().decode(buffer.subarray(0, count));
    }
    return reply;
  };
  return (await Promise.all([receive(), send()]))[0];
}
