/**
 * A minimal program that only listens: the baseline for Muster's startup time.
 *
 * @module
 */
const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
console.log(`ready 127.0.0.1:${listener.addr.port}`);
await listener.accept();
