import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { run } from "../../support/cli_harness.ts";
import { NEEDS_BUBBLEWRAP } from "../../support/bubblewrap.ts";
import { createCheapRepository } from "../../support/cheap_repository.ts";
import { EtcdServer, WHY_NO_ETCD } from "../../support/etcd_server.ts";
import { inFolder } from "../../support/in_folder.ts";
import { SecuredCluster } from "../../support/secured_cluster.ts";

const LACKS_RESTIC = spawnSync("restic", ["version"]).status !== 0 && !Deno.env.get("CI");
/** Adds each request to a file in its volume, and answers with its secret and that file. */
const NOTES = `while read -r word; do [ "$word" = 0 ] || printf %s "$word" >> storage/notes
  echo "\\"$KEY:$(cat storage/notes)\\""; done`;

class Site extends SecuredCluster {
  constructor(folder: string, ...flags: string[]) {
    super(folder, "--deploys", ...flags);
    this.cluster.hasAllPermissions = true;
  }

  async deploy(volumes: object, flags = "") {
    const programs = { notes: { command: "sh notes.sh", protocol: "plain", minHealthyMs: 0 } };
    const migrate = "printf m >> storage/notes";
    const file = { name: "wiki", secrets: ["KEY"], migrate, volumes, programs };
    Deno.mkdirSync(`${this.folder}/wiki`, { recursive: true });
    Deno.writeTextFileSync(`${this.folder}/wiki/notes.sh`, NOTES);
    Deno.writeTextFileSync(`${this.folder}/wiki/services.json`, JSON.stringify(file));
    await this.ok("secret import wiki -", "KEY=sesame");
    await this.ok(`deploy ${this.folder}/wiki${flags}`);
  }

  has(notes: string) {
    return this.until("call notes 0", new RegExp(`"sesame:${notes}"`));
  }

  async restore(repository: string, password: string, ...flags: string[]) {
    const args = ["restore", "--from", repository, "--data", `${this.folder}/ada`, ...flags];
    return await run(args, { environment: { RESTIC_PASSWORD: password } });
  }
}

function filesOf(directory: string) {
  return readdirSync(directory, { recursive: true }).map(String).sort();
}

Deno.test("backups bring back a volume, and a whole isolated cluster", {
  ignore: LACKS_RESTIC || NEEDS_BUBBLEWRAP.ignore,
}, (t) =>
  inFolder(async (folder) => {
    const repository = `${folder}/repository`;
    await using site = new Site(`${folder}/old`, "--isolate");
    await site.found();
    await site.join("bob", "--voter");
    await site.deploy({
      pages: { path: "storage" },
      dump: { path: "dump", backup: 'test -e dump/mute || echo "$KEY" > $MUSTER_BACKUP_DIR/key' },
      cache: { path: "cache", perMember: true },
    }, " --volume-on bob");
    const volumes = `${site.folder}/bob/volumes/wiki`;
    Deno.symlinkSync(`${site.folder}/ada/admin.token`, `${volumes}/pages/data/link`);
    await site.ok("call notes 1");
    await site.ok("kv put color red");
    await site.fails("backups run", /No repository is set up/);
    await site.fails(`backups setup ${site.folder}/ada/backups`, /in the data directory/);
    const [, password = ""] = /=(\w{40})/.exec(await site.ok(`backups setup ${folder}/first`)) ??
      [];
    site.shown.length = 0;
    createCheapRepository(repository, password);
    site.environment = { RESTIC_PASSWORD: password };
    await site.ok(`backups setup ${repository}`);
    site.environment = {};
    assertMatch(await site.ok("backups run"), /Left out volume:wiki\/cache[^]*is complete/);
    assertMatch(await site.ok("backups verify"), /was read back, and is complete/);

    await t.step("only an admin can choose or read the repository", async () => {
      await site.ok("role ops operate see deploy:*");
      site.environment = { MUSTER_TOKEN: await site.ok("token create --role ops") };
      assertMatch(await site.ok("backups list"), /this +complete/);
      for (
        const typed of [`backups setup ${folder}/x`, "backups off", "volume restore wiki/pages"]
      ) {
        await site.fails(typed, /admin/);
      }
      site.environment = {};
      assertNotMatch(await site.ok("secret list") + await site.ok("backup -"), /REPOSITORY/);
    });

    await t.step("a restore can be undone", async () => {
      await site.ok("call notes 2");
      await site.fails("volume restore wiki/pages --at 2d", /There is no backup/);
      assertMatch(await site.ok("volume restore wiki/pages"), /The previous copy stays/);
      await site.has("m1");
      assert(Deno.lstatSync(`${volumes}/pages/data/link`).isSymlink);
      await site.ok("volume adopt wiki/pages bob --previous");
      await site.has("m12");
      const [copy] = /--copy \w+/.exec(await site.ok("volume restore wiki/pages")) ?? [];
      assertMatch(await site.ok("volume restore wiki/pages"), /Earlier copies stay too/);
      await site.ok(`volume adopt wiki/pages bob ${copy}`);
      await site.has("m12");
      await site.ok("volume delete wiki/pages --previous");
      assertNotMatch(await site.ok("volume list"), /previous/);
    });

    await t.step("a damaged repository is noticed, and replaces nothing", async () => {
      Deno.renameSync(`${repository}/index`, `${folder}/index`);
      await site.fails("volume restore wiki/pages", /wiki\/pages is unchanged/);
      await site.fails("backups verify", /Cannot read volume:wiki\/pages/);
      Deno.renameSync(`${folder}/index`, `${repository}/index`);
      await site.has("m12");
    });

    await t.step("a partial run restores into a held cluster, which only reads", async () => {
      Deno.writeTextFileSync(`${volumes}/dump/data/mute`, "");
      await site.fails("backups run", /Missed volume:wiki\/dump.*wrote nothing[^]*is partial/);
      const before = filesOf(repository);
      await using copy = new Site(`${folder}/new`, "--isolate");
      assertMatch((await copy.restore(repository, "mistyped")).err, /wrong password/);
      const { out, err } = await copy.restore(repository, password, "--map", "bob=ada");
      assertMatch(out + err, /lacks volume:wiki\/dump.*Its copy of \S+ is used/);
      await copy.found();
      await copy.fails("backups run", /until muster resume/);
      await copy.ok("resume wiki");
      await copy.has("m12");
      assertEquals(
        Deno.readTextFileSync(`${copy.folder}/ada/volumes/wiki/dump/data/key`),
        "sesame\n",
      );
      assertMatch(await copy.ok("kv get color"), /red/);
      assertEquals(filesOf(repository), before);
      assert(!existsSync(`${copy.folder}/ada/muster.recovery`));
      await copy.ok("resume");
      await copy.until("backups list", /this +complete/);
      assertMatch((await copy.restore(repository, password, "--dry-run")).err, /Several clusters/);
    });

    await t.step("a lost member must be removed before its volume is restored", async () => {
      await site.cluster.kill(site.nodes.get("bob")!);
      await site.fails("volume restore wiki/pages", /muster remove bob/);
      await site.ok("remove bob --force");
      assertMatch(await site.ok("volume restore wiki/pages"), /only cut off[^]*is on ada/);
      await site.ok("volume restore wiki/dump");
      await site.has("m12");
    });

    await t.step("a stolen CA key calls for another repository", async () => {
      const { out, err } = await site.run("ca --rotate --stolen");
      assertMatch(err, /new repository/);
      site.admin = out;
      await site.until("backups run", /backups have stopped/);
      await site.fails(`backups setup ${repository}`, /new repository/);
    });
    const logs = site.started.map(({ events }) => JSON.stringify(events));
    assert(![...site.shown, ...logs].some((text) => text.includes(password)));
  }));

