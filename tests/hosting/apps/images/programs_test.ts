/**
 * Tests how services.json and a container image's configuration together decide a program's
 * command, user and stop signal, and which combinations are refused.
 */
import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { chooseUser, resolveUser } from "../../../../lib/hosting/apps/agent/image_user.ts";
import { splitCommand } from "../../../../lib/hosting/apps/config/image_programs.ts";
import { programsOf, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { checkImageUse } from "../../../../lib/hosting/apps/master/checks/image_use.ts";
import {
  type ImageConfig,
  remarkText,
  stopSignalOf,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import { SeededRandom, shellQuoted } from "../../../../lib/base/core/mod.ts";

const WEB = { http: { port: 3000 } };
const FILE = { name: "blog", image: "ghost:6", programs: { web: WEB } };
const CONFIG: ImageConfig = {
  entrypoint: [],
  cmd: ["serve"],
  env: {},
  workingDir: "",
  user: "",
  stopSignal: "",
  ports: [80],
  volumes: [],
  hasHealthcheck: false,
};

Deno.test("an image's programs need no command; with a volume, old workers stop first", () => {
  const programs = { web: WEB, job: { command: "run -p $PORT 'a b'", cron: "0 0 * * *" } };
  const volumes = { data: { path: "/data/" } };
  const application = readApplication({ ...FILE, programs, volumes, migrate: "db up" });
  const [web, job] = programsOf(application).map(({ plan }) => plan);
  assertEquals([web?.command, web?.replace], [[], "stop-first"]);
  assertEquals(job?.command, ["run", "-p", "$PORT", "a b"]);
  assertEquals(application.migrate, ["db", "up"]);
  assertEquals(readApplication(application), application);
});

Deno.test("splitting a command undoes each kind of quoting", () => {
  const random = new SeededRandom(1);
  const pick = <Item>(all: ArrayLike<Item>) => all[Math.floor(random.next() * all.length)]!;
  const quotings = [
    shellQuoted,
    (word: string) => `"${word.replaceAll(/[$`"\\]/g, "\\$&")}"`,
    (word: string) => word.replaceAll(/\W/g, "\\$&") || "''",
  ];
  const word = () =>
    Array.from({ length: pick([0, 1, 5]) }, () => pick("ab $`'\"\\|;\té")).join("");
  for (let round = 0; round < 500; round++) {
    const words = Array.from({ length: pick([1, 4]) }, word);
    const line = words.map((each) => pick(quotings)(each)).join(pick([" ", " \n"]));
    assertEquals(splitCommand(line, "command"), words, line);
  }
  assertEquals(splitCommand('sh -c "a $B && c"', "command"), ["sh", "-c", "a $B && c"]);
});

Deno.test("a services.json that cannot work with its image is refused, with the fix", () => {
  const web = (fields: object) => ({ programs: { web: fields } });
  const withoutImage = (fields: object) => ({
    image: undefined,
    ...web({ command: "a", ...fields }),
  });
  const cases: { file?: object; config?: Partial<ImageConfig>; error: string }[] = [
    { file: web({ command: "a && b" }), error: "no shell runs it" },
    { file: { migrate: 'up "$URL"' }, error: "no shell runs it" },
    { file: web({ command: "a 'b" }), error: "unfinished '" },
    { file: web({ listen: 80 }), error: 'add "http"' },
    { file: withoutImage({ listen: 80 }), error: 'only with "image"' },
    { file: withoutImage({ user: 1 }), error: 'only with "image" or "runtime"' },
    { file: { ...withoutImage({}), ephemeral: ["/a"] }, error: 'only with "image"' },
    { file: { ...withoutImage({}), users: "image" }, error: 'only with "image"' },
    { file: { ...withoutImage({}), runtime: "node", users: "image" }, error: 'only with "image"' },
    { file: withoutImage({ processOne: true }), error: 'only with "image"' },
    { file: { image: undefined }, error: "command is missing" },
    { file: { volumes: { a: { path: "data" } } }, error: "an absolute path" },
    { file: { volumes: { a: { path: "/a/../proc/1" } } }, error: "the sandbox needs" },
    { file: { volumes: { a: { path: "/a" }, b: { path: "/a/b" } } }, error: "overlaps" },
    { file: { volumes: { a: { path: "/a/b" } } }, config: { volumes: ["/a"] }, error: "discard" },
    { config: { cmd: [] }, error: 'needs a "command"' },
    { config: { ports: [80, 443] }, error: "exposes 80 and 443" },
  ];
  for (const { file, config, error } of cases) {
    const given = JSON.parse(JSON.stringify({ ...FILE, ...file }));
    assertThrows(
      () => checkImageUse(readApplication(given), { ...CONFIG, ...config }),
      Error,
      error,
    );
  }
});

Deno.test("an image's HEALTHCHECK is noted for each server or daemon without a check", () => {
  const programs = {
    db: { ports: [5432], listen: 5432 },
    worker: { protocol: "none" },
    checked: { healthcheck: "true" },
    setup: { once: true },
    nightly: { cron: "0 0 * * *" },
  };
  const application = readApplication({ ...FILE, programs });
  const notes = checkImageUse(application, { ...CONFIG, hasHealthcheck: true });
  assertEquals(notes.map((note) => remarkText(note).split(", since")[0]), [
    "db counts as ready once it listens",
    "worker counts as ready once it runs",
  ]);
});

Deno.test("a deploy notes what differs from Docker", () => {
  const application = readApplication({ ...FILE, ephemeral: ["/var/"] });
  assertEquals(checkImageUse(application, { ...CONFIG, volumes: ["/var/cache"] }), []);
  const odd = { ...CONFIG, entrypoint: ["/init"], stopSignal: "SIGRTMIN+3", hasHealthcheck: true };
  assertMatch(
    checkImageUse(application, odd).map(remarkText).join(),
    /^web is stopped with SIGTERM.*HEALTHCHECK/,
  );
  for (const stopSignal of ["3", "quit", "SIGQUIT"]) {
    assertEquals(stopSignalOf({ ...CONFIG, stopSignal }), "SIGQUIT");
  }
});

Deno.test("the user is the first of: services.json's, USER, a directory's owner, 1000", () => {
  const files = {
    passwd: "db:x:70:71::/db:\nnode:x:1000:1000::/node:",
    group: "staff:x:50:\n",
    resolved: [],
  };
  // `wanted` is from services.json, and `user` is the image's `USER`. `owner` owns its `VOLUME` or
  // `WORKDIR`. The result is `UID:GID HOME`.
  const cases = [
    { wanted: 0, user: "db", expected: "0:0 /" },
    { wanted: "db:staff", user: "node", expected: "70:50 /db" },
    { user: "node", owner: 70, expected: "1000:1000 /node" },
    { user: "0:0", owner: 70, expected: "70:71 /db" },
    { user: "root", expected: "1000:1000 /root" },
  ];
  for (const { wanted, user, owner, expected } of cases) {
    const { user: { uid, gid }, home } = chooseUser({ ...files, user, owner }, wanted);
    assertEquals(`${uid}:${gid} ${home}`, expected);
  }
  // `user.passwd` is the line that the sandbox adds to `/etc/passwd`, if it needs one.
  const accounts = { ...files, user: "5", owner: undefined };
  assertEquals(chooseUser(accounts).user.passwd, "muster:x:5:5::/:/bin/sh");
  // `resolved` is the volumes' mount paths. If the image expects to run as root, they decide
  // whether `HOME` is `/root` or the chosen user's own home.
  const asRoot = { ...accounts, user: "", resolved: ["/root"] };
  assertEquals(chooseUser(asRoot).user.passwd, "node:x:1000:1000::/root:/bin/sh");
  assertEquals(chooseUser({ ...asRoot, owner: 70 }).home, "/root");
  assertEquals(chooseUser({ ...asRoot, resolved: ["/node/.data"] }).home, "/node");
  assertEquals(chooseUser({ ...asRoot, resolved: ["/node", "/root"] }).home, "/root");
  const nested = { ...asRoot, passwd: "app:x:1000:1000::/srv/app/:", resolved: ["/srv"] };
  assertEquals(chooseUser(nested).user.passwd, undefined);
  assertEquals(chooseUser({ ...nested, passwd: "app:x:1000:1000::/:" }).home, "/root");
  assertThrows(() => chooseUser(accounts, "www"), Error, 'no user "www"');
});

Deno.test("with the image's users, USER and groups are resolved as in Docker", () => {
  const files = {
    passwd: "root:x:0:0::/root:\ndb:x:70:71::/db:\nbig:x:70000:1::/:",
    group: "wheel:x:10:root\nstaff:x:50:adb,db\ndbs:x:51:dbs\ndb:x:71:db\nbig:x:70000:db\n",
  };
  // The result is `UID:GID GROUPS HOME`.
  const cases = [
    { user: "", expected: "0:0 0,10 /root" },
    { user: "db", expected: "70:71 71,50,65535 /db" },
    { user: "70", expected: "70:71 71,50,65535 /db" },
    { user: "db:staff", expected: "70:50 50 /db" },
    { user: "big", expected: "65535:1 1 /" },
    { user: "65536:big", expected: "65535:65535 65535 /" },
    { user: "5", expected: "5:0 0 /" },
    { user: "5:6", expected: "5:6 6 /" },
    { user: "db", wanted: 0, expected: "0:0 0,10 /root" },
  ];
  for (const { user, wanted, expected } of cases) {
    const { user: { uid, gid, groups }, home } = resolveUser({ ...files, user }, wanted);
    assertEquals(`${uid}:${gid} ${groups} ${home}`, expected);
  }
  assertThrows(() => resolveUser({ ...files, user: "www" }), Error, 'no user "www"');
  const inVideo = () => resolveUser({ ...files, user: "db" }, undefined, ["video"]);
  assertThrows(inVideo, Error, 'no group "video": set "userGroups"');
});
