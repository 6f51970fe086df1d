/**
 * A backup repository of each kind, on the lab's own host. The servers end with the lab.
 *
 * @module
 */
import { spawn } from "node:child_process";
import { sh, until } from "../machines/shell.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";
import { BACKUP_TOOLS } from "../real_apps/packages.ts";

/** All that the operator keeps away from the cluster. */
export interface Repository {
  /** Its address, and any flags. */
  readonly words: string;
  /** Its password and credentials, as assignments for a shell. */
  readonly variables: string;
  /** The files that those name. */
  readonly files: Readonly<Record<string, string>>;
}

/** Mounts a directory that hosts see from then on. */
export async function sharedMount(): Promise<Repository> {
  await sh("mount -t tmpfs shared /mnt");
  return repository("/mnt/backups");
}

/** Starts an sshd that only serves files. */
export async function sftpServer(directory: string): Promise<Repository> {
  await sh(`mkdir -p /run/sshd; ssh-keygen -q -t ed25519 -N '' -f "$1/sftp.key"`, directory);
  await changeHostKey(directory);
  const settings = [
    ...[`ListenAddress ${CLIENT_HOST}:2222`, `HostKey ${directory}/host.key`, "StrictModes no"],
    ...[`AuthorizedKeysFile ${directory}/sftp.key.pub`, "AuthenticationMethods publickey"],
    ...["Subsystem sftp internal-sftp", "ForceCommand internal-sftp", "DisableForwarding yes"],
  ];
  Deno.writeTextFileSync(`${directory}/sshd_config`, settings.join("\n"));
  await serve(directory, 2222, '/usr/sbin/sshd -D -f "$PWD/sshd_config"');
  const files = { "sftp.key": Deno.readTextFileSync(`${directory}/sftp.key`) };
  const address = `sftp://root@${CLIENT_HOST}:2222/${directory}/sftp`;
  return repository(`${address} --sftp-key sftp.key`, "", files);
}

/** sshd reads its key for each connection. */
export async function changeHostKey(directory: string): Promise<void> {
  await sh(`rm -f "$1"; ssh-keygen -q -t ed25519 -N '' -f "$1"`, `${directory}/host.key`);
}

/** Starts SeaweedFS. The key may use one bucket, and create none. */
export async function s3Server(directory: string): Promise<Repository> {
  const secretKey = crypto.randomUUID();
  const credentials = [{ accessKey: "muster", secretKey }];
  const identities = [{ name: "muster", credentials, actions: ["Read", "Write", "List"] }];
  Deno.writeTextFileSync(`${directory}/s3.json`, JSON.stringify({ identities }));
  Deno.mkdirSync(`${directory}/s3`);
  const weed = `'${BACKUP_TOOLS}/bin/weed'`;
  await serve(
    directory,
    8333,
    `${weed} server -dir=s3 -ip=${CLIENT_HOST} -s3 -s3.config=s3.json -master.telemetry=false \
      -master.electionTimeout=1s -master.volumeSizeLimitMB=256 -volume.max=32`,
  );
  await sh(`echo s3.bucket.create -name backups | ${weed} shell -master=${CLIENT_HOST}:9333`);
  const keys = `AWS_ACCESS_KEY_ID=muster AWS_SECRET_ACCESS_KEY=${secretKey}`;
  return repository(`s3:http://${CLIENT_HOST}:8333/backups`, keys);
}

/** Starts rclone with a login, and the certificate that a `TestCa` has put in the directory. */
export async function restServer(directory: string): Promise<Repository> {
  const password = `p@ss:/ %#${crypto.randomUUID()}`;
  await serve(
    directory,
    8443,
    `'${BACKUP_TOOLS}/bin/rclone' serve restic ./rest --config /dev/null --cert ca.pem \
      --key ca.key --addr ${CLIENT_HOST}:8443 --user muster --pass '${password}'`,
  );
  return repository(
    `rest:https://${CLIENT_HOST}:8443/backups`,
    `RESTIC_REST_USERNAME=muster RESTIC_REST_PASSWORD='${password}' RESTIC_CACERT=rest.pem`,
    { "rest.pem": Deno.readTextFileSync(`${directory}/root.pem`) },
  );
}

function repository(words: string, credentials = "", files: Repository["files"] = {}): Repository {
  return { words, variables: `RESTIC_PASSWORD=${crypto.randomUUID()} ${credentials}`, files };
}

async function serve(cwd: string, port: number, command: string): Promise<void> {
  const env = { HOME: cwd, TMPDIR: cwd };
  spawn("/bin/sh", ["-c", `exec ${command}`], { cwd, env, stdio: "ignore" }).unref();
  await until(() => sh(`ss -Hltn sport = ${port} | grep .`));
}
