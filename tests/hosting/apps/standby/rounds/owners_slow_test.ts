/** Rounds of volumes with several owners, between two pools with different ranges of ids. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { outputOf } from "../../../../support/output_of.ts";
import { NEEDS_USER_POOL, UserPool } from "../../../../support/user_pool.ts";
import { breakAtCommit, NEEDS_RSYNC, Pair, VOLUMES } from "./pair.ts";

const TREE = fileURLToPath(import.meta.resolve("../../../../support/round_trip/tree.py"));
const WITH_OWNERS = { files: { ...VOLUMES.files, hasImageUsers: true } } as const;
const LIST_OWNERS = String.raw`find . ! -type s -printf '%U:%G %m %p\0' | sort -z | cat -v`;
/** The id 1 has a name on the host, which must not matter. A change of owner clears setuid. */
const SEVERAL_OWNERS = `mkdir private shared; mkdir -m 700 shared/empty
  echo secret >private/key; echo run >tool; touch shared/file
  ln -s nowhere link; ln private/key twin; mkfifo pipe; head -c 9M /dev/urandom >private/large
  chown -R 999:998 private; chown -h 1:33 link pipe tool shared; chown 65535:70 .
  chmod 0 private/key; chmod 500 private; chmod 6755 tool; chmod 3770 shared; chmod 2750 .`;

class PoolPair {
  constructor(readonly pair: Pair, readonly holder: UserPool, readonly standby: UserPool) {}

  /** Runs a script in the volume `files`, as an image's root. */
  shell(script: string): Promise<string> {
    return shellIn(this.holder, script, `${this.pair.live}/files`);
  }

  /** The owners and modes in the volume, as its programs see them. */
  owners(): Promise<string> {
    return this.shell(LIST_OWNERS);
  }

  /** Likewise in a directory of the standby. */
  ownersIn(directory: string): Promise<string> {
    return shellIn(this.standby, LIST_OWNERS, directory);
  }

  async assertCopy(): Promise<void> {
    assertEquals(await this.ownersIn(`${this.pair.copy}/files`), await this.owners());
    await this.pair.assertCopy();
  }
}

function shellIn({ path }: UserPool, script: string, directory: string): Promise<string> {
  return outputOf(["nsenter", `--user=${path}`, "sh", "-ec", script], directory);
}

function test(name: string, body: (pools: PoolPair, pair: Pair) => Promise<void>): void {
  Deno.test(name, { ignore: NEEDS_RSYNC.ignore || NEEDS_USER_POOL.ignore }, async () => {
    await using holder = await UserPool.create({ first: 1_000_000 });
    await using standby = await UserPool.create({ first: 2_000_000 });
    await using pair = await Pair.create({ holder: holder.path, standby: standby.path });
    Deno.removeSync(`${pair.live}/constructor`);
    pair.volumes = WITH_OWNERS;
    await body(new PoolPair(pair, holder, standby), pair);
  });
}

test("owners and modes reach another range of ids", async (pools, pair) => {
  await pools.shell(`python3 ${TREE} build 1; ${SEVERAL_OWNERS}`);
  await pair.send();
  await pools.assertCopy();
  assertEquals(Deno.statSync(`${pair.copy}/files`).uid, pools.standby.hostId(65_535));

  await pools.shell("echo more | tee -a private/large private/key >shared/new");
  await pools.shell("mkdir plain; chmod u=rwx,go=,g-s plain");
  await pair.send();
  await pair.restartStandby({ crashes: true });
  assertEquals((await pair.store.read())?.number, 2);
  await pools.assertCopy();

  await pools.shell("rm private/large; chown -hR 7:8 shared");
  await pair.send();
  await pools.assertCopy();
});

test("a change of owner alone is sent, and leaves the complete round", async (pools, pair) => {
  await pools.shell(SEVERAL_OWNERS);
  await pair.send();
  const before = await pools.owners();
  await pools.shell("chown -h 5 . link pipe twin; chgrp 6 shared private/large");
  await assertRejects(() => pair.send({ onChunk: breakAtCommit }));
  assertEquals(await pools.ownersIn(`${pair.copy}/files`), before);
  await pair.send();
  await pools.assertCopy();

  // After a restart, files that look like their copies are only compared by checksum.
  await pools.shell("head -c 20M /dev/urandom >bulk; chown 9 bulk");
  await pair.send();
  await pools.shell("chown 10 bulk");
  await pair.restartHolder();
  await pair.send();
  await pools.assertCopy();
});

test("a kept round, a promotion and a handover keep the owners", async (pools, pair) => {
  await pools.shell(SEVERAL_OWNERS);
  await pair.send();
  const before = await pools.owners();
  await pools.shell("chown 2 tool; rm link");
  await pair.send({ followsCrash: true });
  assertEquals(pair.kept, ["files crash"]);
  assertEquals(await pools.ownersIn(`${pair.directory}/kept-0`), before);

  await pair.restartHolder();
  const promoted = `${pair.directory}/promoted`;
  await pair.store.take("files", promoted);
  assertEquals(await pools.ownersIn(promoted), await pools.owners());
  await pair.store.keep({ number: 0, capturedAt: 1, volumes: WITH_OWNERS }, "files", promoted);
  assertEquals((await pair.store.read())?.volumes, WITH_OWNERS);
  await pools.shell("chown 3 tool");
  await pair.send();
  await pools.assertCopy();
  await pair.disconnect();
  assertEquals((await Array.fromAsync(Deno.readDir(pair.standby.directory))).length, 2);
});

test("a draft with owners is never resumed for one user", async (pools, pair) => {
  const format = () =>
    JSON.parse(Deno.readTextFileSync(`${pair.standby.directory}/round.json`)).format;
  await pools.shell(SEVERAL_OWNERS);
  await assertRejects(() => pair.send({ onChunk: breakAtCommit }));
  assert(existsSync(`${pair.standby.directory}/1/files/private/key`));
  assertEquals([format(), await pair.store.read()], [2, undefined]);

  await pools.shell("chown -hR 0:0 .");
  pair.volumes = { files: VOLUMES.files };
  await pair.restartHolder();
  await pair.send();
  await pools.assertCopy();
  await pair.disconnect();
  assertEquals(format(), 1);
});

test("a standby without a pool stores no round with owners", async (pools, pair) => {
  await pools.shell(SEVERAL_OWNERS);
  pair.store = new RoundStore({ ...pair.standby, processes: pair.processes });
  await assertRejects(() => pair.send(), Error, "--user-pool");
  assertEquals(await pair.store.read(), undefined);
});
