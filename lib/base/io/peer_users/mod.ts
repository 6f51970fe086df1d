/**
 * Asks the system which user has the other end of a loopback connection. Deno has no call for
 * that, and reads `/proc` only with `--allow-all`, so the system's own tools answer.
 *
 * | owns                                    | file               |
 * |-----------------------------------------|--------------------|
 * | one lookup for many connections         | `peer_users.ts`    |
 * | each system's list of sockets           | `socket_tables.ts` |
 *
 * @module
 */
import { mayRun, withoutSecrets } from "../processes/mod.ts";
import { PeerUsers } from "./peer_users.ts";
import { socketTableOf } from "./socket_tables.ts";

export { PeerUsers, socketTableOf };
export type { Run, SocketRow, SocketTable } from "./socket_tables.ts";

/** The users of this machine's connections. */
export function systemUsers(): PeerUsers {
  return new PeerUsers(socketTableOf(Deno.build.os, run));
}

/** Runs a tool. `sh` must not depend on the node's `PATH` or directory, or get its Ctrl-C. */
async function run(program: string, args: string[]): Promise<string> {
  if (!mayRun(program)) throw new Error(`that needs the permission --allow-run=${program}`);
  const isShell = program === "sh";
  const { success, stdout } = await new Deno.Command(isShell && mayRun() ? "/bin/sh" : program, {
    args,
    env: withoutSecrets,
    stdin: "null",
    stderr: "null",
    ...isShell && { cwd: "/", detached: true },
  }).output();
  if (!success) throw new Error(`${program} failed`);
  return new TextDecoder().decode(stdout);
}
