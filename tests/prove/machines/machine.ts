import { assert } from "@std/assert";
import { LoopDisk } from "../support/disks.ts";
import type { NetworkLab } from "../support/network_lab.ts";
import { ROOT_ID } from "./images.ts";
import { attempt, type Outcome, sh, succeeded, until } from "./shell.ts";

const BOOT = Deno.readTextFileSync(new URL("boot.sh", import.meta.url));
const PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin";

/** The disk's file is sparse. */
const DISK_SIZE = "16G";
/** Its user and group IDs: enough for its users' subordinate ranges, and for Muster's user pool. */
const ID_COUNT = 1_048_576;

/**
 * A computer with namespaces of every kind, and a disk of its own. Its root is an unprivileged user
 * of the real machine.
 */
export class Machine {
  readonly name: string;
  readonly address: string;
  /** Its file system, as this process sees it. */
  readonly root: string;
  readonly #cgroup: string;
  /** Keeps the user and network namespaces from one boot to the next. */
  readonly #holder: Deno.ChildProcess;
  #disk!: LoopDisk;
  #images: readonly string[] = [];
  /** Its directories that are not on overlayfs. */
  readonly #plainDirectories: string[] = [];
  #running: Deno.ChildProcess | undefined;
  #initPid = 0;
  #boots = 0;

  constructor(name: string, address: string, cgroup: string) {
    this.name = name;
    this.address = address;
    this.root = `/run/machines/${address}/root`;
    this.#cgroup = `${cgroup}/${address}`;
    const args = ["--user", "--net", "sh", "-c", "echo; exec sleep infinity"];
    this.#holder = new Deno.Command("unshare", { args, stdout: "piped" }).spawn();
  }

