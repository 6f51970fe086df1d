/** A worker whose services all do what the body says, and reply with its process id. */
import { type Handler, serve, type ServingWorker } from "../../../lib/mod.ts";

type Order = { advertise?: string; withdraw?: string; through?: string; exit?: true } | null;

let self: ServingWorker;

const change: Handler = async (order: Order, context) => {
  if (order?.exit) Deno.exit(3);
  if (order?.through !== undefined) await context.call(order.through, null);
  await Promise.all([
    order?.withdraw !== undefined && self.withdraw(order.withdraw),
    order?.advertise !== undefined && self.advertise(order.advertise, change),
  ]);
  return Deno.pid;
};

await serve({ change }, {
  transactional: true,
  async onStart(worker) {
    self = worker;
    const names = Array.from({ length: Number(Deno.args[0] ?? 0) }, (_, at) => `service-${at}`);
    await Promise.all(names.map((name) => worker.advertise(name, change)));
  },
});
