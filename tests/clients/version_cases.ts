/** The one check that the Python, Go and C libraries make of a node: its version. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { CLUSTER_VERSION } from "../../lib/base/core/mod.ts";
import { ClientProgram } from "../support/clients/client_program.ts";
import type { Language } from "../support/clients/language.ts";
import { deadAddress, failureOf, LocalCluster } from "../support/local_cluster.ts";
import { HungMember } from "./hung_member.ts";
import type { WorkerHost } from "./worker_host.ts";

const OLDEST = `0.${CLUSTER_VERSION - 1}.0`;
const TOO_OLD = `ada runs a Muster before ${OLDEST}, which this library cannot use: ` +
  `upgrade the cluster to ${OLDEST} first, or use the library of its version`;
const ADA = { protocol: 1, node: { name: "ada" } };
const WELCOME = { ...ADA, type: "welcome", cluster: "any" };
const MISMATCHES = [
  { answer: { ...WELCOME, capabilities: ["apps-0.7"] }, message: TOO_OLD },
  { answer: { ...WELCOME, version: CLUSTER_VERSION - 2 }, message: TOO_OLD },
  {
    answer: { type: "refuse", code: "PROTOCOL_MISMATCH", message: "Upgrade it", retryable: false },
    message: "Upgrade it",
  },
];
const USABLE = [
  { ...WELCOME, capabilities: ["apps-0.8"] },
  { ...WELCOME, version: CLUSTER_VERSION - 1 },
  { ...WELCOME, version: CLUSTER_VERSION + 1 },
];

export async function checkClientVersions(language: Language): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  for (const { answer, message } of MISMATCHES) {
    await using member = new HungMember(answer);
    // The address that may yet come up must not make the error retryable.
    await using client = new ClientProgram(language, [deadAddress(), member.address]);
    const error = await failureOf(client.call("echo"));
    assertEquals([error.code, error.message], ["PROTOCOL_MISMATCH", message]);
    assertEquals([error.retryable, member.hellos[0]?.["version"]], [false, CLUSTER_VERSION]);
    await using mixed = new ClientProgram(language, [member.address, node.address]);
    assertEquals(await mixed.call("echo", 1), 1);
  }
  for (const welcome of USABLE) {
    await using member = new HungMember(welcome);
    await using client = new ClientProgram(language, [member.address]);
    const error = await failureOf(client.call("echo", 1, { timeoutMs: 500 }));
    assertEquals(error.code, "TIMEOUT", JSON.stringify(welcome));
  }
}

export async function checkWorkerVersion(host: WorkerHost): Promise<void> {
  const worker = host.spawn("piped");
  const hello = { ...ADA, type: "hello", services: ["same"], concurrency: 1, capabilities: [] };
  const input = worker.stdin.getWriter();
  await input.write(new TextEncoder().encode(`${JSON.stringify(hello)}\n`));
  const { success, stdout, stderr } = await worker.output();
  await input.close();
  assert(!success && stdout.length === 0);
  assertStringIncludes(new TextDecoder().decode(stderr), TOO_OLD);
}
