/** Tests `muster init --from compose.yaml`, and the error for a missing parser. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { parseEnvFile } from "../../../../lib/base/core/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isInstalled } from "../../../support/is_installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";

const PASSWORD = 'hunter2 "${x}" \\n\n#';
const COMPOSE = `services:
  web:
    image: web
    depends_on: [db]
    volumes: ["./web.conf:/etc/web.conf"]
    environment: { FORMAT: "$$LEVEL" }
  db: { image: db, expose: [5432], environment: [PASSWORD], volumes: ["./data:/data"] }
`;

Deno.test("init writes a project's applications, with their secrets apart", {
  ignore: !isInstalled("docker-compose"),
}, () =>
  inFolder(async (folder) => {
    const write = (name: string, text: string) => Deno.writeTextFileSync(`${folder}/${name}`, text);
    const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
    const init = (...more: string[]) =>
      startProgram(["init", "--from", `${folder}/compose.yaml`, "--project", "shop", ...more]).done;
    write("compose.yaml", COMPOSE);
    write("root.yaml", "services: { web: { privileged: true } }");
    write("web.conf", "");
    write(".env", `PASSWORD='${PASSWORD}'`);
    assertMatch((await init("-f", `${folder}/root.yaml`)).err, /nothing was written/);
    const db = "db: { image: postgres, environment: [POSTGRES_PASSWORD=x] }";
    write("server.yaml", `services: { ${db} }\nx-muster: { db: { replicated: true } }`);
    assertMatch(
      (await init("-f", `${folder}/server.yaml`)).err,
      /db is replicated.*Keep deploying/,
    );
    assertMatch((await init(`${folder}/other`)).err, /shop-web needs files beside/);

    const { out } = await init();
    assertEquals(out.match(/(?<=^ {2})muster .*/gm), [
      "muster secret import shop-db shop-db.env",
      "muster deploy shop-db.services.json",
      "muster deploy shop-web.services.json",
    ]);
    assertEquals(parseEnvFile(read("shop-db.env")), { PASSWORD });
    assertEquals(Number(Deno.statSync(`${folder}/shop-db.env`).mode) & 0o777, 0o600);
    assert(!(out + read("shop-db.services.json")).includes("hunter2"));
    const web = JSON.parse(read("shop-web.services.json"));
    assertEquals([web.env, web.literalEnv], [{ FORMAT: "$LEVEL" }, ["FORMAT"]]);
    const { names, users, programs } = readApplication(web);
    // Its services may be running already, or on hosts without the user pool.
    assertEquals([users, programs["web"]?.["healthcheck"]], [undefined, undefined]);
    assertEquals(names?.["db"], { program: "shop-db/db", ports: [5432] });
    assertMatch((await init()).err, /already has shop-db.services.json/);

    write("shop-db.services.json", "{}");
    const { err } = await startProgram(["deploy", `${folder}/shop-db.services.json`]).done;
    assertMatch(err, /shop-db\.services\.json: .*name/);
  }));

Deno.test("without a recent Docker Compose, the error says how to install it", () =>
  inFolder(async (folder) => {
    const install = (name: string, script: string) =>
      Deno.writeTextFileSync(`${folder}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    Deno.writeTextFileSync(`${folder}/compose.yaml`, COMPOSE);
    install("docker", "exit 1");
    install("docker-compose", "echo 1.29.2");
    const main = new URL("../../../../main.ts", import.meta.url).href;
    const { stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", main, "init", "--from", `${folder}/compose.yaml`],
      env: { PATH: `${folder}:${Deno.env.get("PATH")}` },
    }).output();
    assertMatch(
      new TextDecoder().decode(stderr),
      /is version 1\.29\. .*apt install docker-compose/,
    );
  }));
