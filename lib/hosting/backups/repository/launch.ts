/**
 * A program can replace a directory of its volume with a link while restic reads it. So in its
 * sandbox, restic must be unable to reach anything private by a path that the program could know.
 * Its key, cache and repository are under a random name, in a directory that cannot be listed.
 *
 * In the pool of user ids, restic can list any directory. There it sees no other random name than
 * its own, which a backup excludes.
 */
import { posix } from "node:path";
import { runTool, type Scratch } from "../../apps/volumes/mod.ts";
import {
  type Clock,
  ClusterError,
  type FileSystem,
  type Processes,
  type ProgramStart,
} from "../../../base/core/mod.ts";
import { RESTIC_GRACE_MS, SMALL_FILE_BYTES } from "../limits.ts";
import {
  REPOSITORY_VARIABLES,
  type RepositoryAccess,
  repositoryKind,
  sftpServerOf,
} from "../protocol/mod.ts";
import { lineReader } from "./output.ts";

/** Variables of the node that would override the stored ones. */
const OVERRIDES = [
  ...["RESTIC_REPOSITORY_FILE", "RESTIC_PASSWORD_FILE", "RESTIC_PASSWORD_COMMAND"],
  ...Object.values(REPOSITORY_VARIABLES).flat(),
];

/** The minor number of the first restic 0.x that can open the repositories of later versions. */
const OLDEST_RESTIC = 14;

const OTHER_HOST_KEY = "the server has another host key: if you trust it, repeat the setup or " +
  "restore with --sftp-hosts FILE";

/**
 * It is passed as a variable, because restic's options cannot hold quotes. It pauses after a
 * failure, since restic drops the unread errors of a command that has exited.
 */
const SSH = 'cd "$MUSTER_KEYS" && ssh -F /dev/null -E log -i key -o IdentitiesOnly=yes ' +
  "-o IdentityAgent=none -o BatchMode=yes -o UserKnownHostsFile=hosts -o UpdateHostKeys=no " +
  '-o GlobalKnownHostsFile=/dev/null -o "StrictHostKeyChecking=$MUSTER_STRICT" -o LogLevel=ERROR ' +
  '-o ServerAliveInterval=30 -p "$MUSTER_SFTP_PORT" -l "$MUSTER_SFTP_USER" ' +
  '-s "$MUSTER_SFTP_HOST" sftp || { tail -n 1 log | tr -d "\\r" | ' +
  `sed "s/^Host key verification failed./${OTHER_HOST_KEY}/" >&2; sleep 0.5; exit 1; }`;

/** A machine that runs restic. */
export interface ResticHost {
  /** Time. */
  readonly clock: Clock;
  /** Starts it. */
  readonly processes: Processes;
  /** The machine's files. */
  readonly files: FileSystem;
  /** A private directory for its cache and keys. */
  readonly directory: string;
}

/** Where restic works. */
export interface Workplace {
  /** Its working directory. */
  readonly directory: string;
  /** Whether it sees no other, in a sandbox. */
  readonly isIsolated?: boolean;
  /** Whether that sandbox is in the pool of user ids, where it can read and restore any owner. */
  readonly hasImageUsers?: boolean | undefined;
}

/** Creates a host's directory, and deletes the keys that a crash has left there. */
export async function openResticHost(host: ResticHost): Promise<ResticHost> {
  const { files, directory } = host;
  for (const path of [directory, `${directory}/cache`, `${directory}/keys`]) {
    if (files.info(path) === undefined) await files.createDirectory(path, 0o700);
  }
  await files.setMode(`${directory}/keys`, 0o700);
  for (const name of await files.list(`${directory}/keys`)) {
    await files.remove(`${directory}/keys/${name}`);
  }
  await files.setMode(`${directory}/keys`, 0o300);
  return host;
}

/** A new directory for credentials, until it is disposed of. */
export async function keysDirectory({ files, directory }: ResticHost): Promise<Scratch> {
  const path = `${directory}/keys/${crypto.randomUUID()}`;
  await files.createDirectory(path, 0o700);
  return { path, [Symbol.asyncDispose]: () => files.remove(path) };
}

/** A small text file; empty if there is none. */
export async function readSmallFile(files: FileSystem, path: string): Promise<string> {
  const buffer = new Uint8Array(SMALL_FILE_BYTES);
  return new TextDecoder().decode(buffer.subarray(0, await files.readAt(path, 0, buffer)));
}