Deno.test(
  "a run keeps its parts while its manifest cannot be read",
  { ignore: LACKS_RESTIC },
  () =>
    inFolder(async (folder) => {
      await using site = new Site(folder);
      site.environment = { RESTIC_PASSWORD: "given by the user" };
      site.cluster.prefixes.set("ada", ["env", `PATH=${folder}:${Deno.env.get("PATH")}`]);
      createCheapRepository(`${folder}/repository`, "given by the user");
      await site.found();
      await site.ok(`backups setup ${folder}/repository`);
      await site.ok("backups run");
      const snapshots = `${folder}/repository/snapshots`;
      const timeOf = (path: string) => Number(Deno.statSync(path).mtime);
      const [manifest = ""] = filesOf(snapshots).map((name) => `${snapshots}/${name}`)
        .sort((a, b) => timeOf(b) - timeOf(a));
      Deno.writeTextFileSync(
        `${folder}/restic`,
        `#!/bin/sh
        PATH=\${PATH#*:}
        case "$*" in *" snapshots "*) ;; *) exec restic "$@" ;; esac
        mv ${manifest} ${folder}/manifest; echo damaged > ${manifest}
        restic --no-cache "$@"; mv ${folder}/manifest ${manifest}`,
        { mode: 0o755 },
      );
      const { out, err } = await site.run("backups run");
      const verified = await site.run("backups verify");
      const crash = "echo no space left; echo 'goroutine 1 [running]:'; seq -f 'frame(0, %g)' 9";
      Deno.writeTextFileSync(`${folder}/restic`, `#!/bin/sh\nexec >&2; ${crash}; exit 2`);
      await site.fails("backups run", /status 2: no space left/);
      Deno.removeSync(`${folder}/restic`);
      assertNotMatch(await site.ok("backups list"), /partial/);
      assertMatch(out + err, /cannot read the snapshot/);
      assertMatch(verified.out + verified.err, /cannot read the snapshot/);
    }),
);

Deno.test("with etcd, a backup has the applications, and says that it lacks the keys", {
  ignore: LACKS_RESTIC || Boolean(WHY_NO_ETCD),
}, () =>
  inFolder(async (folder) => {
    await using etcd = await EtcdServer.start();
    await using site = new Site(`${folder}/old`, "--state", `etcd://${etcd.addresses.join()}/wiki`);
    site.environment = { RESTIC_PASSWORD: "given by the user" };
    await site.found();
    await site.deploy({ pages: { path: "storage" } });
    createCheapRepository(`${folder}/repository`, "given by the user");
    await site.ok(`backups setup ${folder}/repository --keep-hourly 0`);
    await site.ok("backups off");
    await site.ok(`backups setup ${folder}/repository`);
    assertMatch(await site.ok("status --json"), /"hourly":0/);
    assertMatch(await site.ok("backups run"), /Left out keys: .* etcdctl snapshot/);
    await site.ok("call notes 1");
    await site.ok("backups run");
    await using copy = new Site(`${folder}/new`);
    const { out, err } = await copy.restore(`${folder}/repository`, "given by the user");
    assertMatch(out + err, /leave out keys/);
    Deno.renameSync(`${folder}/repository`, `${folder}/moved`);
    await copy.found();
    await copy.until("status", /Not restored yet: secrets: restic/);
    await copy.fails("backups off", /still being restored/);
    await copy.ok(`backups setup ${folder}/moved`);
    await copy.ok("resume");
    await copy.has("m1");
  }));
