/**
 * Both ends of the call benchmark: a first node that echoes, and a member that calls it.
 *
 *     muster_node.ts server             prints `ready ADDRESS`
 *     muster_node.ts secured-server     prints `ready ADDRESS TOKEN`
 *     muster_node.ts client ADDRESS [TOKEN]
 *                                       runs the measurements on stdin, one JSON object per line
 *
 * @module
 */
import { join } from "../../lib/mod.ts";
import { measureRequests } from "./measure.ts";

async function serve(secure: boolean): Promise<void> {
  const token = Promise.withResolvers<string>();
  const onTokens = ({ voter }: { readonly voter: string }) => token.resolve(voter);
  const founding = { port: 0, clusterip: [], makeMasterOnError: true };
  const node = await join(secure ? { ...founding, secure, onTokens } : founding);
  node.handle("reflect", (body) => body);
  console.log(`ready ${node.address}${secure ? ` ${await token.promise}` : ""}`);
}

async function call(address: string, token: string | undefined): Promise<void> {
  const secured = token === undefined ? {} : { token };
  await using node = await join({ port: 0, clusterip: [address], ...secured });
  const server = node.members.find((member) => member.address === address);
  if (server === undefined) throw new Error(`${address} is not among the members`);
  await measureRequests((body) => node.call("reflect", body as never, { node: server.id }));
}

if (import.meta.main) {
  const [role, address, token] = Deno.args;
  if (role === "server" || role === "secured-server") await serve(role !== "server");
  else if (role === "client" && address !== undefined) await call(address, token);
  else {
    console.error("Usage: muster_node.ts server | secured-server | client ADDRESS [TOKEN]");
    Deno.exit(2);
  }
}
