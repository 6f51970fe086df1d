import type { Address, ConnectionEnds } from "../../core/mod.ts";
import { checkMayListen, listenError } from "../net_access.ts";

/** A running HTTP server. */
export interface SystemHttpListener {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: Address;
  /** Stops the server, after a short grace period for requests in flight. */
  close(): Promise<void>;
}

/** Milliseconds that responses in flight get to finish on close. */
const CLOSE_MS = 1_000;
/** Milliseconds before listening again after running out of file descriptors. */
const LISTEN_AGAIN_MS = 100;

/** Starts an HTTP server. Throws `ADDRESS_TAKEN` or `NOT_PERMITTED`. */
export function listenForHttp(
  address: Address,
  handle: (request: Request, ends: () => ConnectionEnds) => Response | Promise<Response>,
  portFlag: string = "http",
): SystemHttpListener {
  checkMayListen(address);
  let underWay = 0;
  let allSent = () => {};
  const ended = () => {
    if (--underWay === 0) allSent();
  };
  const follow = (request: Request, info: Deno.ServeHandlerInfo<Deno.NetAddr>) => {
    underWay++;
    // A client that has gone is not a failure.
    info.completed.then(ended, ended);
    return handle(request, () => ({ local: serving.local, remote: addressOf(info.remoteAddr) }));
  };
  let serving: Serving;
  try {
    serving = serve(address, follow);
  } catch (error) {
    throw listenError(error, address, portFlag);
  }
  const bound = { host: address.host, port: serving.local.port };
  let isClosed = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  /** When out of file descriptors, the runtime stops the whole server, so restart it. */
  const watch = () => {
    serving.finished.catch(() => {
      // Close the open connections, which hold the descriptors.
      serving.end();
      if (!isClosed) timer = setTimeout(listenAgain, LISTEN_AGAIN_MS);
    });
  };
  const listenAgain = () => {
    try {
      serving = serve(bound, follow);
      watch();
    } catch {
      timer = setTimeout(listenAgain, LISTEN_AGAIN_MS);
    }
  };
  watch();
  return {
    address: bound,
    close: async () => {
      isClosed = true;
      clearTimeout(timer);
      // `shutdown` would wait for a client that does not read, and cannot be interrupted.
      const { promise, resolve } = Promise.withResolvers<void>();
      const patience = setTimeout(resolve, CLOSE_MS);
      allSent = resolve;
      if (underWay > 0) await promise;
      clearTimeout(patience);
      serving.end();
      await serving.finished.catch(() => {});
    },
  };
}

/** One run of the runtime's HTTP server, until its first failure. */
interface Serving {
  /** The IP address and port that it has bound. */
  readonly local: Address;
  /** Rejects when it has failed. */
  readonly finished: Promise<void>;
  /** Ends it, and closes its connections. */
  end(): void;
}

function serve({ host, port }: Address, handler: Deno.ServeHandler<Deno.NetAddr>): Serving {
  const end = new AbortController();
  const options = { hostname: host, port, signal: end.signal, onListen: () => {} };
  const { addr, finished } = Deno.serve(options, handler);
  return { local: addressOf(addr), finished, end: () => end.abort() };
}

function addressOf({ hostname, port }: Deno.NetAddr): Address {
  return { host: hostname, port };
}
