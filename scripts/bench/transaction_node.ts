/**
 * A durable node whose services `orders` and `stock` run SQL in transactions. Its argument is its
 * options as JSON. After a call of `crash`, it dies between the next decision and the first commit.
 *
 * @module
 */
import { join, type JoinOptions } from "../../lib/mod.ts";
import { SqlBranch } from "../../lib/messaging/transactions/client/sql_branch.ts";

const node = await join(JSON.parse(Deno.args[0] as string) as JoinOptions);
for (const name of ["orders", "stock"]) {
  node.handle(name, async (text: string, context) => {
    await (await context.enlist(name)).query(text);
  }, { transactional: true });
}
node.handle("crash", (file: string) => {
  SqlBranch.prototype.finish = () => {
    Deno.writeTextFileSync(file, String(Date.now()));
    return Promise.resolve(Deno.kill(Deno.pid, "SIGKILL"));
  };
});
console.log("ready");
