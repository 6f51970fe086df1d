import { connect, type TLSSocket } from "node:tls";
import { ClusterError, type LinkCredentials, type Millis } from "../../core/mod.ts";
import { newAuthority, newKeyPair, signMember } from "./authority.ts";
import { ConnDuplex, type RawConnection } from "./conn_duplex.ts";
import { HandshakeServers, tlsOptions } from "./handshake_server.ts";

/** The oldest Deno whose TLS verifies client certificates. */
const OLDEST_RUNTIME = [2, 9] as const;
/** Milliseconds for a handshake of this process with itself, on a machine that is busy. */
const SELF_CHECK_MS: Millis = 5_000;

/**
 * Throws `NOT_PERMITTED` unless the runtime's TLS refuses untrusted certificates; older versions
 * reported every client as authorized. It checks the version, then runs an in-memory handshake.
 */
export async function checkRuntime(version: string = Deno.version.deno): Promise<void> {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [oldestMajor, oldestMinor] = OLDEST_RUNTIME;
  if (major < oldestMajor || (major === oldestMajor && minor < oldestMinor)) {
    throw new ClusterError(
      "NOT_PERMITTED",
      `Secured clusters need Deno ${oldestMajor}.${oldestMinor}; this is ${version}, whose TLS ` +
        "accepts untrusted clients",
    );
  }
  const member = await throwaway();
  const stranger = await throwaway();
  // The outsider trusts the member's CA, but the member does not trust the outsider's.
  const { isFooled, isRight } = await shakeHands(member, { ...stranger, trust: member.trust });
  if (!isFooled && isRight) return;
  const reason = isFooled ? "accepts untrusted certificates" : "refuses members";
  throw new ClusterError("NOT_PERMITTED", `TLS of this runtime (Deno ${version}) ${reason}`);
}

/** Credentials from a temporary CA. */
async function throwaway(): Promise<LinkCredentials> {
  // Wide dates, so that a wrong clock does not fail the check.
  const times = { notBefore: 0, notAfter: Date.UTC(2100, 0, 1) };
  const authority = await newAuthority("Muster self-check", times);
  const { publicKey, privateKey } = await newKeyPair();
  const own = await signMember(authority, "muster://self/node/check", publicKey, times);
  return { trust: [authority.certificate], chain: own + authority.certificate, key: privateKey };
}

/**
 * Runs an in-memory handshake from an outsider to a member. `isFooled`: the member accepted the
 * outsider. `isRight`: the outsider accepted the member.
 */
function shakeHands(
  member: LinkCredentials,
  stranger: LinkCredentials,
): Promise<{ isFooled: boolean; isRight: boolean }> {
  const [near, far] = pipe();
  const streams = [new ConnDuplex(near), new ConnDuplex(far)] as const;
  return new Promise((resolve) => {
    let accepted: TLSSocket | undefined;
    const dialled = connect({
      ...tlsOptions(stranger),
      // deno-lint-ignore no-explicit-any -- any duplex will do, which the types do not say.
      socket: streams[1] as any,
      servername: "muster.invalid",
      checkServerIdentity: () => undefined,
    });
    const end = () => {
      clearTimeout(timer);
      resolve({ isFooled: accepted?.authorized === true, isRight: dialled.authorized === true });
      for (const stream of [accepted, dialled, ...streams]) stream?.destroy();
    };
    const timer = setTimeout(end, SELF_CHECK_MS);
    let open = 2;
    const opened = () => --open === 0 && end();
    dialled.on("secureConnect", opened);
    dialled.on("error", () => {});
    new HandshakeServers().begin(member, streams[0], (socket) => {
      accepted = socket;
      opened();
    });
  });
}

/** Two ends of a connection that never leaves this process. */
function pipe(): [RawConnection, RawConnection] {
  const there = new TransformStream<Uint8Array>();
  const back = new TransformStream<Uint8Array>();
  return [new PipeEnd(there.readable, back.writable), new PipeEnd(back.readable, there.writable)];
}

class PipeEnd implements RawConnection {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;
  #rest = new Uint8Array();

  constructor(readable: ReadableStream<Uint8Array>, writable: WritableStream<Uint8Array>) {
    this.#reader = readable.getReader();
    this.#writer = writable.getWriter();
  }

  async read(into: Uint8Array): Promise<number | null> {
    while (this.#rest.length === 0) {
      const { done, value } = await this.#reader.read();
      if (done) return null;
      this.#rest = value.slice();
    }
    const part = this.#rest.subarray(0, into.length);
    into.set(part);
    this.#rest = this.#rest.subarray(part.length);
    return part.length;
  }

  async write(chunk: Uint8Array): Promise<number> {
    // The other end may read later than TLS uses the chunk again.
    await this.#writer.write(chunk.slice());
    return chunk.length;
  }

  async closeWrite(): Promise<void> {
    await this.#writer.close();
  }

  close(): void {
    this.#reader.cancel().catch(() => {});
    this.#writer.abort().catch(() => {});
  }
}
