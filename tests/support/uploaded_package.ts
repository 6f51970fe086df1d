import { existsSync } from "node:fs";
import { gzipSync } from "node:zlib";

/**
 * Stands in for `ssh` to an empty server, whose name is its processor. It keeps the payload of the
 * step `unpack`, and fails that step.
 */
const SSH = `#!/bin/sh
PATH=/usr/bin:/bin
[ "$1" != -G ] || exit 1
while [ "$1" != -- ]; do shift; done
case "$3" in *unpack*)
  script_bytes=\${3#*count=}
  tail -c +$((\${script_bytes%% *} + 1)) >"$HOME/upload"; exit 1
esac
cat >/dev/null
printf 'muster-machine %s\\n' 'system Linux' "machine $2" 'ip 1: lo inet 127.0.0.1/8' \\
  'glibc ' 'systemd ' 'isolates ' 'ended '
`;

/**
 * The package that a binary's `machine init` uploads, with no Deno, Node.js or npm on its `PATH`.
 *
 * @param machine the server's `uname -m`.
 * @throws {Error} with the command's message, if it uploads nothing.
 */
export async function uploadedPackage(
  binary: string,
  machine: string,
  env: Record<string, string>,
): Promise<Uint8Array> {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/ssh`, SSH, { mode: 0o755 });
    const { stderr } = await new Deno.Command(binary, {
      args: ["machine", "init", machine, "--address=lo"],
      cwd: folder,
      clearEnv: true,
      env: { PATH: folder, HOME: folder, ...env },
      stdin: "null",
    }).output();
    if (!existsSync(`${folder}/upload`)) throw new Error(new TextDecoder().decode(stderr));
    return await Deno.readFile(`${folder}/upload`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** The running Deno as its npm package, without the seconds that compression takes. */
export async function denoArchive(): Promise<Uint8Array<ArrayBuffer>> {
  const args = ["-cP", "--transform=s,.*,package/deno,", Deno.execPath()];
  const { stdout } = await new Deno.Command("tar", { args }).output();
  return new Uint8Array(gzipSync(stdout, { level: 0 }));
}
