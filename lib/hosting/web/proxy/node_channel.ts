import { createInterface } from "node:readline";
import process from "node:process";
import type { PeerUsers } from "../../../base/io/peer_users/mod.ts";
import { EXCEPTION_LOG_MS, REPORT_MS } from "../limits.ts";
import type { NodeLine, Reply, Report, StandbyQuery } from "../messages.ts";
import type { FindUser } from "../peers/mod.ts";
import { GarbageCollector } from "./garbage.ts";
import { PROXY_LIMITS } from "./proxy_limits.ts";
import { ProxyServer } from "./proxy_server.ts";

/** Executes the node's commands until it closes standard input, as it does by dying. */
export async function serveNode(): Promise<void> {
  // A service manager may signal every process of the unit. The node decides when this one ends.
  const signals: Deno.Signal[] = ["SIGINT", "SIGHUP"];
  signals.push(Deno.build.os === "windows" ? "SIGBREAK" : "SIGTERM");
  for (const signal of signals) Deno.addSignalListener(signal, () => {});

  const output = Deno.stdout.writable.getWriter();
  const write = (message: Report | StandbyQuery) =>
    output.write(new TextEncoder().encode(`${JSON.stringify(message)}\n`))
      .catch(() => Deno.exit(0));
  const warn = (message: string) => console.error(message);
  const server = new ProxyServer(PROXY_LIMITS, warn, userFinder(), write);
  const replies: [number, Reply][] = [];
  let isWriting = false;
  // One report at a time: while the node is stalled, counters add up and requests are served.
  const report = () => {
    if (isWriting) return;
    isWriting = true;
    const { traffic: all, ...rest } = server.takeReport();
    const traffic = all.filter(({ statuses, inFlight, forwarded }) =>
      inFlight + forwarded > 0 || statuses.some((count) => count > 0)
    );
    void write({ ...rest, traffic, replies: replies.splice(0) }).then(() => {
      isWriting = false;
      if (replies.length > 0) report();
    });
  };
  const garbage = new GarbageCollector();
  setInterval(() => {
    server.sweep();
    if (server.uploads.isCrowded) void garbage.sweep();
    report();
  }, REPORT_MS);

  using _ = surviveExceptions();
  for await (const line of createInterface({ input: process.stdin })) {
    const [id, command]: NodeLine = JSON.parse(line);
    if (typeof command === "boolean") {
      server.standbys.settle(id, command);
      continue;
    }
    void server.execute(command).then((reply) => {
      replies.push([id, reply]);
      report();
    });
  }
}

/** The proxy asks the system itself, so that it goes on serving while its node is stalled. */
function userFinder(): FindUser {
  let users: PeerUsers | undefined;
  return async (ends) => {
    const { systemUsers } = await import("../../../base/io/peer_users/mod.ts");
    return await new Promise((told) => (users ??= systemUsers()).find(ends, told));
  };
}

/**
 * Deno's sockets can throw in callbacks of their own, where nothing can catch it. Exiting would cut
 * every site's connections, while a timeout closes the affected one. If the sweep keeps throwing,
 * the reports stop, and the node replaces this process.
 */
function surviveExceptions(): Disposable {
  let loggedAt = -Infinity;
  const log = (error: unknown) => {
    if (performance.now() - loggedAt < EXCEPTION_LOG_MS) return;
    loggedAt = performance.now();
    console.error(`continuing after ${Deno.inspect(error).replace(/\s*\n\s*/g, " ")}`);
  };
  process.on("uncaughtException", log).on("unhandledRejection", log);
  return {
    [Symbol.dispose]: () => process.off("uncaughtException", log).off("unhandledRejection", log),
  };
}
