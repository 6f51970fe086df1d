import { assertEquals, assertObjectMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError, NAME_CHARACTERS } from "../../lib/base/core/mod.ts";
import { EXPECTED_NODES } from "../../lib/cluster/bootstrap/limits.ts";
import { completeOptions, type NodeOptions } from "../../lib/node/options.ts";

Deno.test("without options a node is the tutorial's: port 8001 on loopback, joins at 8001", () => {
  assertEquals(completeOptions({}), {
    port: 8001,
    host: "127.0.0.1",
    advertise: undefined,
    certified: undefined,
    join: [{ host: "127.0.0.1", port: 8001 }],
    makeMasterOnError: false,
    expect: undefined,
    forceNewCluster: false,
    name: undefined,
    tags: {},
    voter: true,
    profile: "lan",
    insecure: false,
    drainTimeoutMs: 10_000,
  });
});

const INVALID: Array<[NodeOptions, string]> = [
  [{ port: -1 }, "port -1"],
  [{ port: 65_536 }, "port 65536"],
  [{ port: 1.5 }, "port 1.5"],
  [{ port: NaN }, "port NaN"],
  [{ name: "" }, 'name ""'],
  [{ name: "two words" }, "without spaces"],
  [{ name: "line\nbreak" }, "without spaces"],
  [{ name: "n".repeat(129) }, "1 to 128"],
  [{ tags: { big: "x".repeat(3_000) } }, "tags"],
  [{ profile: "moon" as "lan" }, "lan, wan, local"],
  [{ profile: "constructor" as "lan" }, "lan, wan, local"],
  [{ advertise: { host: "0.0.0.0", port: 1 } }, "wildcard"],
  [{ advertise: { host: "::", port: 1 } }, "wildcard"],
  [{ advertise: { host: "10.0.0.1", port: 0 } }, "port 0"],
  [{ drainTimeoutMs: -1 }, "drainTimeoutMs -1"],
  [{ voter: false, makeMasterOnError: true }, "--observer"],
  [{ voter: false, expect: 3 }, "--observer"],
  [{ voter: false, forceNewCluster: true }, "--observer"],
  [{ tags: { "muster.observer": "true" } }, "muster."],
];

for (const [options, part] of INVALID) {
  Deno.test(`${JSON.stringify(options).slice(0, 60)} makes no sense, and the error says why`, () => {
    assertStringIncludes(assertThrows(() => completeOptions(options), TypeError).message, part);
  });
}

Deno.test("an option at its limit is accepted, and one beyond it is refused", () => {
  const tagsOf = (bytes: number) => ({ tags: { a: "x".repeat(bytes - '{"a":""}'.length) } });
  const table: [last: NodeOptions, past: NodeOptions, part: string][] = [
    [{ port: 0 }, { port: -1 }, "port"],
    [{ port: 65_535 }, { port: 65_536 }, "port"],
    [{ name: "n".repeat(NAME_CHARACTERS) }, { name: "n".repeat(NAME_CHARACTERS + 1) }, "name"],
    [tagsOf(2_048), tagsOf(2_049), "together they are over 2048 bytes"],
    [{ expect: 1 }, { expect: 0 }, "Cannot expect 0 nodes"],
    [
      { expect: EXPECTED_NODES },
      { expect: EXPECTED_NODES + 1 },
      `Cannot expect ${EXPECTED_NODES + 1} nodes`,
    ],
  ];
  for (const [last, past, part] of table) {
    assertObjectMatch(completeOptions(last), last as Record<string, unknown>);
    assertStringIncludes(assertThrows(() => completeOptions(past), TypeError).message, part);
  }
});

Deno.test("a node that has a certificate may listen anywhere, and votes if that says so", () => {
  const certified = (kind: "voter" | "node") => ({ kind }) as NonNullable<NodeOptions["certified"]>;
  const table: [options: NodeOptions, voter: boolean][] = [
    [{ certified: certified("voter"), host: "0.0.0.0" }, true],
    [{ certified: certified("node"), host: "0.0.0.0" }, false],
    [{ certified: certified("voter"), voter: false }, false],
    [{}, true],
  ];
  for (const [options, voter] of table) {
    const complete = completeOptions(options);
    assertEquals([complete.voter, "muster.observer" in complete.tags], [voter, !voter]);
  }
  const both = () => completeOptions({ expect: 3, makeMasterOnError: true });
  assertStringIncludes(assertThrows(both, TypeError).message, "cannot be combined");
});

for (const host of ["127.0.0.1", "127.1.2.3", "localhost", "::1"]) {
  Deno.test(`${host} is this machine alone, and needs no permission`, () => {
    assertEquals(completeOptions({ host }).host, host);
  });
}

for (const host of ["0.0.0.0", "::", "10.0.0.7", "example.org", "127.0.0.1.example.org"]) {
  Deno.test(`${host} is beyond this machine: refused unless it is opened on purpose`, () => {
    const error = assertThrows(() => completeOptions({ host }), ClusterError);
    assertEquals(error.code, "NOT_PERMITTED");
    assertStringIncludes(error.message, "--insecure");
    assertEquals(completeOptions({ host, insecure: true }).host, host);
  });
}

Deno.test("a node that joins another machine binds a reachable address, if it is allowed to", () => {
  const at = (...hosts: string[]) => ({ join: hosts.map((host) => ({ host, port: 8001 })) });
  const [there, here, sixth] = [at("127.0.0.1", "10.0.0.1"), at("localhost", "::1"), at("fd00::1")];
  const certified = { kind: "voter" } as NonNullable<NodeOptions["certified"]>;
  const table: [options: NodeOptions, earlier: string | undefined, host: string][] = [
    [there, undefined, "127.0.0.1"],
    [{ ...there, insecure: true }, undefined, "0.0.0.0"],
    [{ ...there, certified }, undefined, "0.0.0.0"],
    [{ ...sixth, certified }, undefined, "::"],
    [{ ...here, certified }, undefined, "127.0.0.1"],
    [{ ...there, certified, host: "127.0.0.1" }, undefined, "127.0.0.1"],
    // It comes back with its folder, and names nobody.
    [{ join: [], certified }, "10.0.0.2", "0.0.0.0"],
    [{ join: [], certified }, "127.0.0.1", "127.0.0.1"],
    [{ join: [] }, "10.0.0.2", "127.0.0.1"],
  ];
  for (const [options, earlier, host] of table) {
    assertEquals(completeOptions(options, earlier).host, host, JSON.stringify([options, earlier]));
  }
});
