/** The advice is reworded by patterns. This fails when a message changes that they must match. */
import { assertEquals, assertStringIncludes } from "@std/assert";
import {
  errorInComposeTerms,
  isAboutCluster,
  noteInComposeTerms,
} from "../../../../lib/cli/projects/deploy/advice.ts";

const MASTER = "hosting/apps/master";
const HOST_LOSS = `${MASTER}/status/host_loss.ts`;
const IMAGE_USE = `${MASTER}/checks/image_use.ts`;
const PLACEMENT = "hosting/apps/volumes/placement.ts";
const WARNINGS = `${MASTER}/status/warnings.ts`;

/** Checks that a source file has a message's fixed parts. The variable ones are in `<>`. */
function messageIn(file: string, template: string): string {
  const source = Deno.readTextFileSync(new URL(`../../../../lib/${file}`, import.meta.url))
    .replace(/["'`] \+\s+["'`]/g, "");
  const missing = template.split(/<.*?>/).filter((part) => !source.includes(part));
  assertEquals(missing, [], `A message in ${file} has changed: update advice.ts`);
  return template.replace(/[<>]/g, "");
}

const ERRORS = [
  {
    file: "hosting/apps/images/skopeo.ts",
    message: "run muster secret set <shop-db> <MUSTER_REGISTRY_LOGIN> and enter USER",
    expected: "variable MUSTER_REGISTRY_LOGIN=USER",
  },
  { file: IMAGE_USE, message: 'programs.<db> needs "listen"', expected: "x-muster.db needs" },
  { file: IMAGE_USE, message: 'programs.<db> needs a "command"', expected: "services.db needs" },
  {
    file: `${MASTER}/checks/projects.ts`,
    message:
      "choose another name, or delete it and its data with muster undeploy <a> --purge. To move it",
    expected: "another --project",
  },
  {
    file: "hosting/secrets/staging.ts",
    message: "has another value for <A, B>, set with muster secret",
    expected: "secrets: [A, B]",
  },
  {
    file: "cli/commands/apps/local_image.ts",
    message: "and deploy with --image",
    expected: "in place of build",
  },
];

const NOTES = [
  {
    file: HOST_LOSS,
    message: 'Add "standby": true to <shop-db>, for',
    expected: "Add x-muster: { db: { standby: true } } for",
  },
  {
    file: HOST_LOSS,
    message: 'Give <shop-db/db> "replicas": 2,',
    expected: "Add deploy: { replicas: 2 } to avoid the pause,",
  },
  {
    file: HOST_LOSS,
    message: "that needs <>three voters<> and <>a second member that may vote, <>has --deploys",
    expected: "that needs three voters",
  },
  {
    file: WARNINGS,
    message: '<shop-db/db> has no "health" path in "http", so it',
    expected: "Without a healthcheck, it",
  },
  { file: WARNINGS, message: 'set "stopSignal": "SIGINT"', expected: "set stop_signal: SIGINT" },
  {
    file: IMAGE_USE,
    message: "HEALTHCHECK is ignored: give it",
    expected: "HEALTHCHECK is ignored: add a healthcheck to the service",
  },
  {
    file: PLACEMENT,
    message: "is new: it starts <>with the image's files",
    expected: "is new: it starts without data",
  },
  { file: PLACEMENT, message: "The programs follow their volumes", expected: "" },
  { file: PLACEMENT, message: "<ada>, so its volumes go there too", expected: "" },
  {
    file: `${MASTER}/volumes/first_starts.ts`,
    message: "A first start has <10> minutes to set up its volume: muster logs <shop-db>",
    expected: "A first start has 10 minutes to set up its volume: see muster logs",
  },
];

Deno.test("the master's messages are reworded in Compose terms", () => {
  for (const { file, message, expected } of ERRORS) {
    assertStringIncludes(errorInComposeTerms(messageIn(file, message)), expected);
  }
  for (const { file, message, expected } of NOTES) {
    assertEquals(noteInComposeTerms(messageIn(file, message), "db"), expected);
  }
  for (const advice of ["The quorum, which", "Programs need"]) {
    assertEquals(isAboutCluster(messageIn(HOST_LOSS, advice)), true);
  }
});
