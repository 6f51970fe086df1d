import * as net from "node:net";

/** What is used of Deno's native TCP handle. */
interface BoundHandle {
  getsockname(address: { port?: number }): number;
  close(): void;
}

/** Binds a socket without listening, as `node:cluster` needs. A number is an error. */
const { _createServerHandle: bindSocket } = net as typeof net & {
  _createServerHandle(host: string, port: number, family: number): BoundHandle | number;
};

/**
 * Throws the error of `Deno.listen` if an address cannot be bound exclusively. A free port is only
 * bound: a socket that listened for a moment would reset the clients that connect in that moment.
 */
export function checkBindable(hostname: string, port: number): void {
  // `canBind` yields no usable error, so call `Deno.listen` to make it throw one.
  if (!canBind(hostname, port)) Deno.listen({ hostname, port }).close();
}

function canBind(host: string, port: number): boolean {
  const handle = bindSocket(host, port, net.isIP(host));
  if (typeof handle === "number") return false;
  // If the port is in use, the socket silently stays unbound.
  const bound: { port?: number } = {};
  handle.getsockname(bound);
  handle.close();
  return Boolean(bound.port);
}