/** The path of restic, which may have been installed since the node started. */
export async function findRestic({ processes }: ResticHost, signal: AbortSignal): Promise<string> {
  let path = "";
  const start = { command: ["sh", "-c", "command -v restic"], cwd: "/", isProbe: true };
  await runTool(processes, start, signal, { output: lineReader((line) => path = line) });
  if (path.startsWith("/")) return path;
  throw new ClusterError("NOT_SUPPORTED", "restic is not installed: run apt install restic");
}

/** What to tell the operator if that restic is too old. An unknown version passes. */
export async function versionProblem(
  { processes }: ResticHost,
  path: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  let printed = "";
  const start = { command: [path, "version"], cwd: "/", isProbe: true };
  await runTool(processes, start, signal, { output: lineReader((line) => printed ||= line) });
  const [version, minor] = /^restic 0\.(\d+)\.\d+/.exec(printed) ?? [];
  if (version === undefined || Number(minor) >= OLDEST_RESTIC) return undefined;
  return `${version} is too old: install 0.${OLDEST_RESTIC} or later from https://restic.net`;
}

/** Prepares a start, with a `keysDirectory`. No credential is among its arguments. */
export async function launchOf(
  { files, directory }: ResticHost,
  access: RepositoryAccess,
  keys: string,
  [restic = "", ...args]: readonly string[],
  { directory: cwd, isIsolated, hasImageUsers }: Workplace = { directory },
): Promise<ProgramStart> {
  const { repository, password = "", sshKey, knownHosts, caCertificate } = access;
  const mounts: { from: string; to: string; isReadOnly: boolean }[] = [];
  const mounted = (from: string, name: string) => {
    mounts.push({ from, to: `${keys}/${name}`, isReadOnly: name === "restic" });
    return isIsolated ? `${keys}/${name}` : from;
  };
  const server = sftpServerOf(repository);
  const command = [
    ...[mounted(restic, "restic"), "--cache-dir", mounted(`${directory}/cache`, "cache")],
    ...caCertificate ? ["--cacert", `${keys}/roots`] : [],
    ...server ? ["-o", "sftp.command=sh -c 'eval $MUSTER_SSH'"] : [],
    ...args,
    ...hasImageUsers && args[0] === "backup" ? [`--exclude=${posix.basename(keys)}`] : [],
  ];
  const env = {
    ...Object.fromEntries(OVERRIDES.map((name) => [name, ""])),
    ...access.env as Record<string, string>,
    RESTIC_REPOSITORY: repositoryKind(repository) === "mount"
      ? mounted(repository, "repository")
      : withRestLogin(access),
    RESTIC_PASSWORD: password,
    RESTIC_PROGRESS_FPS: "2",
    ...isIsolated && { PATH: "/usr/bin:/bin" },
    ...server && {
      MUSTER_SSH: SSH,
      MUSTER_KEYS: keys,
      MUSTER_STRICT: knownHosts ? "yes" : "accept-new",
      MUSTER_SFTP_USER: server.user,
      MUSTER_SFTP_HOST: server.host,
      MUSTER_SFTP_PORT: server.port,
    },
  };
  const texts = { key: sshKey, hosts: knownHosts, roots: caCertificate };
  for (const [name, text] of Object.entries(texts)) {
    const bytes = text && new TextEncoder().encode(`${text.replaceAll("\r", "").trim()}\n`);
    if (bytes) await files.writeAt(`${keys}/${name}`, 0, bytes, false);
  }
  const isolation = {
    release: cwd,
    home: cwd,
    volumes: [hasImageUsers ? keys : `${directory}/keys`],
    mounts,
    hasImageUsers,
    // Its locks name process ids, by which it tells the stale ones.
    keepsProcessIds: true,
  };
  const stopping = { stopSignal: "SIGINT", stopTimeoutMs: RESTIC_GRACE_MS } as const;
  return { command, cwd, env, ...stopping, ...isIsolated && { isolation } };
}

/** Before 0.16.1, restic takes the login of a REST server only from the address. */
function withRestLogin({ repository, env }: RepositoryAccess): string {
  const { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: password = "" } = env;
  if (user === undefined || repositoryKind(repository) !== "rest") return repository;
  const login = { username: encodeURIComponent(user), password: encodeURIComponent(password) };
  return `rest:${Object.assign(new URL(repository.slice(5)), login)}`;
}
