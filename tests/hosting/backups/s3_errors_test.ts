/** Tests how each restic on the `PATH` reports the errors of an S3 server, which is a fake. */
import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { existsSync, realpathSync } from "node:fs";
import type { Processes } from "../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import { isFault, openResticHost, Restic } from "../../../lib/hosting/backups/repository/mod.ts";
import { inFolder } from "../../support/in_folder.ts";

const RESTICS = new Set(
  (Deno.env.get("PATH") ?? "").split(":").map((directory) => `${directory}/restic`)
    .filter((path) => existsSync(path)).map((path) => realpathSync(path)),
);

/** Amazon's answers. The fake gives the one whose code is the bucket's name. */
const ANSWERS = [
  { code: "NoSuchBucket", status: 404, message: "The specified bucket does not exist" },
  {
    code: "InvalidAccessKeyId",
    status: 403,
    message: "The AWS Access Key Id you provided does not exist in our records.",
  },
  {
    code: "SignatureDoesNotMatch",
    status: 403,
    message: "The request signature we calculated does not match the signature you provided.",
  },
  { code: "AccessDenied", status: 403, message: "Access Denied" },
];

function answer({ url }: Request): Response {
  const { code, status, message } = ANSWERS.find((each) => url.includes(each.code.toLowerCase()))!;
  return new Response(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`, {
    status,
  });
}

/** Real processes, on a machine whose restic is this one. */
function processesWith(restic: string): Processes {
  const processes = new SystemProcesses();
  const { startCommand } = processes;
  const replacement: typeof startCommand = (start, ...rest) => {
    const isSearch = start.command.includes("command -v restic");
    return startCommand(isSearch ? { ...start, command: ["echo", restic] } : start, ...rest);
  };
  return Object.assign(processes, { startCommand: replacement });
}

Deno.test(
  "a missing bucket and wrong keys are told apart, and not taken for silence",
  { ignore: RESTICS.size === 0 },
  (t) =>
    inFolder(async (directory) => {
      await using s3 = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, answer);
      const clock = new SystemClock();
      const env = { AWS_ACCESS_KEY_ID: "typo", AWS_SECRET_ACCESS_KEY: "open-sesame" };
      for (const path of RESTICS) {
        const processes = processesWith(path);
        const host = await openResticHost({ clock, processes, files: SYSTEM_FILES, directory });
        await t.step(path, async () => {
          await Promise.all(ANSWERS.map(async ({ code, message }) => {
            const repository = `s3:http://127.0.0.1:${s3.addr.port}/${code.toLowerCase()}`;
            const access = { repository, password: "hunter2", env };
            const restic = new Restic(host, access, new AbortController().signal);
            const error = await assertRejects(() => restic.identify(), Error, message);
            assertNotMatch(error.message, /does not answer/);
            assertEquals(isFault(error, "absent"), code === "NoSuchBucket", error.message);
            if (code !== "NoSuchBucket") {
              assertMatch(error.message, /[^.]\. Check AWS_ACCESS_KEY_ID/);
            }
          }));
        });
      }
    }),
);
