import { assertEquals, assertRejects } from "@std/assert";
import dns from "node:dns";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { played } from "../../../support/played_runtime.ts";
import { EMPTY, Impostor } from "./impostor.ts";

const LEARNER = { "grpc-status": "9", "grpc-message": "etcdserver: rpc not supported for learner" };

/** Makes every name resolve to these addresses, or fail with this code. */
function resolving(result: string[] | string) {
  const lookup = (_name: string, _options: object, done: (...args: unknown[]) => void) =>
    queueMicrotask(() =>
      typeof result === "string"
        ? done(Object.assign(new Error(result), { code: result, syscall: "getaddrinfo" }))
        : done(null, result.map((address) => ({ address, family: 4 })))
    );
  return played(dns, { lookup });
}

function closing(client: HttpEtcdClient) {
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

Deno.test("a write that a learner refuses goes to the next endpoint", async () => {
  await using learner = await Impostor.start();
  await using voter = await Impostor.start();
  learner.says([], LEARNER);
  voter.says(EMPTY);
  using client = closing(new HttpEtcdClient({ endpoints: [learner.address, voter.address] }));
  await client.call("put", { key: "a" });
  assertEquals([learner.tokens.length, voter.tokens.length], [1, 1]);
});

Deno.test("every address of a name is used", { ignore: Deno.build.os === "darwin" }, async () => {
  await using learner = await Impostor.start();
  const port = Number(learner.address.split(":")[1]);
  await using voter = await Impostor.start("127.0.0.3", port);
  learner.says([], LEARNER);
  voter.says(EMPTY);
  using _dns = resolving(["127.0.0.2", "127.0.0.1", "127.0.0.3"]);
  using client = closing(new HttpEtcdClient({ endpoints: [`localhost:${port}`] }));
  await assertRejects(() => client.call("put", { key: "a" }), EtcdError, "learner");
  await client.call("put", { key: "a" });
  assertEquals([learner.tokens.length, voter.tokens.length], [1, 1]);
});

Deno.test("a failed lookup is not a refused certificate", async () => {
  for (const code of ["EAI_AGAIN", "EAI_FAIL", "ENOTFOUND"]) {
    using _dns = resolving(code);
    using client = closing(new HttpEtcdClient({ endpoints: ["localhost:1"], tls: {} }));
    const error = await assertRejects(() => client.call("status", {}), EtcdError);
    assertEquals([error.code, client.endpoints()[0]?.isUnresolved], [ETCD_CODES.UNAVAILABLE, true]);
  }
});

Deno.test("GOAWAY on an idle connection does not crash the process", async () => {
  const url = (path: string) => JSON.stringify(import.meta.resolve(path));
  const program = `
    import { Connection } from ${url("../../../../lib/base/io/etcd/connection.ts")};
    import { Greeter } from ${url("./greeter.ts")};
    using greeter = new Greeter();
    const lost = Promise.withResolvers();
    const connection = new Connection(greeter.address, undefined, lost.resolve);
    while (!greeter.isDialled) await new Promise((resolve) => setTimeout(resolve));
    greeter.greet();
    await connection.whenReady();
    greeter.sayGoodbye();
    await lost.promise;`;
  // With this, glibc overwrites freed memory, so a use after free always shows.
  const options = { args: ["eval", program], env: { MALLOC_PERTURB_: "85" } };
  const { code, stderr } = await new Deno.Command(Deno.execPath(), options).output();
  assertEquals(code, 0, new TextDecoder().decode(stderr));
});
