/** What `muster machine` does on a host whose AppArmor restricts user namespaces. */
import { existsSync } from "node:fs";
import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { ClusterError, VERSION } from "../../../../lib/base/core/mod.ts";
import { entryProblems, failure } from "../../../../lib/cli/commands/machine/checks.ts";
import type { Session } from "../../../../lib/cli/commands/machine/session.ts";
import { planSoftware, setUpNamespaces } from "../../../../lib/cli/commands/machine/software.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { FakeHost } from "./fake_host.ts";

const PROFILE = "/etc/apparmor.d/muster";
const SCRIPT = "/usr/local/libexec/muster-apparmor";
const PARSER = "/usr/local/sbin/apparmor_parser";
const SHIPPED = Deno.readTextFileSync(
  new URL("../../../../scripts/deploy/systemd/muster.apparmor", import.meta.url),
).trim();

/** The host has the build `new`. Its parser runs /run/parser, and records the calls that succeed. */
function test(name: string, check: (host: FakeHost) => Promise<void>): void {
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    inFolder(async (folder) => {
      const host = new FakeHost(folder);
      host.write(PARSER, '#!/bin/sh\n. /run/parser; echo "$1" >>/run/calls');
      host.write("/run/parser", "");
      host.write("/run/DynamicUser", "no");
      host.write("/usr/lib/muster/new/systemd/muster.apparmor", SHIPPED);
      host.write("/usr/lib/muster/new/systemd/muster-apparmor.sh", "# script");
      await host.inspect();
      await check(host);
    }));
}

function present({ root }: FakeHost, paths = [PROFILE, SCRIPT]): string[] {
  return paths.filter((path) => existsSync(root + path));
}

function restrict(host: FakeHost): void {
  host.write("/sys/kernel/security/apparmor/profiles", "unpriv_unshare (enforce)\n");
}

async function problemsOf(host: FakeHost): Promise<string> {
  return entryProblems([await host.inspect()], "").join("\n");
}

test("a restricted host is refused if the profile cannot help it", async (host) => {
  restrict(host);
  assertNotMatch(await problemsOf(host), /namespaces/);
  host.write("/run/user.max_user_namespaces", "0");
  assertMatch(await problemsOf(host), /forbidden.*max_user_namespaces/);
  host.write("/run/user.max_user_namespaces", "15000");
  Deno.removeSync(host.root + PARSER);
  assertMatch(await problemsOf(host), /install the package apparmor/);
});

test("a container that isolates, and has no parser, is left without a profile", async (host) => {
  restrict(host);
  Deno.removeSync(host.root + PARSER);
  host.write("/usr/local/sbin/setpriv", "#!/bin/sh\n");
  const steps: string[] = [];
  const step = (_: unknown, name: string) => {
    steps.push(name);
    return Promise.resolve(() => []);
  };
  await setUpNamespaces({ step } as unknown as Session, await host.inspect(), "new");
  assertEquals(steps, ["user_pool"]);
  assertNotMatch(await problemsOf(host), /namespaces/);
});

test("a profile is installed only if it loads, and is removed with the node", async (host) => {
  host.write("/run/parser", "echo unknown rule >&2; exit 1");
  assertMatch(String((await host.step("apparmor", ["new"]))("error")), /muster: unknown rule$/);
  assertEquals(present(host), []);

  host.write("/run/parser", "");
  // This node has started without the profile.
  host.write("/run/node", "");
  assertEquals((await host.step("apparmor", ["new"]))("restart"), [""]);
  assertEquals(Number(Deno.statSync(host.root + SCRIPT).mode) & 0o777, 0o750);
  assertEquals((await host.inspect()).namespaces, "apparmor");

  host.write("/usr/lib/muster/new/systemd/muster.apparmor", `${SHIPPED} typo`);
  host.write("/run/parser", "exit 1");
  await host.step("apparmor", ["new"]);
  assertEquals(host.read(PROFILE), SHIPPED);

  host.write("/run/parser", "");
  await host.step("disable");
  assertEquals([host.read("/run/calls"), present(host)], ["--replace\n--remove", []]);
});

test("an operator's own profile is neither replaced nor removed", async (host) => {
  const own = "profile muster /opt/muster {}";
  host.write(PROFILE, own);
  assertMatch(String((await host.step("apparmor", ["new"]))("error")), /is not Muster's: rename/);
  await host.step("disable");
  assertEquals([host.read(PROFILE), present(host, [SCRIPT, "/run/calls"])], [own, []]);
});

test("a release without the profile is refused where a node needs it to start", async (host) => {
  restrict(host);
  const empty = await host.inspect();
  await host.step("apparmor", ["new"]);
  const member = { ...await host.inspect(), cluster: "c", settings: { ISOLATE: "true" } };
  const session = {
    args: { texts: () => [], rawTexts: () => [`${host.root}/package`] },
    step: () => Promise.resolve(() => []),
    say: () => {},
  } as unknown as Session;
  const choose = async (version: string) => {
    const build = `${version}-0123456789ab`;
    const { architecture } = empty;
    host.write("/top/build.json", JSON.stringify({ version, build, architecture }));
    host.write("/top/libexec/deno", "");
    Deno.writeFileSync(`${host.root}/package`, await host.pack(build, ""));
  };

  await choose("0.8.0");
  for (const each of [empty, member]) {
    const error = await assertRejects(() => planSoftware(session, [each], []), ClusterError);
    assertMatch(String(error.details?.["log"]), /0\.8\.0 has no profile.*bwrap-userns-restrict/);
  }
  const unaffected = [
    { ...empty, namespaces: "allowed" as const },
    { ...member, hasProfile: false },
    { ...member, settings: { ISOLATE: "false" } },
    { ...member, settings: {} },
  ];
  assertEquals((await planSoftware(session, unaffected, [])).length, 4);
  await choose(VERSION);
  assertEquals((await planSoftware(session, [empty, member], [])).length, 2);
});

test("a profile that does not load stops a new node's setup only if it cannot start", async (host) => {
  restrict(host);
  const empty = await host.inspect();
  const warnings: string[] = [];
  const session = {
    step: (_: unknown, name: string) =>
      name === "apparmor" ? Promise.reject(failure("unknown rule")) : Promise.resolve(() => []),
    warn: (text: string) => warnings.push(text),
  } as unknown as Session;
  const stop = "unknown rule. The node cannot start without the profile. After a fix, repeat";
  await assertRejects(() => setUpNamespaces(session, empty, "new"), ClusterError, stop);
  await setUpNamespaces(session, { ...empty, namespaces: "allowed" }, "new");
  await setUpNamespaces(session, { ...empty, cluster: "c" }, "new");
  assertEquals(warnings.filter((text) => text.endsWith("muster machine upgrade")).length, 2);
});
