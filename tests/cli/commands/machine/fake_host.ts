import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { readHost } from "../../../../lib/cli/commands/machine/host.ts";
import {
  readReport,
  type Report,
  stepRequest,
} from "../../../../lib/cli/commands/machine/step_protocol.ts";
import type { RunResult } from "../../../../lib/cli/ssh/ssh.ts";

/** Kills the step at the Nth call of `sync` or `systemctl`, if /run/cut has that number. */
const CUT = `if [ -e /run/cut ]; then
  read -r left </run/cut; echo $((left - 1)) >/run/cut
  [ "$left" != 0 ] || { kill -9 "$STEP_PID"; exit 1; }
fi`;

/** A "node" runs if its program succeeds, and /run/node then has the output. */
const PROGRAMS: Readonly<Record<string, string>> = {
  systemctl: `${CUT}
    case "$*" in
      cat*) cat /etc/systemd/system/muster.service /etc/systemd/system/muster.service.d/*.conf ;;
      start*) /usr/local/bin/muster >/run/node; echo $? >/run/status
        grep -qx 0 /run/status || rm /run/node ;;
      *ExecMainStatus*) cat /run/status ;;
      stop*) rm -f /run/node ;;
      list-unit-files*) cat /run/services ;;
      *DynamicUser*) cat /run/DynamicUser ;;
      *User*) echo muster ;;
      *MainPID*) [ -e /run/node ] && echo 7 || echo 0 ;;
      *ActiveState*) [ -e /run/node ] && echo active || echo inactive ;;
    esac`,
  sync: CUT,
  bash: "[ -e /run/node ]",
  sleep: "",
  useradd: "",
  chown: "",
  id: "echo 999",
  setpriv: 'echo "$*" >>/run/setpriv; [ "$4" = -- ] && shift 4 && exec "$@"',
  sysctl: 'if [ "$1" = -n ]; then cat "/run/$2"; else echo "${2#*=}" >"/run/${2%=*}"; fi',
  dpkg: "",
  "apt-get": "exit 100",
  journalctl: "",
};

/** A directory that runs the real steps as its root, with a stand-in for systemd and no network. */
export class FakeHost {
  readonly root: string;
  /** The ID of the run that sends the steps. */
  run = "first";

  constructor(root: string) {
    this.root = root;
    for (const path of ["usr/lib", "run/systemd/system"]) {
      Deno.mkdirSync(`${root}/${path}`, { recursive: true });
    }
    const libraries = [...Deno.readDirSync("/usr/lib")].map(({ name }) => `lib/${name}`);
    for (const path of ["bin", ...libraries.filter((each) => each !== "lib/muster")]) {
      Deno.symlinkSync(`/system/${path}`, `${root}/usr/${path}`);
    }
    for (const path of ["bin", "lib", "lib64"]) {
      Deno.symlinkSync(`/system/${path}`, `${root}/${path}`);
    }
    for (const [name, script] of Object.entries(PROGRAMS)) {
      this.write(`/usr/local/sbin/${name}`, `#!/bin/sh\n${script}\n`);
    }
  }

  read(path: string): string {
    return Deno.readTextFileSync(this.root + path).trim();
  }

  write(path: string, text: string): void {
    Deno.mkdirSync(dirname(this.root + path), { recursive: true });
    Deno.writeTextFileSync(this.root + path, text, { mode: 0o755 });
  }

  /** Runs a step under a strict umask, without the last `lostBytes` of its input. */
  async step(
    step: string,
    args: string[] = [],
    payload?: Uint8Array,
    lostBytes = 0,
  ): Promise<Report> {
    const { command, input } = stepRequest(this.run, step, args, payload);
    const { stdout } = await this.execute(command, input.subarray(0, input.length - lostBytes));
    return readReport(stdout);
  }

  /** Stands in for `Ssh.run`. */
  async execute(command: readonly string[], input: Uint8Array): Promise<RunResult> {
    Deno.writeFileSync(`${this.root}/input`, input);
    // Only a pipe must be read byte by byte. From a file, one block is the same, and 50 ms faster.
    const words = command.map((word) => word.replace("dd bs=1 count=", "dd count=1 bs="));
    const { code, stdout, stderr } = await new Deno.Command("bwrap", {
      args: [
        ...["--unshare-all", "--bind", this.root, "/", "--ro-bind", "/usr", "/system"],
        // As on a real host, a move out of /run is a copy.
        ...["--bind", `${this.root}/run`, "/run"],
        ...["--proc", "/proc", "--dev", "/dev", "/bin/sh", "-c"],
        ...['umask 077; printf noise; STEP_PID=$$ exec "$@" </input', "sh", ...words],
      ],
    }).output();
    const decoder = new TextDecoder();
    return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
  }

  async inspect(): Promise<ReturnType<typeof readHost>> {
    return readHost("host", await this.step("inspect"), 0, Date.now());
  }

  /** Uploads a build whose node runs `script`. */
  async upload(build: string, script = `echo ${build}`, lostBytes = 0): Promise<Report> {
    const bytes = await this.pack(build, script);
    const sum = createHash("sha256").update(bytes).digest("hex");
    return await this.step("unpack", [build, sum], bytes, lostBytes);
  }

  /** The package of such a build. */
  async pack(build: string, script: string): Promise<Uint8Array> {
    this.write("/top/bin/muster", `#!/bin/sh\n[ "$1" != --version ] || exit 0\n${script}\n`);
    this.write("/top/systemd/muster.service", `# ${build}\nExecStart=/usr/local/bin/muster\n`);
    this.write("/top/systemd/isolate.conf", `# ${build}\n`);
    const args = ["-czC", this.root, `--transform=s/^top/muster-${build}/`, "top"];
    const { stdout } = await new Deno.Command("tar", { args }).output();
    return stdout;
  }
}
