import { type Address, ClusterError } from "../../../base/core/mod.ts";
import { EXEC_CHUNK_BYTES } from "./limits.ts";

/** A chunk of a tunnel, either way: bytes in base64, or `null` at the end of that direction. */
export type TunnelChunk = string | null;

/** The result of a tunnel's stream. */
export interface TunnelResult {
  /** The program's `tcp.port`, or the port inside its image. */
  readonly port: number;
}

/** Where a tunnel's connections enter a member's proxy. */
export interface TunnelEntrance extends TunnelResult {
  /** The address to connect to. */
  readonly relay: Address;
  /** The number of the release that runs. */
  readonly release: number;
  /** Keeps the relay open until it is disposed of. */
  readonly hold: Disposable | undefined;
}

/** Carries a connection over a stream, until both directions have ended or one fails. */
export async function carry(
  connection: Deno.TcpConn,
  incoming: AsyncIterable<unknown>,
  send: (chunk: TunnelChunk) => unknown,
): Promise<void> {
  connection.setNoDelay(true);
  const read = async () => {
    const buffer = new Uint8Array(EXEC_CHUNK_BYTES);
    for (let count: number | null; (count = await connection.read(buffer)) !== null;) {
      await send(buffer.subarray(0, count).toBase64());
    }
    await send(null);
  };
  const write = async () => {
    for await (const chunk of incoming) {
      if (chunk === null) await connection.closeWrite();
      else if (typeof chunk !== "string") throw new ClusterError("BAD_REQUEST", "Expected base64");
      else {
        const bytes = Uint8Array.fromBase64(chunk);
        for (let at = 0; at < bytes.length;) at += await connection.write(bytes.subarray(at));
      }
    }
  };
  await Promise.all([read(), write()]);
}
