/** A server with Debian 13's own kernel, which QEMU emulates inside a `NetworkLab`. */
import { build, cachePath } from "../machines/images.ts";
import { attempt, type Outcome, sh, succeeded, until } from "../machines/shell.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";

const SCRIPT = "tests/prove/apparmor/guest.sh";
const IMAGE = cachePath("guest", SCRIPT);
const ADDRESS = "10.77.1.1";
const BOOT_MS = 900_000;
/** The guest's clock falls behind ours, and new certificates must not be in its future. */
const CLOCK_LEAD_MS = 6 * 3_600_000;

const NETWORK = `[Match]
Name=eth0
[Network]
Address=${ADDRESS}/32
[Route]
Gateway=${CLIENT_HOST}
GatewayOnLink=yes
`;

/** The last two make each login much cheaper to emulate. */
const SSHD = `AuthorizedKeysFile /etc/ssh/keys
KexAlgorithms curve25519-sha256
UsePAM no`;

const SET_UP_NETWORK = `echo ada > etc/hostname
  printf '127.0.0.1 localhost\n${ADDRESS} ada\n' > etc/hosts
  echo '${NETWORK}' > etc/systemd/network/lab.network
  chroot . systemctl -q enable systemd-networkd`;

/** The lab has no route to a name server or a mirror. */
const GO_OFFLINE = "truncate -s 0 etc/resolv.conf etc/apt/sources.list";

const MOUNT_DISK = "echo '/dev/vda / ext4 defaults 0 0' > etc/fstab";

/** The kernel prints only some of its audit messages, but journald gets all through this socket. */
const KEEP_AUDIT_LOG = `mkdir -p var/log/journal
  chroot . systemctl -q enable systemd-journald-audit.socket`;

/** The other profiles are for programs that the guest lacks, and take minutes to compile. */
const DELETE_UNUSED_PROFILES = `find etc/apparmor.d -maxdepth 1 -type f ! -name 'usr.bin.pas*' \
  ! -name unprivileged_userns ! -name unix-chkpwd ! -name busybox -delete`;

/** Its root can log in to itself, and to the user `nas`, with the key that the proof uses too. */
const ALLOW_LOGINS = `chroot . useradd --create-home --password '*' nas
  mkdir -p root/.ssh
  ssh-keygen -q -t ed25519 -N '' -f root/.ssh/id_ed25519
  cp root/.ssh/id_ed25519.pub etc/ssh/keys
  echo '${SSHD}' > etc/ssh/sshd_config.d/lab.conf
  echo "ada,${ADDRESS} $(cat etc/ssh/ssh_host_ed25519_key.pub)" > root/.ssh/known_hosts`;

/** Runs in the guest's root directory before its first boot. */
const PREPARE = [
  SET_UP_NETWORK,
  GO_OFFLINE,
  MOUNT_DISK,
  KEEP_AUDIT_LOG,
  DELETE_UNUSED_PROFILES,
  ALLOW_LOGINS,
].join("\n");

/** Builds the guest's files, unless the cache has them. It needs the network. */
export function buildGuest(): Promise<void> {
  return build(IMAGE, `unshare --mount sh ${SCRIPT} "$1"`);
}

/** The server `ada`. Its disk is made from `root` when it boots. */
export class Guest implements AsyncDisposable {
  readonly address = ADDRESS;
  /** Its files before the boot, as this process sees them. */
  readonly root: string;
  readonly #directory: string;
  #qemu: Deno.ChildProcess | undefined;

  private constructor(directory: string) {
    this.#directory = directory;
    this.root = `${directory}/root`;
  }

  static async create(): Promise<Guest> {
    const directory = Deno.makeTempDirSync({ dir: "/var/tmp", prefix: "muster-guest-" });
    await sh(`cd ${directory}; mkdir changes work root
      mount -t overlay -o lowerdir=${IMAGE},upperdir=changes,workdir=work overlay root
      cd root; ${PREPARE}`);
    return new Guest(directory);
  }

  /** Starts it, and waits until systemd has finished the boot. */
  async boot(): Promise<void> {
    await sh(`cd ${this.#directory}; mke2fs -q -t ext4 -d root disk 12G
      ip tuntap add guest mode tap; ip link set guest up
      ip route add ${ADDRESS} dev guest src ${CLIENT_HOST}`);
    const base = new Date(Date.now() + CLOCK_LEAD_MS).toISOString().slice(0, 19);
    const args = [
      ...["-nodefaults", "-display", "none", "-serial", "file:console", "-m", "4G"],
      // The guest's clock counts instructions, so timeouts hold however slow the emulation is.
      ...["-icount", "shift=0", "-rtc", `clock=vm,base=${base}`, "-cpu", "Nehalem"],
      ...["-kernel", "root/vmlinuz", "-initrd", "root/initrd.img"],
      ...["-append", "root=/dev/vda rw console=ttyS0 net.ifnames=0 mitigations=off quiet"],
      ...["-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-device", "virtio-rng-pci"],
      ...["-nic", "tap,ifname=guest,script=no,downscript=no,model=virtio-net-pci"],
    ];
    const options = { args, cwd: this.#directory, stdin: "null" } as const;
    this.#qemu = new Deno.Command("qemu-system-x86_64", options).spawn();
    await until(() => this.run("systemctl is-system-running --wait"), BOOT_MS);
  }

  /** Lets systemd reboot it, and waits for that. */
  async reboot(): Promise<void> {
    const bootId = "/proc/sys/kernel/random/boot_id";
    const before = await this.run(`cat ${bootId}`);
    await this.attempt("systemctl reboot");
    const isUp = `grep -v ${before} ${bootId}; systemctl is-system-running --wait`;
    await until(() => this.run(isUp), BOOT_MS);
  }

  /** Runs a script as root, over SSH. It may fail. */
  async attempt(script: string): Promise<Outcome> {
    const outcome = await attempt([
      ...["ssh", "-F", "none", "-i", `${this.root}/root/.ssh/id_ed25519`, "-oBatchMode=yes"],
      `-oUserKnownHostsFile=${this.root}/root/.ssh/known_hosts`,
      ...["-oConnectTimeout=60", `root@${ADDRESS}`, `set -e; ${script}`],
    ]);
    if (Deno.args.includes("--verbose") && outcome.code !== 255) {
      console.log(`$ ${script}  # exit code ${outcome.code}\n${outcome.text}`);
    }
    return outcome;
  }

  /** The same for a script that must succeed. Returns its standard output. */
  async run(script: string): Promise<string> {
    return succeeded(script, await this.attempt(script));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#qemu?.kill("SIGKILL");
    await this.#qemu?.status;
    await sh(`ip link delete guest || true; umount ${this.root}; rm -r ${this.#directory}`);
  }
}
