import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import type { RestorePlan } from "../../../../lib/hosting/backups/protocol/mod.ts";
import { parseFlags } from "../../../../lib/cli/arguments/flags.ts";
import type { CommandContext } from "../../../../lib/cli/context.ts";
import { machineCommand } from "../../../../lib/cli/commands/machine/mod.ts";
import { planInheritance } from "../../../../lib/cli/commands/machine/recovery_plan.ts";
import { Session } from "../../../../lib/cli/commands/machine/session.ts";
import { init } from "../../../../lib/cli/commands/machine/set_up.ts";
import { workerLinesOf } from "../../../../lib/cli/output/error_report.ts";
import { VERSION } from "../../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { FakeHost } from "./fake_host.ts";

const AT = 1_700_000_000_000;
const PLAN: RestorePlan = {
  run: { cluster: "old", id: "old-7", number: 7, startedAt: AT, parts: [], missed: [], bytes: 0 },
  members: [{ name: "db", tags: { role: "db" }, mayVote: true, packages: ["hello", "obsolete"] }],
  volumes: [{ app: "shop", name: "data", member: "db", backedUpAt: AT }],
  warnings: ["The run is partial"],
};
const BUILD = `${VERSION}-0123456789ab`;
const DATA = "/var/lib/muster";
const FROM = ["--from=/mnt/100% safe", "--map=db=ada"];

/** As a node, it creates an empty cluster unless it finds a database. */
const MUSTER = `set -e
  if [ "$1" != restore ]; then
    mkdir -p ${DATA}; cd ${DATA}; echo t >admin.token
    [ -e muster.db ] || echo '{"node":"n","cluster":"empty"}' >muster.record
    exit
  fi
  echo "$*" >>/run/restores
  grep -q '"password":"sesame"' || { echo '{"message":"Wrong password"}' >&2; exit 1; }
  case "$*" in *--data*)
    for directory; do :; done; mkdir "$directory"; cd "$directory"
    echo '{"node":"n","cluster":"new"}' >muster.record; touch muster.db muster.recovery
  esac
  case "$*" in *--map*) member=ada ;; *) member=db ;; esac
  echo '${JSON.stringify(PLAN)}' | sed 's/"member":"db"/"member":"'$member'"/'`;

function test(name: string, check: (host: FakeHost) => Promise<void>): void {
  Deno.test(name, NEEDS_BUBBLEWRAP, () =>
    inFolder(async (folder) => {
      const host = new FakeHost(folder);
      host.write("/mnt/100% safe/config", "");
      host.write("/usr/local/sbin/ip", "#!/bin/sh\necho 1: lo inet 127.0.0.1/8");
      host.write("/etc/muster/muster.env", "MUSTER_NAME=ada\n");
      const { architecture } = await host.inspect();
      host.write(
        "/top/build.json",
        JSON.stringify({ version: VERSION, build: BUILD, architecture }),
      );
      host.write("/top/libexec/deno", "");
      Deno.writeFileSync(`${folder}/package`, await host.pack(BUILD, MUSTER));
      await check(host);
    }));
}

/** Runs `init` until its node has started, and returns all that it said. apt and ports are fake. */
async function attempt(
  host: FakeHost,
  words: string[],
  { password = "sesame", unavailable = "obsolete" } = {},
): Promise<string> {
  const lines: string[] = [];
  const print = (line: string) => lines.push(line);
  const context = {
    output: { out: print, err: print, flush: () => Promise.resolve() },
    ports: systemPorts,
    environment: (name: string) => name === "RESTIC_PASSWORD" ? password : undefined,
  } as unknown as CommandContext;
  const { flags } = await machineCommand.subcommands!["init"]!();
  const fixed = ["ada", "--address=lo", "--forget=obsolete", `--package=${host.root}/package`];
  const session = new Session(parseFlags([...fixed, ...words], flags), context);
  const installed = new Set<unknown>(["bubblewrap"]);
  session.ssh.connect = () => Promise.resolve();
  session.ssh.directHostname = () => Promise.resolve(undefined);
  session.ssh.run = (_, command, options) => host.execute(command, options?.input as Uint8Array);
  const real = session.step.bind(session);
  session.step = async (to, step, args = [], payload) => {
    // Each package is followed by its program.
    const names = args.filter((_, at) => at % 2 === 0);
    if (step === "missing") return () => names.filter((name) => !installed.has(name)).map(String);
    if (step === "install" && !args.includes(unavailable)) args.forEach((n) => installed.add(n));
    else if (!["listen", "probe", "unlisten"].includes(step)) {
      const report = await real(to, step, args, payload);
      if (step === "found" || step === "resume") throw new Error("started");
      return (key) => key === "lacks" ? [] : key === "isolates" ? [""] : report(key);
    }
    return () => [];
  };
  const error = await assertRejects(() => init(session), Error);
  await session[Symbol.asyncDispose]();
  return [...lines, error.message, ...workerLinesOf(error)].join("\n");
}

