import type { Json, Message } from "../../../lib/base/core/mod.ts";
import {
  DrainingCalls,
  type RpcHooks,
  RpcServer,
  type ServiceHandler,
  ServiceRegistry,
} from "../../../lib/base/rpc/mod.ts";
import { Connection } from "../../../lib/base/transport/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A node that serves, and what a test does to it. */
export interface Server {
  registry: ServiceRegistry;
  clock: ManualClock;
  link: FakeLink;
  connection: Connection;
  underWay: DrainingCalls;
  server: RpcServer;
  /** Gives the node a call of the other side, and what serves it if it is of the service "s". */
  receive(message: Message, handler: ServiceHandler, characters?: number): void;
  cancel(id: number): void;
}

/** A node that serves the other side of a fake link. */
export function serverFor(role: "member" | "client" = "member", hooks: RpcHooks = {}): Server {
  const clock = new ManualClock();
  const link = new FakeLink();
  const registry = new ServiceRegistry(
    { self: { name: "here" } },
    new ManualClock(),
    undefined,
    hooks,
  );
  const underWay = new DrainingCalls();
  const server = new RpcServer(clock, registry, underWay);
  let serve: ServiceHandler = never;
  registry.handle("s", (body, context) => serve(body, context));
  const connection: Connection = new Connection(link, { role, node: "n", channel: "data" }, {
    message: () => {},
    closed: (_, failure) => server.closed(connection, failure),
  });
  return {
    registry,
    clock,
    link,
    connection,
    underWay,
    server,
    receive: (message, handler, characters = 0) => {
      serve = handler;
      server.receive(connection, message, characters);
    },
    cancel: (id) => server.cancel(connection, { type: "cancel", id }),
  };
}

/** A handler that never answers. */
export const never = (): Promise<Json> => new Promise(() => {});
