/** Handlers that pass their bodies on. As a program, it is a worker that has them. */
import { type Handler, serve } from "../../../lib/connect/mod.ts";

/** The handlers, named `PREFIX.same` and so on. `trace` names the service to pass a body to. */
export function relayingHandlers(prefix: string): Record<string, Handler> {
  return {
    [`${prefix}.same`]: (body) => body,
    [`${prefix}.call`]: (body, context) => context.call(context.trace as string, body),
    [`${prefix}.forward`]: (body, context) => context.forward(context.trace as string, body),
    async *[`${prefix}.stream`](body, { incoming }) {
      yield* incoming;
      return body;
    },
  };
}

if (import.meta.main) await serve(relayingHandlers("worker"));
