/**
 * A consumer with a bare `connect()`; its argument is the library to use. A job's body is a key to
 * read, or `hold` to finish only after SIGTERM.
 */
import type * as Library from "../../lib/mod.ts";

const { connect }: typeof Library = await import(Deno.args[0] as string);
const cluster = await connect();
const stopping = Promise.withResolvers<void>();
Deno.addSignalListener("SIGTERM", () => {
  stopping.resolve();
  void cluster.close().then(() => Deno.exit());
});
cluster.queue<string>("mail").work(async ({ body }) => {
  if (body === "token") return Deno.env.get("MUSTER_TOKEN") ?? null;
  if (body !== "hold") return await cluster.kv.get(body).then(() => "read", (error) => error.code);
  console.log("holding");
  await stopping.promise;
  await cluster.kv.get("mail/late");
  return "finished";
});
