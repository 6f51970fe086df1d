import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import fc from "fast-check";
import { BlockList } from "node:net";
import type { VolumeView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { bestAddresses } from "../../../../lib/cli/commands/machine/addresses.ts";
import {
  isolationProblems,
  unitProblems,
  versionProblems,
} from "../../../../lib/cli/commands/machine/checks.ts";
import {
  hasBuild,
  type Host,
  localAddress,
  readHost,
} from "../../../../lib/cli/commands/machine/host.ts";
import { patroniProblem } from "../../../../lib/cli/commands/machine/patroni.ts";
import { planInit, planMachines } from "../../../../lib/cli/commands/machine/plan.ts";
import { firewallFix } from "../../../../lib/cli/commands/machine/ports.ts";
import { copyWarnings, volumeProblems } from "../../../../lib/cli/commands/machine/remove.ts";
import type { Session } from "../../../../lib/cli/commands/machine/session.ts";
import { missingPackages } from "../../../../lib/cli/commands/machine/software.ts";
import { readReport } from "../../../../lib/cli/commands/machine/step_protocol.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { run } from "../../../support/cli_harness.ts";

type Facts = Record<string, string | string[]>;

/** An empty server, except for `facts`, as its noisy login shell reports it. */
function host(number: number, facts: Facts = {}): Host {
  const all: Facts = {
    ...{ system: "Linux", machine: "x86_64", glibc: "", systemd: "", isolates: "", time: "1000" },
    ...{ id: `id${number}`, hostname: `h${number}.example.com`, data: "/var/lib/muster" },
    address: `10.7.0.${number} eth0`,
    ...facts,
  };
  const { address = [], ...others } = all;
  const ip = [address].flat().map((each) => each.split(" "))
    .map(([address, device = "eth0"]) => `2: ${device}    inet ${address}/24 scope global`);
  const lines = Object.entries({ ...others, ip })
    .flatMap(([key, values]) => [values].flat().map((value) => `muster-machine ${key} ${value}`));
  const report = readReport(["Welcome", "cluster wrong", ...lines].join("\n"));
  return readHost(`root@h${number}`, report, 999_000, 1_001_000);
}

function refusal(plan: () => unknown): string {
  return String(assertThrows(plan, ClusterError).details?.["log"]);
}

Deno.test("each failed check names its host and its fix", () => {
  const cases: [Facts, RegExp][] = [
    [{ systemd: [] }, /systemd is not running: use a host/],
    [{ glibc: [] }, /musl: use a distribution/],
    [{ machine: "riscv64" }, /Linux riscv64: use Linux on/],
    [{ lacks: ["tar", "gzip"] }, /install tar, gzip/],
    [{ free: " 2048" }, /2 MiB free/],
    [{ isolates: [] }, /user.max_user_namespaces/],
    [{ time: "1200" }, /ahead of.*timedatectl/],
    [{ time: "800" }, /behind.*timedatectl/],
    [{ occupied: "" }, /not empty: move/],
    [{ cluster: "c" }, /another cluster, c.*machine add/],
    [{ cluster: "c", node: "n", removed: "n" }, /removed member: move/],
    [{ id: "id1" }, /same machine as root@h1/],
    [{ address: "10.7.0.1 eth0" }, /h1 has the address/],
    [{ address: ["10.7.0.2 eth0", "10.8.0.2 eth1"] }, /--address; it has 10.7.0.2 \(eth0\)/],
  ];
  for (const [facts, expected] of cases) {
    const text = refusal(() => planInit([host(1), host(2, facts)], [], "run"));
    assertMatch(text, /^root@h2: /);
    assertMatch(text, expected);
  }
});

Deno.test("a host whose AppArmor restricts user namespaces is not refused", () => {
  const ubuntu = host(1, { isolates: [], apparmor: "", parser: "" });
  assertEquals(planInit([ubuntu], [], "run").founder?.host.namespaces, "apparmor");
});

Deno.test("the fix for a blocked port names the host's firewall", () => {
  const ufw = host(1, { firewall: "ufw" });
  assertMatch(firewallFix(ufw, [80, 443]), /ufw allow proto tcp from any to any port 80,443 /);
  assertMatch(firewallFix(ufw, [9001], "10.7.0.2"), /ufw allow proto tcp from 10.7.0.2 to any /);
  assertMatch(firewallFix(host(1, { firewall: "firewalld" }), [80]), /everybody in firewalld/);
  assertMatch(firewallFix(host(1), [8001], "10.7.0.2"), /allow 10.7.0.2 in its firewall/);
});

Deno.test("an old Patroni is refused with the repository that has a safe one", () => {
  const cases = [
    { installed: "(none)", candidate: "3.2.2-2", fix: /3\.2\.2 can.*apt\.postgresql\.org\.sh$/ },
    { installed: "3.0.2-1", candidate: "3.0.2-1", fix: /org\.sh, then run apt install patroni$/ },
    { installed: "4.0.6-1", candidate: "4.1.0-1.pgdg24.04+1", fix: /later: run apt install/ },
    { installed: "(none)", candidate: "4.0.7-3~deb13u1", fix: /^false$/ },
    { installed: "1:4.0.10-1", candidate: "3.2.2-2", fix: /^false$/ },
    { installed: "(none)", candidate: "(none)", fix: /^false$/ },
  ];
  for (const { installed, candidate, fix } of cases) {
    const policy = ["patroni:", `  Installed: ${installed}`, `  Candidate: ${candidate}`];
    assertMatch(String(patroniProblem(policy)), fix);
  }
});

Deno.test("an installed old Patroni keeps a new host out, but does not block a member", async () => {
  const report = readReport("muster-machine policy Installed: 3.2.2-2");
  const step = () => Promise.resolve(report);
  const session = { args: { texts: () => [] }, step } as unknown as Session;
  const empty = host(1, { apt: "" });
  const error = await assertRejects(
    () => missingPackages(session, [empty], ["patroni"]),
    ClusterError,
  );
  assertMatch(String(error.details?.["log"]), /root@h1: its Patroni 3\.2\.2/);
  assertEquals((await missingPackages(session, [empty], ["hello"])).size, 1);
  assertEquals((await missingPackages(session, [{ ...empty, cluster: "c" }], ["patroni"])).size, 1);
});

Deno.test("a repeated init never creates a second cluster", () => {
  const { mark, founder } = planInit([host(1), host(2)], [], "first");
  assertEquals(founder?.name, "h1");
  const prepared = (number: number, facts: Facts = {}) =>
    host(number, {
      founder: mark,
      setting: [`MUSTER_NAME=h${number}`, `MUSTER_HOST=10.7.0.${number}`],
      ...facts,
    });
  const again = (...hosts: Host[]) => planInit(hosts, [], "second").founder?.name;
  const founded = prepared(1, { cluster: "c", admin: "" });
  assertEquals(again(prepared(2), host(1)), "h2");
  assertEquals(again(prepared(2), prepared(1, { cluster: "c" })), "h1");
  assertEquals(again(prepared(2), founded), undefined);
  // The first host has lost its disk.
  assertEquals(again(prepared(1), prepared(2, { cluster: "c" })), undefined);
  assertMatch(refusal(() => again(prepared(2))), /may have created its cluster on h1/);
  assertMatch(refusal(() => again(host(3), founded)), /machine add/);
  assertMatch(refusal(() => again(founded, prepared(2, { cluster: "d" }))), /another cluster/);
});

Deno.test("a repeated init does not found again on a host whose admin.token was deleted", () => {
  const setting = "MUSTER_NAME=h1";
  const facts = { founder: "first h1", cluster: "c", setting };
  const founder = (more: Facts) => planInit([host(1, { ...facts, ...more })], [], "second").founder;
  assertEquals(founder({})?.name, "h1");
  assertEquals(founder({ machines: '{"10.7.0.1:8001":"root@h1"}' }), undefined);
});

Deno.test("node names are unique, and safe in muster.env", () => {
  const hosts = ["debian", "debian", "localhost", 'a"$(b)']
    .map((hostname, at) => host(at + 1, { hostname }));
  const machines = planMachines(hosts, [{ id: "n", name: "debian", address: "10.7.0.9:8001" }], []);
  assertEquals(machines.map(({ name }) => name), ["debian-2", "debian-3", "h3", "h4"]);
});

Deno.test("members use an address that all can reach, or the chosen one", () => {
  const address = ["203.0.113.1 eth0", "2001:db8::1 eth0", "172.17.0.1 docker0", "10.7.0.1 eth1"];
  const [one, two] = [host(1, { address }), host(1, { address: [...address, "10.9.0.1 wg0"] })];
  const remote = host(2, { address: "203.0.113.2 eth0" });
  assertEquals(bestAddresses(one, [one, host(2)], [], []), ["10.7.0.1"]);
  assertEquals(bestAddresses(one, [one, remote], [], []), ["203.0.113.1"]);
  assertEquals(bestAddresses(one, [one], ["2001:db8::7"], []), ["2001:db8::1"]);
  assertEquals(bestAddresses(two, [two], ["10.9.3.3"], []), ["10.9.0.1"]);
  for (const selector of ["wg0", "10.9.0.0/16", "10.9.0.1"]) {
    assertEquals(bestAddresses(two, [two], [], [selector]), ["10.9.0.1"]);
  }
  assertEquals(bestAddresses(one, [one], [], ["wg0"]), []);
});

Deno.test("a network in --address matches as in node:net", () => {
  const groups = fc.array(fc.constantFrom("0", "0", "1", "8a0"), { minLength: 7, maxLength: 7 });
  const ip = groups.map((all) => new URL(`http://[fd00:${all.join(":")}]`).hostname.slice(1, -1));
  const property = fc.property(ip, ip, fc.nat(128), (address, base, length) => {
    const list = new BlockList();
    list.addSubnet(base, length, "ipv6");
    const only = host(1, { address });
    const found = bestAddresses(only, [only], [], [`${base}/${length}`]);
    assertEquals(found.length === 1, list.check(address, "ipv6"));
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

Deno.test("a unit that was written by hand is read, or refused", () => {
  const command = "/usr/bin/muster --data %S/muster --myport 7001";
  const own = host(1, { command, setting: ['MUSTER_HOST="10.7.0.1"', "MUSTER_MYPORT=1"] });
  assertEquals([localAddress(own), unitProblems(own)], [{ host: "10.7.0.1", port: 7001 }, []]);
  for (const command of ["/usr/bin/deno run main.ts", "/usr/bin/muster --data x \\", ""]) {
    assertEquals(unitProblems(host(1, { command })).length, 1, command);
  }
});

Deno.test("a host whose node runs another build than its link names is upgraded", () => {
  const link = "/usr/lib/muster/b/bin/muster";
  const has = (executable: string) => hasBuild(host(1, { link, executable }), "b");
  assert(has("/usr/lib/muster/b/libexec/deno") && has(""));
  assert(!has("/usr/lib/muster/a/libexec/deno") && !has("/usr/local/bin/muster (deleted)"));
});

Deno.test("only consecutive versions may run together", () => {
  const fits = (a: string, b: string) => versionProblems(a, new Map([["ada", b]])).length === 0;
  assert(fits("0.5.0", "0.4.2") && fits("0.9.0", "0.10.1") && fits("1.0.0", "0.9.0"));
  assert(!fits("0.5.0", "0.3.0") && !fits("0.5.0", "0.7.0") && !fits("1.1.0", "0.9.0"));
});

Deno.test("a member with the only current copy of a volume is not removed", () => {
  const member = { id: "n", name: "ada" };
  const problems = (kind: VolumeView["kind"], state: "current" | "away" | "old") => {
    const copies = [{ member, state, bytes: null, directory: null }];
    const volumes = [{ app: "db", name: "data", kind, path: null, copies }];
    return String(volumeProblems(member, { volumes }));
  };
  assertMatch(problems("single", "current"), /muster volume move db\/data NODE/);
  assertMatch(problems("single", "away"), /start it and move/);
  assertEquals(problems("single", "old") + problems("perMember", "current"), "");
});

Deno.test("a removal names the unused copies that stay on the host", () => {
  const member = { id: "n", name: "ada" };
  const warnings = (fields: Partial<VolumeView>) => {
    const volume: VolumeView = { app: "db", name: "data", kind: "single", path: null, copies: [] };
    return String(copyWarnings(member, { volumes: [{ ...volume, ...fields }] }));
  };
  const copy = { member, id: "undated", bytes: null, directory: "/a" };
  assertMatch(warnings({ previousCopies: [copy] }), /db\/data.* from \/a$/);
  const previousCopies = [{ ...copy, directory: "/b" }];
  assertMatch(warnings({ copies: [{ ...copy, state: "old" }], previousCopies }), /\/a, \/b$/);
  assertEquals(warnings({ previousCopies: [{ ...copy, member: { id: "m", name: "bob" } }] }), "");
});

const NO_SSH = { permissions: { read: true, env: true } };

Deno.test("an argument that could be code or an option is refused", NO_SSH, async () => {
  const cases = [
    ["--", "-oProxyCommand=x"],
    ...["a;b", "ada", "--address=10.0.0.0/33"].map((word) => [word]),
    ...["--at=2h", "--from=-o", "--from=/run/user/backups"].map((word) => [word]),
    ...["-o", "sudo-", "a b", "a*", "./a", "a.deb", "a\n"].map((name) => [`--install=${name}`]),
    ...["a=b c", 'a="', "a=$B", "a=b\n", "a", "muster.a=b"].map((tag) => [`--tag=${tag}`]),
  ];
  for (const words of cases) {
    const { code, out } = await run(["machine", "init", "ada", ...words]);
    assertEquals([code, out], [2, ""], String(words));
  }
  const { packages, machines } = host(1, { package: ["a", "sudo-"], machines: '{"a:1":"-oX"}' });
  assertEquals([packages, machines], [["a"], {}]);
});

Deno.test("an upgrade that would isolate a host's applications asks for the choice first", () => {
  const problems = (running: string, ...setting: string[]) =>
    isolationProblems(host(1, { setting, command: "/usr/local/bin/muster" }), running).join();
  assertMatch(problems("0.8.0", "MUSTER_DEPLOYS=true"), /MUSTER_ISOLATE=true.*ISOLATE=false/);
  assertMatch(problems("0.8.0", "MUSTER_FLAGS=--deploys"), /not isolated/);
  assertEquals(problems("0.8.0", "MUSTER_DEPLOYS=true", "MUSTER_ISOLATE=false"), "");
  assertEquals(problems("0.8.0", "MUSTER_FLAGS=--deploys --isolate"), "");
  assertEquals(problems("0.8.0"), "");
  assertEquals(problems("0.9.0", "MUSTER_DEPLOYS=true"), "");
});
