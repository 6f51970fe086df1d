/** `muster volume compare` between two real, unprivileged members. The steps share the cluster. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { Host } from "../host.ts";
import { NEEDS_RSYNC } from "../standby/rounds/pair.ts";

const MAKE_FILES = String.raw`cd files; mkdir -p up/2026/new pg/base/1 moved other
  for file in up/kept up/edited up/2026/new/a moved/b other/deleted other/travel-journal \
    app.db app.db-wal lost.db lost.db-journal dump.rdb pg/PG_VERSION pg/base/1/7 \
    "up/$(printf 'caf\351\n-x')"
  do echo contents >"$file"; done
  : >up/unsynced; ln -s /etc/passwd up/link
  chmod 640 up/2026/new/a; chmod 550 up/2026; touch -d 2020-01-02 up/2026/new/a`;
const LOSE_FILES =
  `cd files; chmod u+w up/2026; rm -r up/2026 up/caf* up/unsynced up/link other/* moved
  rm app.db-wal lost.db* dump.rdb pg/base/1/7; ln -s other moved; chmod 711 up; echo x >up/edited`;
const DESCRIBE = "cd files; stat -c '%N %a %Y' up/2026/new/a up/link; cat up/2026/new/a up/caf*";

Deno.test(
  "the files that a volume lacks are fetched from another member",
  NEEDS_RSYNC,
  (t) =>
    Host.with(async (host) => {
      await host.start("--isolate");
      const programs = { app: { command: "exec sleep 999", protocol: "none", minHealthyMs: 0 } };
      await host.deploy("shop", { volumes: { files: { path: "files" } }, programs });
      await assertRejects(() => host.muster("volume compare shop/files"), Error, "no member has");
      await host.shell("shop", MAKE_FILES);
      const described = await host.shell("shop", DESCRIBE);
      await host.addVoter("grace", "--isolate");
      await host.shown("releases shop", /(grace.*current)/);
      await host.muster("volume move shop/files grace");
      await host.shell("shop", LOSE_FILES);
      const compare = (words = "") => host.muster(`volume compare shop/files ${words}`.trim());
      const states = async () =>
        (await compare("--json")).trim().split("\n").map((line) => JSON.parse(line))
          .map(({ state, path }) => `${state} ${path}`);
      const untouched = [
        "database app.db-wal",
        "database dump.rdb",
        "database lost.db",
        "database lost.db-journal",
        "blocked moved/b",
        "missing other/deleted",
        "missing other/travel-journal",
        "database pg/base/1/7",
      ];

      await t.step("without --fetch, it only says what it would do with each file", async () => {
        assertMatch(await compare(), /old copy on ada\n[^]*would add 5 missing files\n/);
        assertEquals(await states(), [
          ...untouched,
          "missing up/2026/new/a",
          "missing up/caf\ufffd\n-x",
          "differs up/edited",
          "missing up/link",
          "empty up/unsynced",
        ]);
      });

      await t.step(
        "a wrong path, a full disk or a token without admin fetches nothing",
        async () => {
          await assertRejects(() => compare("up uploads --fetch"), Error, "has no uploads");
          const huge = `${host.folder}/data/volumes/shop/files/data/up/zz`;
          Deno.writeTextFileSync(huge, "");
          Deno.truncateSync(huge, 2 ** 43);
          await assertRejects(() => compare("up --fetch"), Error, "has no room");
          Deno.removeSync(huge);
          const { token } = host;
          host.token = /muster-1-\S+/.exec(await host.muster("token create --role operator"))![0];
          await assertRejects(() => compare().finally(() => host.token = token), Error, "admin");
          assert(!existsSync(`${host.folder}/grace/volumes/shop/files/data/up/2026`));
        },
      );

      await t.step("it adds whole files below the paths, and changes nothing else", async () => {
        assertMatch(
          await compare("./up/ moved --fetch"),
          /Fetched 3 missing files\n[^]*1 file: empty/,
        );
        assertEquals(await host.shell("shop", DESCRIBE), described);
        const rest = "cd files; stat -c %a up up/2026; cat up/edited";
        assertEquals(await host.shell("shop", rest), "711\n550\nx\n");
        assertEquals(await states(), [...untouched, "differs up/edited", "empty up/unsynced"]);
        assertMatch(await compare("up --fetch"), /Fetched 0 missing files/);
      });
    }),
);
