/** A member for streams.ts. Its argument is `JoinOptions` as JSON; the founder runs the worker. */
import { join, type JoinOptions } from "../../../lib/mod.ts";

const options: JoinOptions = JSON.parse(Deno.args[0] ?? "{}");
const node = await join({ port: 0, onTokens: () => {}, ...options });
const tokens: Record<string, string> = {};
if (options.makeMasterOnError === true) {
  await node.serve("source", {
    command: ["python3", "-B", "tests/prove/streams/stream_source.py"],
    env: { PYTHONPATH: "scripts/clients/python" },
    services: ["download", "mirror", "progress"],
    concurrency: 4,
  });
}
for (const kind of options.secure === true ? ["client", "join"] : []) {
  const request = {
    op: "token-create",
    kind,
    ...kind === "client" ? { roles: [kind] } : { uses: 2 },
  };
  tokens[kind] = (await node.call<{ token: string }>("muster.security", request)).token;
}
console.log(JSON.stringify({ address: node.address, tokens }));
