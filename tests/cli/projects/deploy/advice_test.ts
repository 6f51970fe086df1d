/** Advice reads the same in Compose terms, whether it arrives as data or as a sentence of 0.7.0. */
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import {
  errorInComposeTerms,
  remarkInComposeTerms,
} from "../../../../lib/cli/projects/deploy/advice.ts";
import {
  remarksInOlderPlan,
  rivalsInOlderError,
} from "../../../../lib/cli/projects/deploy/older_advice.ts";
import type { Advice, DeployPlan } from "../../../../lib/hosting/apps/protocol/mod.ts";

interface Row {
  /** Its `text` is what 0.7.0 sends. */
  readonly advice: Advice;
  readonly expected: string;
}

const STANDBY = 'Add "standby": true to shop-db, for an asynchronous copy that takes over';
const OPTION = "Add x-muster: { db: { standby: true } } for an asynchronous copy that takes over";
const SECOND = "a second member that may vote, has --deploys, is up and is not drained";
const TAGGED = 'a second member that may vote, matches "on", is up and is not drained';
const NEW_VOLUME = { code: "VOLUME_FROM_IMAGE", volume: "rows", member: "ada" } as const;

const ERRORS: readonly Row[] = [
  {
    advice: {
      code: "LOGIN_MISSING",
      registry: "ghcr.io",
      text: "run muster secret set shop-db MUSTER_REGISTRY_LOGIN and enter USER:PASSWORD@ghcr.io",
    },
    expected: "deploy with the environment variable MUSTER_REGISTRY_LOGIN=USER:PASSWORD@ghcr.io",
  },
  {
    advice: { code: "LISTEN_MISSING", program: "db", text: 'programs.db needs "listen"' },
    expected: "x-muster.db needs listen",
  },
  {
    advice: { code: "COMMAND_MISSING", program: "db", text: 'programs.db needs a "command"' },
    expected: "services.db needs a command",
  },
  {
    advice: {
      code: "NAME_TAKEN",
      app: "a",
      text: "choose another name, or delete it and its data with muster undeploy a --purge. To " +
        'move it, an admin deploys its services.json with "formerProject": ""',
    },
    expected: "use another --project, or give the service another application in x-muster, or " +
      "delete it and its data with muster undeploy a --purge",
  },
];

const REMARKS: readonly Row[] = [
  { advice: { code: "STANDBY_MISSING", needs: [], text: STANDBY }, expected: OPTION },
  {
    advice: {
      code: "STANDBY_MISSING",
      needs: ["three-voters", "second-member"],
      text: `${STANDBY}; that needs three voters and ${SECOND}`,
    },
    expected: `${OPTION}; that needs three voters`,
  },
  {
    advice: {
      code: "STANDBY_MISSING",
      needs: ["three-voters", "tagged-member"],
      text: `${STANDBY}; that needs three voters and ${TAGGED}`,
    },
    expected: `${OPTION}; that needs three voters and ${TAGGED}`,
  },
  {
    advice: {
      code: "STANDBY_MISSING",
      needs: ["isolate", "voting-holder", "second-member"],
      text:
        `${STANDBY}; that needs --isolate and its volumes on a member that may vote and ${SECOND}`,
    },
    expected:
      `${OPTION}; that needs --isolate and its volumes on a member that may vote and ${SECOND}`,
  },
  {
    advice: {
      code: "REPLICA_MISSING",
      text: 'Give shop-db/db "replicas": 2, if two can run at once',
    },
    expected: "Add deploy: { replicas: 2 } to avoid the pause, if two can run at once",
  },
  {
    advice: {
      code: "HEALTH_PATH_MISSING",
      program: "db",
      text: 'shop-db/db has no "health" path in "http", so it goes live once its port is open, ' +
        "even if every request fails",
    },
    expected:
      "Without a healthcheck, it goes live once its port is open, even if every request fails",
  },
  {
    advice: {
      code: "HEALTHCHECK_IGNORED",
      program: "db",
      readyOnceIt: "runs",
      text: "db counts as ready once it runs, since the image's HEALTHCHECK is ignored: give it " +
        'a "healthcheck"',
    },
    expected: "db counts as ready once it runs, since the image's HEALTHCHECK is ignored: add a " +
      "healthcheck to the service",
  },
  {
    advice: {
      code: "CELERY_STOP_SIGNAL",
      app: "shop-db",
      program: "db",
      text:
        'shop-db/db loses its running Celery tasks whenever it is stopped: set "stopSignal": "SIGINT"',
    },
    expected:
      "shop-db/db loses its running Celery tasks whenever it is stopped: set stop_signal: SIGINT",
  },
  {
    advice: {
      ...NEW_VOLUME,
      silent: [],
      text: "The volume rows is new: it starts with the image's files on ada",
    },
    expected: "The volume rows is new: it starts without data on ada",
  },
  {
    advice: {
      ...NEW_VOLUME,
      silent: ["bob", "cat"],
      text: "The volume rows is new: it starts with the image's files on ada; bob, cat could not " +
        "be asked for a copy",
    },
    expected:
      "The volume rows is new: it starts without data on ada; bob, cat could not be asked " +
      "for a copy",
  },
  {
    advice: {
      code: "VOLUMES_PLACED",
      text: "The programs follow their volumes, so they run only on ada",
    },
    expected: "",
  },
  {
    advice: {
      code: "VOLUMES_PLACED",
      text: "a already depends on b on ada, so its volumes go there too",
    },
    expected: "",
  },
  {
    advice: {
      code: "FIRST_START",
      minutes: 10,
      text:
        "A first start has 10 minutes to set up its volume: muster logs a shows what it waits for",
    },
    expected: "A first start has 10 minutes to set up its volume: see muster logs",
  },
];

function olderPlan(fields: object): DeployPlan {
  return { app: "shop-db", notes: [], ...fields } as unknown as DeployPlan;
}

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

Deno.test("the sentences of 0.7.0 are read into the same advice", () => {
  const sentences = REMARKS.map(({ advice }) => advice.text);
  const { notes } = remarksInOlderPlan(olderPlan({ notes: [...sentences, "Anything else"] }));
  assertEquals(notes, [...REMARKS.map(({ advice }) => advice), "Anything else"]);
  for (const { advice, expected } of ERRORS) {
    assertEquals(messageFor(`It failed: ${advice.text}`), `It failed: ${expected}`);
  }
});

Deno.test("the advice of 0.7.0 on the cluster is told from that on an application", () => {
  const aboutCluster = ["The quorum, which failovers need", `Programs need ${SECOND}`];
  const plan = olderPlan({ hostLoss: { advice: [...aboutCluster, "Give it a source"] } });
  const { clusterAdvice, appAdvice } = remarksInOlderPlan(plan);
  assertEquals([clusterAdvice, appAdvice], [aboutCluster, { "shop-db": ["Give it a source"] }]);
});

Deno.test("only an error of 0.7.0 about a conflict names a rival", () => {
  const names = (message: string) => rivalsInOlderError(message).includes("shop-old");
  assertEquals(names("a/b cannot have port 80: it is the HTTP port of shop-old/web"), true);
  assertEquals(names("ada cannot pull ghcr.io/shop-old:1: ghcr.io has no such image"), false);
});
