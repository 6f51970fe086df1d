/**
 * Tests the errors and warnings for input pasted in the syntax of another tool, such as Docker
 * Compose. Each table maps an input to a phrase that its message must contain. `hunter2` stands for
 * a password, which no message may reveal.
 */
import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import fc from "fast-check";
import {
  checkWrittenFile,
  readApplication,
  registryLoginFault,
} from "../../lib/hosting/apps/config/mod.ts";
import { parseLogin } from "../../lib/hosting/apps/images/skopeo.ts";
import { DOUBTFUL_ADDRESSES, repositoryKind } from "../../lib/hosting/backups/protocol/mod.ts";
import { secretWarnings } from "../../lib/cli/arguments/secret_warnings.ts";
import { readServicesFile } from "../../lib/cli/startup/given_programs.ts";
import { checkDestination } from "../../lib/cli/ssh/destination.ts";
import { adviceFor, parseEnvFile, parseTypedAddress } from "../../lib/base/core/mod.ts";
import { dialectOf } from "../../lib/base/io/databases/url.ts";
import { loginWarnings } from "../../lib/hosting/secrets/login_warnings.ts";
import { readLogins } from "../../lib/hosting/web/logins.ts";
import { assertRun, DeployWorld } from "../hosting/apps/deploy_world.ts";
import { runWith } from "./played_member.ts";
import { DESK } from "./simulated_machines.ts";

/** Checks that each input's message contains its phrase in `causes`. `""` means no message. */
function assertMessages(
  messageFor: (input: string) => string | undefined,
  causes: Record<string, string>,
): void {
  for (const [input, cause] of Object.entries(causes)) {
    const message = messageFor(input) ?? "";
    if (cause === "") assertEquals(message, "", input);
    assertStringIncludes(message, cause, input);
    assert(!message.includes("hunter2"), message);
  }
}

function assertRefused(read: (input: string) => unknown, causes: Record<string, string>): void {
  assertMessages((input) => assertThrows(() => read(input), Error, "", input).message, causes);
}

function withFields(fields: string) {
  return readApplication({
    name: "a",
    programs: { b: { command: "c" } },
    ...JSON.parse(`{${fields}}`),
  });
}

function withProgram(fields: string) {
  return withFields(`"programs": {"b": {"command": "c", ${fields}}}`);
}

Deno.test("an error in services.json names its cause, and shows no secret", () => {
  assertRefused(withFields, {
    '"env": ["KEY=hunter2"]': '{"NAME": "value"}',
    '"env": {"KEY": "hunter2", "N": 1}': 'check "N"',
    '"env": {"KEY=hunter2": ""}': '{"NAME": "value"}',
    '"environment": {}': 'mean "env"',
    '"volumes": ["./data:/data"]': '"path"',
    '"volumes": {"data": "/data"}': '"path"',
    '"image": "a", "volumes": {"data": {"path": "data:/data"}}': "only the target",
  });
  assertRefused((fields) => withProgram(`"http": {"port": 443, ${fields}}`), {
    '"port": "8080:80"': '"listen"',
    '"port": "80"': "without quotes",
    '"domain": "a.test, b.test"': "its own string",
    '"domain": "a.test/"': "slash",
    '"hosts": ["a.test", "b.test."]': "final dot",
    '"redirectFrom": ["bücher.test"]': "Punycode",
    '"basicAuth": "ann:hunter2"': "muster secret set",
    '"basicAuth": {"ann": "hunter2"}': "muster secret set",
    '"tls": {"certSecret": "A", "keySecret": "-----BEGIN hunter2"}': "muster secret set",
    '"tls": {"cert": "a", "key": "-----BEGIN hunter2"}': "PEM in the place of a path",
  });
  assertRefused((image) => withFields(`"image": "${image}"`), {
    "docker pull nginx": "only the name",
    "hub.docker.com/r/acme/shop": "web page",
    "docker-archive:shop.tar": '"archive"',
    "0123456789ab": "local image",
    "shop:${TAG}": "not expanded",
    [`ann:${"hunter2".repeat(9)}@ghcr.io/shop`]: "MUSTER_REGISTRY_LOGIN",
  });
});