test("init --from restores the run that it has shown, and only once", async (host) => {
  assertMatch(await attempt(host, FROM, { password: "wrong" }), /failed\n +Wrong password$/);
  assertMatch(await attempt(host, FROM.slice(0, 1)), /shop\/data was on db: pass --map db=NEW/);
  assertMatch(await attempt(host, [FROM[0]!, "--map=db=bob"]), /--map names bob/);
  assertMatch(await attempt(host, ["--from=/mnt/none"]), /mount the repository on every host/);
  assertEquals((await host.inspect()).founder, "");

  host.write("/run/restores", "");
  const words = [...FROM, "--at=2030-01-01T00:00Z"];
  assertMatch(await attempt(host, words), /Found run 7.*is partial.*installing hello\n.*started$/s);
  assertMatch(await attempt(host, words), /earlier command has restored run 7.*started$/s);
  assertMatch(await attempt(host, FROM), /was restored with .*--at 2030/);
  assertMatch(await attempt(host, []), /repeat the command with --from$/);
  assertEquals(host.read("/run/restores").split("\n"), [
    "restore --from - --json --at=2030-01-01T00:00:00.000Z --map=db=ada --dry-run",
    `restore --from - --json --backup=old-7 --cluster=old --map=db=ada --data ${DATA}/.restoring`,
  ]);
  assertMatch(host.read("/etc/muster/muster.env"), /--tag=role=db/);
  const dropIn = host.read("/etc/systemd/system/muster.service.d/repository.conf");
  assertMatch(dropIn, /^ReadWritePaths="-\/mnt\/100%% safe"$/m);
  assertMatch(host.read("/run/setpriv"), /--reuid=muster .* restore .*--data/);
  assertNotMatch(host.read("/run/setpriv") + host.read("/etc/muster/restored"), /sesame/);
});

test("init refuses an old Patroni before it changes the host", async (host) => {
  host.write("/usr/local/sbin/apt-cache", "#!/bin/sh\necho '  Candidate: 3.2.2-2'");
  const output = await attempt(host, ["--install=patroni"]);
  assertMatch(output, /Nothing was changed.*ada: its Patroni 3.2.2 .*apt.postgresql.org/s);
  assertNotMatch(output, /installing|uploading/);
});

test("only a restore needs restic, and it refuses a host with another cluster", async (host) => {
  const lacking = { unavailable: "restic" };
  assertMatch(await attempt(host, FROM, lacking), /apt-get cannot install restic$/);
  assertEquals((await host.inspect()).builds, []);
  assertMatch(await attempt(host, [], lacking), /install restic yourself.*started$/s);
  assertMatch(await attempt(host, FROM), /cluster empty, which none of these hosts has restored/);
  await host.inspect();
  const report = await host.step("restore", ["", "5", BUILD, "{}"]);
  assertEquals(report("error"), [`${DATA} is not empty: move everything but volumes out of it`]);
});

test("a restore that is killed anywhere continues, and never ends empty", async (host) => {
  await host.upload(BUILD, MUSTER);
  const restore = [
    "--from /mnt/100% safe --map db=ada",
    "5",
    BUILD,
    '{"password":"sesame"}',
    "--map",
  ];
  for (let cut = 0;; cut++) {
    host.write(`${DATA}/volumes/kept`, "");
    await host.step("configure", [BUILD, "first ada --from", "MUSTER_NAME=ada"]);
    if (cut === 0) assertMatch(String((await host.step("found", ["5"]))("error")), /no restored/);
    host.write("/run/cut", `${cut}\n`);
    const hasEnded = (await host.step("restore", restore))("ended").length > 0;
    Deno.removeSync(`${host.root}/run/cut`);
    assertMatch(await attempt(host, FROM), /started$/);
    const files = ["admin.token", "muster.db", "muster.record", "muster.recovery", "volumes"];
    assertEquals([(await host.inspect()).cluster, namesIn(host.root + DATA)], ["new", files]);
    if (hasEnded) return assert(cut > 4);
    Deno.removeSync(host.root + DATA, { recursive: true });
  }
});

Deno.test("hosts inherit the servers that all voters have reported", () => {
  const members = [
    { mayVote: true, servers: ["nginx", "redis-server"] },
    { mayVote: true, servers: ["redis-server"] },
    { mayVote: true },
    { mayVote: false, servers: [] },
  ].map((each) => ({ name: "db", tags: {}, packages: [], ...each }));
  const { servers } = planInheritance({ ...PLAN, members }, ["db"], new Map(), {});
  assertEquals(servers, ["redis-server"]);
});

Deno.test("hosts inherit the tags and packages that are safe, with a warning for other tags", () => {
  const members: RestorePlan["members"] = [
    { name: "old", tags: { zone: "b", disk: "ssd" }, mayVote: true, packages: ["git", "sudo-"] },
    { name: "db", tags: { zone: "a", env: "live", note: '"\nX=' }, mayVote: true, packages: [] },
    { name: "edge", tags: { gpu: "yes" }, mayVote: false, packages: ["telnetd"] },
  ];
  const { tags, packages, warnings } = planInheritance(
    { ...PLAN, members },
    ["db", "new"],
    new Map([["old", "db"]]),
    { env: "test" },
  );
  assertEquals([...tags.values()], [["env=test", "zone=a", "disk=ssd"], ["env=test"]]);
  assertEquals(packages, ["git"]);
  assertMatch(warnings.join(), /needs quoting.*gpu=yes, but no host.*zone=b, but db gets zone=a/);
});
