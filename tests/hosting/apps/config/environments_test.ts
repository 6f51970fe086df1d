/**
 * Tests two parts of services.json: `environments`, whose entries patch the rest of the file, and
 * the shorthand `http.domain`.
 */
import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { Ajv } from "ajv";
import {
  type ApplicationFile,
  type Environment,
  readApplication,
  readEnvironment,
  servicesSchemaText,
} from "../../../../lib/hosting/apps/config/mod.ts";

const domain = "shop.example.com";
const SHOP = {
  name: "shop",
  uses: ["db/postgres"],
  env: { MODE: "live", MAIL: "smtp.example.com" },
  programs: {
    web: { command: ["node", "web.js"], replicas: 2, http: { domain } },
    bill: { command: "bill", cron: "0 3 * * *" },
    mailer: { command: "mail", replicas: 2, protocol: "none", after: ["web"] },
  },
};

/** `SHOP` with an environment `staging` that applies this patch. */
function fileWith(patch: object): ApplicationFile {
  const file: unknown = { ...SHOP, environments: { staging: { uses: [], ...patch } } };
  return file as ApplicationFile;
}

function readStaging(patch: object): Promise<Environment> {
  return readEnvironment(fileWith(patch), "staging");
}

Deno.test("http.domain expands to several http fields, and explicit fields override them", () => {
  const read = (http: object) =>
    readApplication({ name: "shop", programs: { site: { static: "dist", http } } });
  const expanded = { port: 443, bind: "0.0.0.0", hosts: [domain], tls: "auto", forward: true };
  assertEquals(read({ domain }), read(expanded));
  const own = { port: 8443, bind: "::", forward: false };
  assertEquals(read({ domain: [domain], ...own }), read({ ...expanded, ...own }));
  const tls = { cert: "cert.pem", key: "key.pem" };
  assertEquals(read({ domain, tls }), read({ ...expanded, tls, forward: false }));
  const names = ["", [], `https://${domain}`, `${domain}:443`, "*.example.com", "localhost"];
  const mistakes = [{ hosts: [domain] }, { port: 80 }, ...names.map((domain) => ({ domain }))];
  for (const mistake of mistakes) {
    assertThrows(() => read({ domain, ...mistake }), TypeError, "programs.site.http.domain ");
  }
});

Deno.test("inherited settings show a port that overrides 443, and mask credentials", async () => {
  const file: unknown = {
    name: "shop",
    programs: { web: { command: "x", env: { STRIPE_KEY: "live" }, http: { port: 3000 } } },
    environments: { staging: { programs: { web: { http: { domain } } } } },
  };
  const { inherited } = await readEnvironment(file as ApplicationFile, "staging");
  assertEquals(inherited, ["programs.web.env.STRIPE_KEY: ***", "programs.web.http.port: 3000"]);
});

Deno.test("an environment merges objects, replaces arrays and removes with null", async () => {
  const web = { command: ["serve"], replicas: null, http: { domain: "staging.example.com" } };
  const patch = { env: { MODE: "test" }, programs: { web, mailer: null } };
  const { file, application, inherited } = await readStaging(patch);
  assertEquals(file, {
    name: "shop-staging",
    environmentOf: "shop",
    uses: [],
    env: { ...SHOP.env, MODE: "test" },
    programs: { web: { command: ["serve"], http: web.http }, bill: SHOP.programs.bill },
  });
  assertEquals(inherited, ['env.MAIL: "smtp.example.com"', 'programs.bill.cron: "0 3 * * *"']);
  assertEquals(readApplication(application), application);
  assertEquals(readApplication(fileWith(patch)), readApplication(SHOP));

  const validate = new Ajv({ allowUnionTypes: true, strictTypes: false })
    .compile(JSON.parse(servicesSchemaText()));
  for (const valid of [patch, { env: { MODE: null }, uses: null }, { programs: {} }]) {
    assert(validate(fileWith(valid)), JSON.stringify(valid));
  }
  for (const invalid of [{ name: "x" }, { evn: null }, { programs: { web: { replicas: "1" } } }]) {
    assert(!validate(fileWith(invalid)), JSON.stringify(invalid));
  }
});

Deno.test("null in an environment's headers removes the header, and not its rule", async () => {
  const headers = { Server: null, "X-Powered-By": null, "X-Robots-Tag": "noindex" };
  const file: unknown = {
    name: "shop",
    programs: { web: { command: "x", http: { port: 80, headers: { Server: null, A: "b" } } } },
    environments: { staging: { programs: { web: { http: { headers } } } } },
  };
  const staging = await readEnvironment(file as ApplicationFile, "staging");
  const http = { port: 80, headers: { ...headers, A: "b" } };
  assertEquals(staging.file["programs"], { web: { command: "x", http } });
});

Deno.test("an error in an environment names its place in the file as written", async () => {
  // Each key is what the error message has after `environments.staging`.
  const mistakes: Record<string, object> = {
    ".programs.web.replicas is 0": { programs: { web: { replicas: 0 } } },
    ".programs.web.http.domian is not": { programs: { web: { http: { domian: "a.test" } } } },
    ".programs.wbe.command is missing": { programs: { wbe: { replicas: 1 } } },
    ".programs.mailr is null": { programs: { mailr: null } },
    ".programs.bill: ": { programs: { bill: { cron: "often" } } },
    ".uses is missing": { uses: undefined },
    ".name cannot": { name: "shop" },
    ".environmentOf cannot": { environmentOf: null },
    ".__proto__ is not": JSON.parse('{"__proto__": {}}'),
    ", programs.mailer.after has": { programs: { web: null } },
  };
  for (const [message, patch] of Object.entries(mistakes)) {
    await assertRejects(() => readStaging(patch), TypeError, `environments.staging${message}`);
  }
  await assertRejects(() => readEnvironment(fileWith({}), "constructor"), Error, "it has staging");
  assertThrows(() => readApplication({ ...SHOP, environmentOf: "blog" }), Error, "blog-staging");
});
