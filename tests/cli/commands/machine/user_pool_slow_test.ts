// The user pool's script and steps, with the real kernel, usermod and chown. They run as root, in
// namespaces with an /etc and a /run of their own.
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { STEPS } from "../../../../lib/cli/commands/machine/steps/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { succeeds } from "../../../support/is_installed.ts";
import { outputOf } from "../../../support/output_of.ts";

const SHIPPED = fileURLToPath(new URL("../../../../scripts/deploy/systemd", import.meta.url));
const NAMESPACES = ["--mount", "--pid", "--fork", "--mount-proc"];
const HAS_ALL_IDS = "grep -q ' 4294967295$' /proc/self/uid_map && [ -x /usr/sbin/usermod ]";
const ignore = !succeeds("unshare", ...NAMESPACES, "sh", "-c", HAS_ALL_IDS);

/** A host whose node has the IDs 990:980. `pool` is the script, and `maps` shows the pool's IDs. */
const HOST = `mkdir etc; cp -a /etc/alternatives /etc/ld.so.cache etc
  mount --bind etc /etc; mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /var/lib
  printf 'root:x:0:0::/:/bin/sh\\nmuster:x:990:980::/:/bin/sh\\n' >/etc/passwd
  printf 'root:x:0:\\nmuster:x:980:\\n' >/etc/group
  touch /etc/login.defs
  pool() { sh "$SHIPPED/muster-user-pool.sh" "$@"; }
  maps() {
    setpriv --reuid 990 --regid 980 --clear-groups --no-new-privs \\
      nsenter --user=/run/muster-user-pool --preserve-credentials \\
      cat /proc/self/uid_map /proc/self/gid_map | xargs
  }`;

/** Runs a script on a new host, and returns its output. */
async function onHost(script: string): Promise<string> {
  const env = { SHIPPED, STEPS, PATH: "/usr/sbin:/usr/bin:/sbin:/bin" };
  const command = ["unshare", ...NAMESPACES, "sh", "-ec", `${HOST}\n${script}`];
  let output = "";
  await inFolder(async (folder) => {
    output = await outputOf(command, folder, env);
  });
  return output;
}

Deno.test("the pool gets the lowest range that no range or account has", { ignore }, async () => {
  const rows = [
    { before: "", uid: 100_000, gid: 100_000 },
    { before: "printf ada:100000:65536 >/etc/subuid", uid: 165_536, gid: 100_000 },
    { before: "echo ada:165535:10 >/etc/subuid", uid: 100_000, gid: 100_000 },
    { before: "printf 'b:165534:10\\na:5:99996\\n' >/etc/subgid", uid: 100_000, gid: 165_544 },
    { before: "echo ada:x:120000:130000::/: >>/etc/passwd", uid: 120_001, gid: 130_001 },
    { before: "echo staff:x:100000: >>/etc/group", uid: 100_000, gid: 100_001 },
    { before: "echo muster:100000:1000 >/etc/subuid", uid: 101_000, gid: 100_000 },
    { before: "echo 990:700000:65536 | tee /etc/subuid >/etc/subgid", uid: 700_000, gid: 700_000 },
    {
      before: "printf 'SUB_UID_MIN\\t3000000000\\nSUB_UID_MAX 3100000000\\n' >/etc/login.defs",
      uid: 3_000_000_000,
      gid: 100_000,
    },
  ];
  for (const { before, uid, gid } of rows) {
    const maps = await onHost(`${before}\npool reserve; pool pin; maps`);
    assertEquals(maps, `0 990 1 1 ${uid} 65535 0 980 1 1 ${gid} 65535`, before);
  }
});

Deno.test("repeating the pool's commands changes nothing", { ignore }, async () => {
  const state = "cat /etc/subuid /etc/subgid /run/*.env; stat -c %i /run/muster-user-pool";
  const output = await onHost(`echo ada:100000:65536 | tee /etc/subuid >/etc/subgid
    pool reserve; pool pin; sed -i /ada/d /etc/subuid /etc/subgid; ${state}; echo
    pool reserve; pool pin; ${state}; echo
    rm /etc/subuid /etc/subgid; pool reserve; ${state}`);
  const [first = "", ...later] = output.split("\n\n");
  assertMatch(first, /^(muster:165536:65535\n){2}MUSTER_USER_POOL=\/run\/muster-user-pool\n\d+$/);
  assertEquals(later, [first, first]);
});

Deno.test("a host that cannot have a pool says why, and claims none", { ignore }, async () => {
  const rows = [
    { script: "pool pin", error: /no range for muster: run muster-user-pool reserve/ },
    { script: "echo muster:500:65535 >/etc/subuid; pool pin", error: /the kernel refuses/ },
    { script: "echo ada:0:600100000 >/etc/subgid; pool reserve", error: /no 65535 free gids/ },
    {
      script: "pool reserve; mount --bind /bin/false /usr/bin/unshare; pool pin",
      error: /cannot create a user namespace/,
    },
    {
      script: "install -D -o 300998 /dev/null /var/lib/muster/volumes/db/file; pool reserve",
      error: /earlier user pool, such as of 300998:0: put its line .* back into \/etc\/subuid/,
    },
    {
      script: "pool reserve; pool pin; rm /run/*.env; echo ada:150000:9 >/etc/subuid; pool reserve",
      error: /has lost muster:100000:65535/,
    },
  ];
  for (const { script, error } of rows) {
    const run = () => onHost(`trap 'echo "left: $(ls /run/*.env 2>/dev/null)."' EXIT\n${script}`);
    const output = (await assertRejects(run, Error)).message.split(" failed:\n")[1] ?? "";
    assertMatch(output, error);
    assert(output.includes("left: ."), output);
  }
});

/** Like that of uutils 0.8, this `chown` follows an argument that is a link to a directory. */
const FOLLOWING_CHOWN = `mkdir /run/bin; PATH=/run/bin:$PATH
  echo 'for each; do shift; [ ! -d "$each" ] || each=$each/; set -- "$@" "$each"; done
    exec /bin/chown "$@"' | install /dev/stdin /run/bin/chown`;

Deno.test("a new node adopts volumes, and the pool's files keep their owners", {
  ignore,
}, async () => {
  const owners = await onHost(`cd /var/lib; mkdir -p muster/volumes/db; cd muster
    mkdir /run/outside; ln -s /run/outside volumes/db/link
    touch volumes/root volumes/db/rows volumes/db/key; chown -hR 500:600 .
    chown 100998:100998 volumes/db volumes/db/rows; chown 500:100041 volumes/db/key
    chown 0:0 volumes/root
    (eval "$(echo "$STEPS" | sed '/^# Runs the step/,$d')"
      ${FOLLOWING_CHOWN}
      node_directory /var/lib/muster)
    stat -c '%n %u:%g' . volumes/root volumes/db volumes/db/* /run/outside`);
  assertEquals(owners.split("\n"), [
    ". 990:980",
    "volumes/root 990:980",
    "volumes/db 100998:100998",
    "volumes/db/key 990:100041",
    "volumes/db/link 990:980",
    "volumes/db/rows 100998:100998",
    "/run/outside 0:0",
  ]);
});
