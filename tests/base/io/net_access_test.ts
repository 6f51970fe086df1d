import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError, type LinkFailure } from "../../../lib/base/core/mod.ts";
import { SelfPipe } from "../../../lib/base/io/loop_yielder.ts";
import { TcpNetwork } from "../../../lib/base/io/mod.ts";
import { listenError } from "../../../lib/base/io/net_access.ts";
import { played } from "../../support/played_runtime.ts";

const { AddrInUse, AddrNotAvailable, PermissionDenied } = Deno.errors;

Deno.test("an address that cannot be listened on says why, and what to do", () => {
  const table: [error: Error, code: string, words: string][] = [
    [new AddrInUse("os error 98"), "ADDRESS_TAKEN", "choose another port with --myport (0: any"],
    [new AddrNotAvailable("os error 99"), "NOT_PERMITTED", "no such address; give one of its own"],
    [
      new PermissionDenied("os error 13"),
      "NOT_PERMITTED",
      "privileges; choose another with --myp",
    ],
    [new Error("odd (os error 5)"), "NOT_PERMITTED", "port 80: odd"],
  ];
  for (const [error, code, words] of table) {
    const told = listenError(error, { host: "10.0.0.9", port: 80 });
    assertEquals([told.code, told.cause], [code, error]);
    assertStringIncludes(told.message, "Cannot listen on 10.0.0.9 port 80: ");
    assertStringIncludes(told.message, words);
  }
  const other = listenError(new AddrInUse("os error 98"), { host: "::1", port: 80 }, "http");
  assertStringIncludes(other.message, "--http");
});

Deno.test("a failed dial is explained, and says whether the name is unknown", async () => {
  const { ConnectionRefused, ConnectionReset } = Deno.errors;
  const coded = (code: string) => Object.assign(new Error("os error"), { code });
  const table: [error: Error, failure: LinkFailure][] = [
    [new ConnectionRefused("os error 111"), {
      ...{ kind: "refused", message: "connection refused: nothing listens there" },
    }],
    [new ConnectionReset("os error 104"), {
      ...{ kind: "reset", message: "the connection was reset" },
    }],
    [coded("EMFILE"), {
      ...{ kind: "unreachable", message: "this process has too many open files" },
    }],
    [coded("EHOSTUNREACH"), { kind: "unreachable", message: "os error", isNameUnknown: false }],
    [new Error("failed to lookup address"), {
      ...{ kind: "unreachable", message: "failed to lookup address", isNameUnknown: true },
    }],
  ];
  for (const [error, failure] of table) {
    using _sockets = played(Deno, { connect: () => Promise.reject(error) });
    const told = await new Promise<LinkFailure>((resolve) => {
      const handler = { connected: () => {}, failed: resolve };
      new TcpNetwork().dial({ host: "a.example", port: 1 }, 60_000, handler);
    });
    assertEquals(told, failure);
  }
});

Deno.test("what is not permitted is not tried, and the flag is named that permits it", async () => {
  const asked: unknown[] = [];
  using _permissions = played(Deno.permissions, {
    querySync: (descriptor: unknown) => {
      asked.push(descriptor);
      return { state: "prompt" };
    },
  });
  const tried = () => {
    throw new Error("it was tried");
  };
  using _sockets = played(Deno, { listen: tried, connect: tried });
  const network = new TcpNetwork();
  const address = { host: "::1", port: 80 };
  const failures: LinkFailure[] = [];
  const handler = { connected: tried, failed: (failure: LinkFailure) => failures.push(failure) };
  network.dial(address, 100, handler);
  network.dial(address, 100, handler).cancel();
  assertEquals(failures, [], "it fails as any other attempt does: later");
  await null;
  assertEquals(failures, [
    { kind: "unpermitted", message: "not permitted: start with --allow-net=[::1]:80" },
  ]);
  assertEquals(asked[0], { name: "net", host: "[::1]:80" });
  const refusal = assertThrows(() => network.listen(address, tried), ClusterError);
  assertEquals([refusal.code, refusal.details], [
    "NOT_PERMITTED",
    { missing: ["--allow-net=[::1]:80"] },
  ]);
  assertStringIncludes(refusal.message, "Cannot listen on ::1 port 80: start with --allow-net, or");
  const pipe = new SelfPipe();
  await pipe.open();
  assertEquals(pipe.isOpen, false);
});
