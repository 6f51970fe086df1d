/** The stages of the proof, in their order. Each returns what it has shown. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { sh, succeeded, until } from "../machines/shell.ts";
import type { TestCa } from "../support/test_ca.ts";
import type { Guest } from "./guest.ts";

export const DOMAIN = "shop.example.com";
const WAIT_MS = 900_000;
const AUDIT_LOG = "journalctl -q -o cat _TRANSPORT=kernel _TRANSPORT=audit";

/** A network for the operator inside the guest, whose packets pass through the firewall. */
const ADD_LAPTOP = `ip netns add laptop
  ip link add laptop type veth peer name eth0 netns laptop
  ip link set laptop up; ip route add 10.77.2.1 dev laptop
  printf '%s\\n' 'link set lo up' 'link set eth0 up' 'address add 10.77.2.1/32 dev eth0' \
    'route add default dev eth0' | ip -n laptop -batch -`;
/** Needs a capability inside a sandbox, as every image with its own users does. */
const USE_CAPABILITY = "bwrap --unshare-user --unshare-uts --uid 0 --cap-add ALL --ro-bind / / " +
  "hostname sandbox";

/** What the stages work with. */
export interface Setting {
  readonly guest: Guest;
  readonly ca: TestCa;
  /** The file with the root of the site's certificate. */
  readonly trusted: string;
  /** Whether the guest has Ubuntu's restrictions. */
  readonly isRestricted: boolean;
}

export async function enableFirewall({ guest }: Setting): Promise<string> {
  await guest.run("grep -x 'pasta (enforce)' /sys/kernel/security/apparmor/profiles");
  await guest.run(`${ADD_LAPTOP}; ufw allow 22/tcp; ufw --force enable`);
  return `Linux ${await guest.run("uname -r")} enforces AppArmor's profiles, and ufw is active`;
}

export async function init(setting: Setting): Promise<string> {
  const { guest } = setting;
  const flags = "--address eth0 --install postgresql,patroni,python3-etcd --package ../muster.tgz";
  const output = await muster(guest, `machine init root@ada ${flags}`, "ip netns exec laptop");
  const [warning = "", ...others] = output.match(/^warning: .*/gm) ?? [];
  const fix = /cannot reach TCP port 80 or 443 .* run (ufw .*) there/.exec(warning)?.[1];
  assert(fix, output);
  await guest.run(fix);
  assertEquals(others, []);
  assertMatch(output, /ada: ready$/m);
  await checkProfile(setting);
  return "machine init starts an image, and gives the command that opens ufw";
}

export async function deploy(setting: Setting): Promise<string> {
  const { guest, ca } = setting;
  const authority = `--directory ${ca.directory} --directory-ca root.pem`;
  await muster(guest, `certs setup --email ops@example.com ${authority}`);
  await muster(guest, "deploy compose.yaml -f production.yaml");
  await expectNotes(setting, "");
  assertEquals(await visit(setting, "first"), "first:www");
  await guest.run("pgrep -u muster -f patroni");
  return "a Compose project with an image's users and replicated PostgreSQL serves HTTPS";
}

export async function restore(setting: Setting): Promise<string> {
  const { guest } = setting;
  await muster(guest, "backups setup sftp:nas@ada:backups --sftp-key ~/.ssh/id_ed25519");
  await muster(guest, "backups run");
  assertEquals(await visit(setting, "lost"), "first:www\nlost:www");
  await muster(guest, "exec shop-web -- rm /uploads/first");
  await muster(guest, "volume restore --project shop --yes");
  await expectNotes(setting, "first:www");
  return "a restore brings back the backup's rows, and its files with their owner";
}

export async function reboot(setting: Setting): Promise<string> {
  await setting.guest.reboot();
  await expectNotes(setting, "first:www");
  assertEquals(await visit(setting, "second"), "first:www\nsecond:www");
  await checkProfile(setting);
  return "after a reboot, the site has its data and takes more";
}

export async function findNoDenial({ guest }: Setting): Promise<string> {
  assertEquals(await denials(guest), "");
  const loads = await guest.run(`${AUDIT_LOG} | grep 'profile_load.* name="pasta"'`);
  assert(loads.split("\n").length >= 2, "The log does not cover both boots");
  return "the kernel's log of both boots has no denial";
}

/** This also shows that the restrictions are in force, and that `denials` would find a denial. */
export async function checkOthers({ guest }: Setting): Promise<string> {
  const script = "/usr/local/libexec/muster-apparmor";
  await guest.run(
    `setpriv --reuid muster --regid muster --clear-groups ${script} ${USE_CAPABILITY}`,
  );
  const asNobody = "setpriv --reuid nobody --regid nogroup --clear-groups";
  // Anybody can ask for the profile, but keeps the label that Ubuntu's kernel restricts. Debian's
  // kernel does not restrict it.
  const label = await guest.run(`${asNobody} aa-exec -p muster -- cat /proc/self/attr/current`);
  assertEquals(label, "muster//&unconfined (enforce)");
  for (const prefix of ["", script]) {
    const { code } = await guest.attempt(`${asNobody} env ${prefix} ${USE_CAPABILITY}`);
    assert(code !== 0, `Another user has capabilities in a sandbox, with "${prefix}"`);
  }
  await until(async () => assertMatch(await denials(guest), /profile="unpriv_bwrap"/));
  return "other users are still restricted unless they use aa-exec, and the log shows that";
}

/** What AppArmor has denied since the first boot. */
export function denials(guest: Guest): Promise<string> {
  return guest.run(`${AUDIT_LOG} | sed -n '/apparmor="DENIED"/p'`);
}

/** Only a host with restrictions gets the profile. */
async function checkProfile({ guest, isRestricted }: Setting): Promise<void> {
  const label = "cat /proc/$(systemctl show --value -p MainPID muster)/attr/current";
  assertEquals(await guest.run(label), isRestricted ? "muster (enforce)" : "unconfined");
}

/** Runs a command in the project's directory, and returns all of its output. */
async function muster(guest: Guest, words: string, prefix = ""): Promise<string> {
  const client = `RESTIC_PASSWORD=sesame ${prefix} /opt/client/bin/muster`;
  const outcome = await guest.attempt(`cd /srv/shop; ${client} ${words}`);
  succeeded(`muster ${words}`, outcome);
  return outcome.text;
}

function expectNotes(setting: Setting, expected: string): Promise<void> {
  return until(async () => assertEquals(await visit(setting, ""), expected), WAIT_MS);
}

/** Adds a note, unless it is empty, and returns all notes. */
function visit({ guest, trusted }: Setting, note: string): Promise<string> {
  return sh(`curl -fsS -m 300 --noproxy '*' --cacert ${trusted} --connect-to ::${guest.address}: \
    'https://${DOMAIN}/cgi-bin/notes?${note}'`);
}
