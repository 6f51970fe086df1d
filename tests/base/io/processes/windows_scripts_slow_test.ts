/** Tests the hint that is added to the output of a script with Windows line endings or encoding. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { durably } from "../../../../lib/hosting/apps/agent/hook.ts";
import { withPipefail } from "../../../../lib/hosting/backups/member/pipefail.ts";
import { messageOf, type ProgramStart } from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";

const SCRIPT = "#!/bin/sh\nset -e\necho ran\n";
const FORMATS = {
  "CRLF": Buffer.from(SCRIPT.replaceAll("\n", "\r\n")),
  "BOM": Buffer.from(`\ufeff${SCRIPT}exit 1`),
  "UTF-16": Buffer.from(`\ufeff${SCRIPT}exit 1`, "utf16le"),
};
/** Direct and indirect ways to run the script `bin/job`. */
const COMMANDS = [
  ["./bin/job"],
  ["sh", "bin/job"],
  durably(["sh", "-c", "cd bin && A=1 timeout 60 './job'"]),
  ["bash", "-eo", "pipefail", "outer"],
  ["sh", "-c", "job"],
  [...withPipefail(["sh", "-c", "sh bin/job | cat"]).words],
];

/**
 * Runs a command in both ways, and returns both outputs: with `spawn`, as for programs and hooks,
 * and with `startCommand`, as for cron, exec and backups.
 */
function outputsOf(processes: SystemProcesses, start: ProgramStart): Promise<string[]> {
  const asProgram = new Promise<string>((resolve) => {
    let text = "";
    const line = (each: string) => void (text += `${each}\n`);
    const ended = () => resolve(text);
    processes.spawn(start, { line, errorLine: line, tooLong() {}, writable() {}, ended });
  });
  const parts: Uint8Array[] = [];
  const asCommand = processes
    .startCommand(start, { bytes: (_, bytes) => Promise.resolve(void parts.push(bytes)) })
    .then(({ ended }) => ended).then(() => Buffer.concat(parts).toString());
  return Promise.all([asProgram.catch(messageOf), asCommand.catch(messageOf)]);
}

for (const isIsolated of [false, true]) {
  Deno.test(`a Windows script gets a dos2unix hint${isIsolated ? ", with isolation" : ""}`, {
    ignore: isIsolated && NEEDS_BUBBLEWRAP.ignore,
  }, () =>
    inFolder(async (folder) => {
      const cwd = `${folder}/data/release`;
      Deno.mkdirSync(`${cwd}/bin`, { recursive: true });
      const processes = new SystemProcesses();
      if (isIsolated) await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
      const isolation = isIsolated ? { release: cwd, home: cwd, volumes: [] } : undefined;
      const env = { PATH: "bin:/usr/bin:/bin" };
      const run = (command: string[]) => outputsOf(processes, { command, cwd, env, isolation });

      Deno.writeTextFileSync(`${cwd}/outer`, "# It's fine.\nbin/job\n");
      for (const [format, bytes] of Object.entries(FORMATS)) {
        Deno.writeFileSync(`${cwd}/bin/job`, bytes, { mode: 0o755 });
        for (const output of (await Promise.all(COMMANDS.map(run))).flat()) {
          assertMatch(output, new RegExp(`job.*${format}.*dos2unix`));
        }
      }

      // Perl accepts CRLF, so its failure gets no hint.
      const perl = '#!/usr/bin/perl -w\r\nprint "ran\\n";\r\nexit 1;\r\n';
      Deno.writeTextFileSync(`${cwd}/works`, perl, { mode: 0o755 });
      for (const command of [["./works"], ["perl", "works", "bin/job"]]) {
        assertEquals(await run(command), ["ran\n", "ran\n"]);
      }
      // A shell script that succeeds despite CRLF gets the hint only with `isDaemon`, which says
      // that its standard output is a log.
      Deno.writeTextFileSync(`${cwd}/works`, "echo ran #\r\n");
      assertEquals(await run(["sh", "works"]), ["ran\n", "ran\n"]);
      const hook = { command: ["sh", "-c", "sh works | cat"], cwd, env, isolation, isDaemon: true };
      const [logged = ""] = await outputsOf(processes, hook);
      assertMatch(logged, /^ran\n.*CRLF/);
      if (!isIsolated) return;

      // The hint must reveal nothing about files outside the sandbox.
      Deno.writeFileSync(`${folder}/data/private`, FORMATS.CRLF);
      Deno.symlinkSync("../private", `${cwd}/link`);
      for (const name of ["link", "../private", `${folder}/data/private`]) {
        assertNotMatch(String(await run(["sh", name])), /dos2unix/);
      }
    }));
}
