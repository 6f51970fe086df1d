import { assertEquals } from "@std/assert";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { CLIENT_FLAGS } from "../../../lib/cli/arguments/flag_values.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";
import {
  askedNodeOf,
  type CommandTime,
  membersOf,
  withClient,
} from "../../../lib/cli/access/with_client.ts";
import { CALL_TIMEOUT_MS, DEFAULT_PORT, formatAddress } from "../../../lib/base/core/mod.ts";
import { Street } from "../../support/street.ts";

Deno.test("without --timeout a command gets past any number of silent addresses", async () => {
  const street = new Street([...Array.from({ length: 40 }, () => "silent" as const), {
    afterMs: 20,
  }]);
  const typed = ["--clusterip", street.addresses.map(formatAddress).join(",")];
  const context = { ports: () => street.ports } as unknown as CommandContext;
  const args = parseFlags(typed, CLIENT_FLAGS);
  const asked = withClient(args, context, ({ client }) => Promise.resolve(client.node.name));
  assertEquals((await street.comesTo(asked))[0], "node40");
});

Deno.test("a request's timeout is the command's remaining time, or the per-request default", async () => {
  const left = async (typed: string[], time?: CommandTime) => {
    const street = new Street([{ afterMs: 20 }]);
    const context = { ports: () => street.ports } as unknown as CommandContext;
    const at = ["--clusterip", street.addresses.map(formatAddress).join(",")];
    const args = parseFlags([...typed, ...at], CLIENT_FLAGS);
    const use = (access: { startedAt: number; timeoutMs: number }) => {
      const times = [0, 4_979, 4_980, 9_000].map((now) => {
        street.clock.time = 20 + now;
        return access.timeoutMs;
      });
      return Promise.resolve([access.startedAt, ...times]);
    };
    const asked = time === undefined
      ? withClient(args, context, use)
      : withClient(args, context, use, time);
    return (await street.comesTo(asked))[0];
  };
  assertEquals(await left(["--timeout", "5s"]), [0, 4_980, 1, 1, 1]);
  assertEquals(await left([]), [0, ...Array(4).fill(CALL_TIMEOUT_MS)]);
  assertEquals(await left(["--timeout", "5s"], { eachMs: 70 }), [0, 70, 70, 70, 70]);
  assertEquals(await left([], { wholeMs: 5_000, eachMs: 70 }), [0, 4_980, 1, 1, 1]);
});

Deno.test("--clusterip defaults to the local node, and a one-node command uses the first address", () => {
  const usual = [{ host: "127.0.0.1", port: DEFAULT_PORT }];
  const none = parseFlags([], CLIENT_FLAGS);
  assertEquals([membersOf(none), askedNodeOf(none)], [usual, usual]);
  const two = parseFlags(["--clusterip", "a:1,b:2"], CLIENT_FLAGS);
  assertEquals(membersOf(two).map(formatAddress), ["a:1", "b:2"]);
  assertEquals(askedNodeOf(two).map(formatAddress), ["a:1"]);
});