  /**
   * Connects it, and makes its file system from images, the topmost first. Its changes go to a disk
   * whose file is in `diskDirectory`, by default in memory.
   */
  async assemble(
    network: NetworkLab,
    images: readonly string[],
    diskDirectory = "/run/disks",
  ): Promise<void> {
    await this.#holder.stdout.getReader().read();
    this.#images = images;
    this.#disk = await LoopDisk.create(`${diskDirectory}/${this.address}`, DISK_SIZE);
    await this.#mountRoot();
    await sh(
      `for map in uid gid; do echo 0 ${ROOT_ID} ${ID_COUNT} > /proc/${this.#holder.pid}/$map"_map"; done
      cd ${this.root}; echo ${this.name} > etc/hostname
      printf '127.0.0.1 localhost\n127.0.1.1 ${this.name}\n' > etc/hosts`,
    );
    network.attach(this.address, this.#holder.pid);
  }

  /** Puts a directory straight on its disk, from the next boot on. The rest is on overlayfs. */
  async addPlainDirectory(path: string): Promise<void> {
    this.#plainDirectories.push(path);
    await sh(`install -d -o ${ROOT_ID} -g ${ROOT_ID} ${this.#disk.path}/plain${path}`);
    await this.#mountPlainDirectory(path);
  }

  /** Starts a command as its process 1. */
  async boot(init: readonly string[] = ["/sbin/init"]): Promise<void> {
    this.#boots++;
    const cgroup = this.#bootCgroup;
    // What the proof has prepared on the disk must survive a power failure.
    const script = `sync -f ${this.#disk.path}
      mkdir ${cgroup}; chown -R ${ROOT_ID}:${ROOT_ID} ${cgroup}
      echo 0 > ${cgroup}/cgroup.procs
      exec nsenter -t ${this.#holder.pid} --user --net \
        unshare --mount --pid --cgroup --uts --ipc --fork sh -c "$@"`;
    const args = ["-ec", script, "sh", BOOT, "boot", this.root, ...init];
    this.#running = new Deno.Command("sh", { args, cwd: "/", stdin: "null", stderr: "piped" })
      .spawn();
    const errors = new Response(this.#running.stderr).text();
    const { pid } = this.#running;
    const started = until(async () => {
      this.#initPid = Number(await sh(`pgrep -P ${pid}`));
      assert(!Deno.readTextFileSync(`/proc/${this.#initPid}/cmdline`).includes("pivot_root"));
      Deno.statSync(`/proc/${this.#initPid}/root/srv/packages`);
    });
    const failure = await Promise.race([started, this.#running.status.then(() => errors)]);
    assert(failure === undefined, `${this.name} did not boot: ${failure}`);
  }

  /** Waits until sshd listens. */
  async reachable(): Promise<void> {
    await until(() => this.run("ss -Hltn sport = 22 | grep ."));
  }

  /** Lets systemd shut it down, and boots it again. */
  async reboot(): Promise<void> {
    await this.attempt("systemctl reboot");
    await this.halted();
    await this.boot();
    await this.reachable();
  }

  /** Waits until its process 1 has ended, which is all that a reboot does in a pid namespace. */
  async halted(): Promise<void> {
    await this.#running?.status;
    this.#running = undefined;
  }

  /** Ends all of its processes at once, and loses the writes that they have not synced. */
  async powerOff(): Promise<void> {
    if (this.#running === undefined) return;
    // The disk must fail before they end, because the unmounting of their overlays would sync it.
    await this.#controlCgroup("freeze", "frozen 1");
    await this.#disk.cutPower();
    await this.#controlCgroup("kill", "populated 0");
    await this.halted();
    await sh(`umount -l ${this.root}`);
    await this.#disk.mount();
    await this.#mountRoot();
  }

  /** Ends it, and frees its disk. */
  async destroy(): Promise<void> {
    if (this.#running !== undefined) Deno.kill(this.#initPid, "SIGKILL");
    await this.halted();
    this.#holder.kill("SIGKILL");
    await sh(`umount -l ${this.root}`);
    await this.#disk.remove();
  }

  /** The words that run a command on it as root, without SSH. */
  get console(): string[] {
    // After a halt, a process of the real machine may get the same ID. nsenter refuses 0.
    const pid = this.#running === undefined ? 0 : this.#initPid;
    return ["nsenter", "-t", String(pid), "--all", "env", "-i", PATH, "HOME=/root"];
  }

  /** Runs a script as root. It may fail. */
  attempt(script: string): Promise<Outcome> {
    return attempt([...this.console, "sh", "-ec", script]);
  }

  /** Runs a script as root, and returns its output. */
  async run(script: string): Promise<string> {
    return succeeded(`${this.name}: ${script}`, await this.attempt(script));
  }

  /** Writes a file that belongs to its root, and syncs it. */
  write(path: string, text: string, mode = 0o644): void {
    Deno.writeTextFileSync(this.root + path, text, { mode });
    Deno.chownSync(this.root + path, ROOT_ID, ROOT_ID);
    using file = Deno.openSync(this.root + path);
    file.syncSync();
  }

  get #bootCgroup(): string {
    return `${this.#cgroup}-${this.#boots}`;
  }

  /** Applies an action to all of its processes, and waits until its cgroup reports `event`. */
  async #controlCgroup(action: "freeze" | "kill", event: string): Promise<void> {
    await sh(`cd ${this.#bootCgroup}; echo 1 > cgroup.${action}
      timeout 60 sh -c 'until grep -q "${event}" cgroup.events; do sleep 0.01; done'`);
  }

  async #mountRoot(): Promise<void> {
    await sh(
      `cd ${this.#disk.path}; install -d -o ${ROOT_ID} -g ${ROOT_ID} changes work
      mount --mkdir -t overlay -o "lowerdir=$1,upperdir=changes,workdir=work" overlay ${this.root}`,
      this.#images.join(":"),
    );
    for (const path of this.#plainDirectories) await this.#mountPlainDirectory(path);
  }

  async #mountPlainDirectory(path: string): Promise<void> {
    await sh(`mount --mkdir --bind ${this.#disk.path}/plain${path} ${this.root}${path}`);
  }
}
