import { Validator } from "@seriousme/openapi-schema-validator";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { Ajv2020 } from "ajv/dist/2020.js";
import { ROUTES } from "../../lib/console_api/operation_routes.ts";
import { LocalCluster } from "../support/local_cluster.ts";

Deno.test("the OpenAPI document is valid, and its schemas agree with the node", async () => {
  let url = "";
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    http: 0,
    onEvent(event) {
      if (event.event === "page") url = `${event.url}api/v1/openapi.json`;
    },
  });
  const document = await (await fetch(url)).json();
  const validator = new Validator();
  assertEquals(await validator.validate(structuredClone(document)), { valid: true });
  assertEquals(validator.version, "3.1");

  // That validator does not look inside schemas.
  const ajv = new Ajv2020({ strictRequired: false });
  const ids: string[] = [];
  for (const item of Object.values(document.paths)) {
    for (const { operationId, parameters, requestBody } of Object.values(item as object)) {
      ids.push(operationId);
      assertMatch(operationId, /^[a-z]+$/i);
      for (const { schema } of parameters) ajv.compile(schema);
      if (requestBody) ajv.compile(requestBody.content["application/json"].schema);
    }
  }
  assertEquals(new Set(ids).size, ids.length);
  assertEquals(ids.filter((id) => !/^program|^appLogs$/.test(id)).length, ROUTES.length);

  await node.queue("q").create();
  const server = new URL(document.servers[0].url, url);
  const cases: [method: string, path: string, valid: object, ...invalid: object[]][] = [
    ["patch", "", { rate: null, attempts: 2 }, { attempts: 0 }, { rate: { limit: 1 } }, { a: 1 }],
    ["post", "/pause", {}, { queue: "q" }],
    ["post", "/put", { jobs: [{ body: null, at: 0 }] }, { jobs: [{ body: 1, at: 0, delayMs: 1 }] }],
    ["post", "/purge", { state: "ready" }, {}, { state: "ready", ids: [] }, { ids: [""] }],
    ["post", "/settle", { settle: [{ action: "fail", token: "t", error: "" }] }, {
      settle: [{ action: "done", token: "t", error: "" }],
    }],
  ];
  for (const [method, path, ...bodies] of cases) {
    const { content } = document.paths[`/queues/{queue}${path}`][method].requestBody;
    for (const [index, body] of bodies.entries()) {
      const response = await fetch(`${server}/queues/q${path}`, {
        method: method.toUpperCase(),
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      });
      const text = `${JSON.stringify(body)}: ${await response.text()}`;
      assertEquals(response.status, index === 0 ? 200 : 400, text);
      assert(ajv.validate(content["application/json"].schema, body) === response.ok, text);
    }
  }
});