Deno.test("a valid value that looks like another tool's syntax is refused", () => {
  function faultOf(fields: string): string | undefined {
    const file = { name: "a", programs: { b: { command: "c" } }, ...JSON.parse(`{${fields}}`) };
    const application = readApplication(file);
    try {
      checkWrittenFile(file, application);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }
  assertMessages(faultOf, {
    '"volumes": {"db": {"path": "db.sqlite3"}}': "looks like a file",
    '"volumes": {"db": {"path": "./var/App.DB"}}': "looks like a file",
    '"volumes": {"a": {"path": ".db"}, "b": {"path": "conf.d"}, "c": {"path": "graph.db/"}}': "",
    '"env": {"A": "${password}", "B": "$(op read hunter2)", "C": "${{ a }}"}': "in A, B, C,",
    '"env": {"A": "${A}", "B": "${B}"}, "literalEnv": ["A"]': "in B,",
    '"env": {"A": "$argon2id$v=19$m=64,t=3$SALT$HASH", "B": "x$AB9", "C": "$P$B12"}': "",
    '"volumes": {"data": {"path": "./data:/data"}}': "SOURCE:TARGET",
    '"image": "a", "volumes": {"data": {"path": "/data:ro"}}': ":MODE",
    '"volumes": {"data": {"path": "$HOME/data"}}': "not expanded",
    '"env": {"A": "${B:-hunter2}", "PATH": "bin:$PATH", "C": "${PORT:-80}"}': "in A, PATH, C,",
    '"env": {"A": "$MUSTER_TCP_HOST:${PORT}", "B": "$2y$10$ABC", "C": "${level} $5"}': "",
    '"build": "."': '"dockerfile"',
    '"build": "./build.sh"': "",
  });
  assertMessages((fields) => faultOf(`"programs": {"b": {"command": "c", ${fields}}}`), {
    '"envFile": "~/.env"': "not expanded",
    '"cwd": "apps\\\\web"': "Windows",
    '"http": {"port": 80, "hosts": ["_"]}': 'leave out "hosts"',
    '"protocol": "none", "check": ["CMD-SHELL", "true"]': "only the command",
  });
});

Deno.test("a node's services file may not refer to a variable either", async () => {
  const file = { programs: { a: { command: "a", env: { KEY: "${KEY}" } } } };
  const read = (given: object) =>
    readServicesFile("services.json", { readFile: () => Promise.resolve(JSON.stringify(given)) });
  await assertRejects(() => read(file), Error, "programs.a.env refers to a variable in KEY");
  assertEquals((await read({ ...file, literalEnv: ["KEY"] }))[0]?.env, { KEY: "${KEY}" });
});

Deno.test("a secret that looks wrongly pasted gets a warning, and an ordinary one none", () => {
  assertMessages((KEY) => secretWarnings({ KEY }).join(), {
    '"ann:hunter2" ': "quotes",
    "hunter2\r": "Windows",
    "hunter2 ": "white space",
    "export KEY=hunter2": "own name",
    "$(op read hunter2)": "not expanded",
    "postgres://$USER:hunter2@db/shop": "not expanded",
    "C:\new": "single quotes",
    "env:prod,team:shop": "",
    "$2y$10$hunter2": "",
    "postgres://ann:pa$SWORD@db/shop": "",
    '{"a": "b"}': "",
    "-----BEGIN A-----\nb\n-----END A-----\n": "",
  });
  assertMessages((value) => loginWarnings("TESTERS", value).join(), {
    '{"ann":"hunter2"}': "JSON",
    'bob:other\nann:"hunter2"': "quotes",
    "https://ann:hunter2@shop.test": "URL",
    "- ann:hunter2": "dash",
    "AUTH=ann:hunter2": "NAME=",
    "ann:${PASSWORD}": "not expanded",
    "ann:$$apr1$$hunter2": "password itself",
    "ann:hunter2,bob:other": "several logins",
    "ann:hunter2 # tester": "comment",
    "# a=b\r\nann@shop.test:hunter2==\r\nbob:two words\neve:{a:$b#": "",
  });
  assertRefused((secret) => readLogins(secret, "it"), { "ann $2a$14$hunter2": "not a hash" });
  assertRefused(parseEnvFile, {
    "=== shop Config Vars": "--shell",
    "KEY: hunter2": "YAML",
    '{"KEY": "hunter2"}': "JSON",
    "[default]": "section",
    "$env:KEY='hunter2'": "only export",
    "KEY": "environment",
    "A=1\nB=${A:-hunter2}": "defaults",
  });
});

Deno.test("malformed registry logins are refused, and an image pull can parse all others", () => {
  assertMessages(registryLoginFault, {
    '{"auths": {}}': "config.json",
    "ghp_hunter2": "its user",
    "ann:p@hunter2": "registry's host",
    "ann:@ghcr.io": "password is empty",
    "https://ann:hunter2@ghcr.io": "scheme",
    "ann:hunter2@https://index.docker.io/v1/": "scheme",
    "ann:hunter2@ghcr.io/acme": "path",
    '_json_key:{\n"a": "b@c.test/d"\n}@gcr.io': "",
    "ann:a@ghcr.io\n\nbob:b@docker.io\n": "",
    // Read as one login, each of these would send a password to the last line's registry.
    "ann:hunter2@ghcr.io/acme\nbob:b@docker.io": "path",
    "ann:hunter2\nbob:b@docker.io": "number 1",
    "ann:hunter2@ghcr.io\ntoken@docker.io": "its user",
    '_json_key:{\n"a": "hunter2"\n}@gcr.io\nbob:b@docker.io': "one line",
  });
  const user = fc.constantFrom("ann", "a@b.test", "robot$shop+ci");
  const host = fc.constantFrom("ghcr.io", "localhost", "nas:5000", "[::1]:5000");
  const noise = fc.string({ unit: fc.constantFrom(...'a:@/."{ \n'), minLength: 1 });
  fc.assert(
    fc.property(user, noise, host, (user, password, host) => {
      // One line of such a password may be a login by itself.
      const isAmbiguous = /\n.*:|@.*\n/s.test(password);
      const fault = registryLoginFault(`${user}:${password}@${host}\r\n`);
      if (!isAmbiguous) assertEquals(fault, undefined);
      const withoutHost = `${user}:${password}`;
      if (registryLoginFault(withoutHost) === undefined) parseLogin(withoutHost);
    }),
    { seed: 1, numRuns: 1_000 },
  );
});

Deno.test("a malformed address of a repository, database or host is refused with its cause", () => {
  assertRefused(repositoryKind, {
    "s3://bucket/path": "endpoint and then the bucket",
    "s3:https://id:hunter2@s3.test/bucket": "AWS_ACCESS_KEY_ID",
    "bk@nas:/srv": "starts with sftp:",
    "sftp://bk:hunter2@nas/srv": "no password",
    "rest:https://bk:hunter2/a@nas/": "percent-encode",
    "D:\\backups": "on the members",
  });
  assertMessages((address) => adviceFor(address, DOUBTFUL_ADDRESSES), {
    "s3:bucket/path": "taken as a host",
    "s3:https://bucket.s3.eu-west-1.amazonaws.com/path": "include the bucket",
    "sftp:bk@nas:2222/srv": "for a port",
    "s3:https://s3.eu-west-1.amazonaws.com/bucket": "",
    "s3:fra1.digitaloceanspaces.com/bucket": "",
    "s3:http://minio:9000/bucket": "",
    "sftp://bk@nas:2222//srv": "",
  });
  assertRefused(dialectOf, {
    "psql 'postgres://ann:hunter2@db/shop'": "only the URL",
    "DATABASE_URL=postgres://ann:hunter2@db/shop": "only the URL",
    "host=db password=hunter2": "keywords",
    "sqlite:///shop.db": "scheme",
    "postgres:///shop": "host is missing",
    "postgres://db/shop": "user is missing",
    "postgres://ann:hunter2@a:5432,b:5432/shop": "one host",
  });
  assertRefused(parseTypedAddress, {
    "http://ada:8001": "scheme",
    "root@ada": "muster login",
    "10.0.0.1/24": "slash",
    "ada:8001 bob:8001": "commas",
  });
  assertRefused(checkDestination, {
    "root:hunter2@ada": "leave out the password",
    "ssh://root:hunter2@ada": "leave out the password",
    "root@ada:2222": "with a port",
    "ssh -p 2222 ada": "options",
    "ssh://root@ada/srv": "path",
  });
});

Deno.test("CLI commands print the errors and warnings for pasted input", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const set = (name: string, value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", name], DESK, value).done);
  assertRun(await set("MUSTER_REGISTRY_LOGIN", "hunter2"), 2, "its user");
  assertRun(await world.run("secret", "list"), 0, "no secrets");
  assertRun(await set("KEY", '"hunter2" \r\n'), 0, "has quotes");
  const volumes = { data: { path: "./data:/data" } };
  assertRun(await world.deploy({ version: "v1" }, { volumes }), 2, "SOURCE:TARGET");

  const token = `muster-1-${"0".repeat(64)}-a${"0".repeat(10)}-${"0".repeat(40)}`;
  const quoted = await runWith(["members", "--token", `Bearer ${token}`], () => []);
  assertRun(quoted, 2, "more than a token");
  const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "hunter2\r" };
  const { err } = await runWith(
    ["backups", "setup", "s3:bucket/path", "--timeout", "1s"],
    () => [],
    { environment },
  );
  assertStringIncludes(err, "taken as a host");
  assertStringIncludes(err, "AWS_SECRET_ACCESS_KEY ends with the carriage return");
});
