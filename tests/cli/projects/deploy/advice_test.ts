/** The master's advice, in the terms of a Compose file. */
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import {
  errorInComposeTerms,
  remarkInComposeTerms,
} from "../../../../lib/cli/projects/deploy/advice.ts";
import type { Advice } from "../../../../lib/hosting/apps/protocol/mod.ts";

type WithoutText<Each> = Each extends unknown ? Omit<Each, "text"> : never;

interface Row {
  readonly advice: WithoutText<Advice>;
  readonly expected: string;
}

const STANDBY = 'Add "standby": true to shop-db, for a second copy that takes over';
const OPTION = "Add x-muster: { db: { standby: true } } for a second copy that takes over";
const SECOND = "a second member that may vote, has --deploys, is up and is not drained";
const TAGGED = 'a second member that may vote, matches "on", is up and is not drained';
const NEW_VOLUME = { code: "VOLUME_FROM_IMAGE", volume: "rows", member: "ada" } as const;

const ERRORS: readonly Row[] = [
  {
    advice: { code: "LOGIN_MISSING", registry: "ghcr.io" },
    expected: "deploy with the environment variable MUSTER_REGISTRY_LOGIN=USER:PASSWORD@ghcr.io",
  },
  {
    advice: { code: "LISTEN_MISSING", program: "db" },
    expected: "x-muster.db needs listen",
  },
  {
    advice: { code: "COMMAND_MISSING", program: "db" },
    expected: "services.db needs a command",
  },
  {
    advice: { code: "NAME_TAKEN", app: "a" },
    expected: "use another --project, or give the service another application in x-muster, or " +
      "delete it and its data with muster undeploy a --purge",
  },
];

const REMARKS: readonly Row[] = [
  { advice: { code: "STANDBY_MISSING", needs: [] }, expected: OPTION },
  {
    advice: { code: "STANDBY_MISSING", needs: ["three-voters", "second-member"] },
    expected: `${OPTION}; that needs three voters`,
  },
  {
    advice: { code: "STANDBY_MISSING", needs: ["three-voters", "tagged-member"] },
    expected: `${OPTION}; that needs three voters and ${TAGGED}`,
  },
  {
    advice: { code: "STANDBY_MISSING", needs: ["isolate", "voting-holder", "second-member"] },
    expected:
      `${OPTION}; that needs --isolate and its volumes on a member that may vote and ${SECOND}`,
  },
  {
    advice: { code: "REPLICA_MISSING" },
    expected: "Add deploy: { replicas: 2 } to avoid the pause, if two can run at once",
  },
  {
    advice: { code: "HEALTH_PATH_MISSING", program: "db" },
    expected:
      "Without a healthcheck, it goes live once its port is open, even if every request fails",
  },
  {
    advice: { code: "HEALTHCHECK_IGNORED", program: "db", readyOnceIt: "runs" },
    expected: "db counts as ready once it runs, since the image's HEALTHCHECK is ignored: add a " +
      "healthcheck to the service",
  },
  {
    advice: { ...NEW_VOLUME, silent: [] },
    expected: "",
  },
  {
    advice: { ...NEW_VOLUME, silent: ["bob", "cat"] },
    expected: "The volume rows starts without data, but bob, cat could not be asked for a copy",
  },
  {
    advice: { code: "RESPONSES_WAIT" },
    expected: "A failover may still lose the latest writes of jobs and WebSockets, those through " +
      "tcp ports, and data in memory",
  },
  {
    advice: { code: "VOLUMES_PLACED" },
    expected: "",
  },
  {
    advice: { code: "FIRST_START", minutes: 10 },
    expected: "",
  },
];

function messageFor(message: string, details: Record<string, unknown> = {}): string {
  return errorInComposeTerms(new ClusterError("BAD_REQUEST", message, { details }));
}

Deno.test("advice is worded from its code and fields, whatever the master's words are", () => {
  for (const { advice, expected } of REMARKS) {
    assertEquals(remarkInComposeTerms({ ...advice, text: "other words" }, "db"), expected);
  }
  for (const { advice, expected } of ERRORS) {
    const details = { advice: { ...advice, text: "other words" } };
    assertEquals(
      messageFor("It failed: other words (why)", details),
      `It failed: ${expected} (why)`,
    );
  }
  assertEquals(
    messageFor("It differs", { overwritten: ["A", "B"] }),
    "It differs: to keep it, add secrets: [A, B] to the service in x-muster. To take the file's " +
      "value, add --replace-secrets",
  );
});

Deno.test("a plain remark, and advice with a later version's code, are printed as they are", () => {
  const advice = { code: "LATER", text: "do that" } as unknown as Advice;
  assertEquals(remarkInComposeTerms(STANDBY, "db"), STANDBY);
  assertEquals(remarkInComposeTerms(advice, "db"), "do that");
  assertEquals(messageFor("It failed: do that", { advice }), "It failed: do that");
});
