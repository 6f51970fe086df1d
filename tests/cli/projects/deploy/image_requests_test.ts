/** Which members a deploy asks for an image, and what it sends them. */
import { assertEquals } from "@std/assert";
import {
  type PlannedDeploy,
  prepareImage,
} from "../../../../lib/cli/commands/apps/deploy_image.ts";
import type { ImageRequest } from "../../../../lib/hosting/apps/protocol/mod.ts";

const ARCHITECTURES: Record<string, string> = { ada: "amd64", alan: "amd64", grace: "arm64" };

/** Gets a deployed image for an application that runs on one member. Returns the request too. */
async function prepare(runsOn: string, options: Partial<PlannedDeploy>) {
  const requests: ImageRequest[] = [];
  const call = ({ body }: { body: ImageRequest }) => {
    requests.push(body);
    const architecture = ARCHITECTURES[body.member];
    const image = { source: "site:1", digest: "index", architecture, layers: [] };
    return Promise.resolve({ image, pulledBytes: 0 });
  };
  const deploy = {
    session: { client: { call }, signal: new AbortController().signal, facts: {}, sayDetail() {} },
    context: {
      ports: () => ({ clock: { now: () => 0 } }),
      output: {},
      progress: () => ({ [Symbol.dispose]() {} }),
    },
    plan: { app: `on-${runsOn}`, live: null },
    holders: Object.keys(ARCHITECTURES)
      .map((id) => ({ id, name: id, programs: id === runsOn ? ["main"] : [] })),
    ...options,
  };
  await using cleanup = new AsyncDisposableStack();
  const prepared = await prepareImage("site:1", deploy as unknown as PlannedDeploy, cleanup);
  return { ...prepared, request: requests[0]! };
}

Deno.test("the member that has a tag's layers pulls it only for its own architecture", async () => {
  const first = await prepare("ada", { isDryRun: true });
  for (const [runsOn, puller] of [["alan", "ada"], ["grace", "grace"]] as const) {
    const { found } = await prepare(runsOn, { isDryRun: true, earlier: first.found });
    const { request } = await prepare(runsOn, { isDryRun: false, earlier: found });
    assertEquals(request.member, puller);
  }
});

Deno.test("a deploy without Compose sends only the fields that 0.8.0 accepts", async () => {
  const accepted = ["op", "member", "plan", "refresh", "login", "sameAs", "program"];
  for (const isDryRun of [true, false]) {
    const { request } = await prepare("ada", { isDryRun });
    assertEquals(Object.keys(request).filter((field) => !accepted.includes(field)), []);
  }
});
