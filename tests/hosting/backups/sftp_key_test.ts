import { assertRejects } from "@std/assert";
import { execFileSync, spawnSync } from "node:child_process";
import { REPOSITORY_ACCESS } from "../../../lib/hosting/backups/protocol/mod.ts";
import { inFolder } from "../../support/in_folder.ts";

Deno.test("an SFTP key with a passphrase is refused in every format", {
  ignore: spawnSync("sh", ["-c", "command -v ssh-keygen"]).status !== 0,
}, () =>
  inFolder(async (folder) => {
    for (const format of ["RFC4716", "PKCS8", "PEM"]) {
      const check = async (passphrase: string) => {
        const file = `${folder}/${format}${passphrase}`;
        execFileSync("ssh-keygen", ["-qa1", "-tecdsa", "-m", format, "-N", passphrase, "-f", file]);
        const sshKey = await Deno.readTextFile(file);
        REPOSITORY_ACCESS({ repository: "sftp:bk@nas:muster", env: {}, sshKey }, "access");
      };
      await check("");
      await assertRejects(() => check("sesame"), Error, "has a passphrase");
    }
  }));
