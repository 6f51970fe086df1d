/**
 * The workload of `standby_machines.ts`: Debian's MediaWiki, with SQLite and uploads in two volumes
 * and its sessions in Redis, and a user who uploads files.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import type { Machine } from "./machine.ts";
import { sh } from "./shell.ts";

/** The system packages of both applications. */
export const MEDIAWIKI_PACKAGES = "mediawiki,php-cli,php-redis,php-sqlite3,redis-server";

const PORT = 3000;
const PASSWORD = "only-for-this-proof";
const COOKIES = "/run/mediawiki-cookies";
const CURL = `curl -sS --fail-with-body -m 20 --noproxy '*' -b ${COOKIES} -c ${COOKIES}`;

const SETTINGS = `<?php
$wgServer = "http://wiki.test";
$wgScriptPath = "";
$wgSecretKey = "${PASSWORD}";
$wgDBtype = "sqlite";
$wgDBname = "wiki";
$wgSQLiteDataDir = __DIR__ . "/database";
$wgCacheDirectory = sys_get_temp_dir();
$wgEnableUploads = true;
$wgUploadDirectory = __DIR__ . "/uploads";
$wgUploadPath = "/img_auth.php";
$wgFileExtensions[] = "txt";
$wgObjectCaches["redis"] = [
  "class" => "RedisBagOStuff",
  "servers" => ["127.0.0.1:16379"],
  "password" => getenv("REDIS_PASSWORD"),
];
$wgMainCacheType = $wgSessionCacheType = "redis";
$wgShowExceptionDetails = true;
`;
const INSTALL = `[ -e database/wiki.sqlite ] || php /usr/share/mediawiki/maintenance/run.php \
  install --dbtype sqlite --dbpath "$PWD/database" --dbname wiki --confpath "$(mktemp -d)" \
  --pass ${PASSWORD} Wiki Admin`;
const SERVICES = {
  name: "wiki",
  standby: true,
  uses: ["kv/redis"],
  secrets: ["REDIS_PASSWORD"],
  volumes: { database: { path: "database" }, uploads: { path: "uploads" } },
  migrate: INSTALL,
  programs: {
    web: {
      command: "export MW_CONFIG_FILE=$PWD/LocalSettings.php; " +
        "exec php -S 127.0.0.1:$PORT -t /usr/share/mediawiki",
      http: { port: PORT },
    },
  },
};

/** Writes the application into /srv/wiki of a machine. */
export async function writeMediaWiki(machine: Machine): Promise<void> {
  await machine.run("mkdir /srv/wiki");
  machine.write("/srv/wiki/LocalSettings.php", SETTINGS);
  machine.write("/srv/wiki/services.json", JSON.stringify(SERVICES));
}

/** Logs in. The session is only in Redis, so later uploads show that Redis has kept its data. */
export async function logIn(server: Machine): Promise<void> {
  const { clientlogin } = await callApi<{ clientlogin: { status: string } }>(server, {
    action: "clientlogin",
    username: "Admin",
    password: PASSWORD,
    loginreturnurl: "http://wiki.test/",
    logintoken: await fetchToken(server, "login"),
  });
  assertEquals(clientlogin.status, "PASS", JSON.stringify(clientlogin));
}

/** Uploads a new file that contains its own name, and returns that. */
export async function upload(server: Machine): Promise<string> {
  const filename = `Upload-${crypto.randomUUID()}.txt`;
  const reply = await callApi<{ upload: { result: string } }>(server, {
    action: "upload",
    assert: "user",
    filename,
    file: `${filename};filename=${filename}`,
    token: await fetchToken(server, "csrf"),
  });
  assertEquals(reply.upload.result, "Success", JSON.stringify(reply));
  return filename;
}

/** Checks that the database lists these uploads, and that every upload in it has its file. */
export async function verifyUploads(server: Machine, expected: readonly string[]): Promise<void> {
  type Listing = { query: { allimages: { name: string; url: string }[] } };
  const fields = { action: "query", list: "allimages", ailimit: "max" };
  const { query: { allimages } } = await callApi<Listing>(server, fields);
  const listed = allimages.map(({ name }) => name);
  assertEquals(expected.filter((name) => !listed.includes(name)), [], "Uploads are missing");
  for (const { name, url } of allimages) assertEquals(await curl(server, url), name);
}

async function fetchToken(server: Machine, type: "login" | "csrf"): Promise<string> {
  type Tokens = { query: { tokens: Record<string, string> } };
  const { query } = await callApi<Tokens>(server, { action: "query", meta: "tokens", type });
  return String(query.tokens[`${type}token`]);
}

async function callApi<Reply>(server: Machine, fields: Record<string, string>): Promise<Reply> {
  const form = Object.entries(fields).flatMap(([name, value]) => ["-F", `${name}=${value}`]);
  const text = await curl(server, "http://wiki.test/api.php?format=json", ...form);
  const reply = JSON.parse(text);
  assert(reply.error === undefined, text);
  return reply;
}

function curl({ address }: Machine, ...args: string[]): Promise<string> {
  return sh(`${CURL} --connect-to ::${address}:${PORT} "$@"`, ...args);
}
