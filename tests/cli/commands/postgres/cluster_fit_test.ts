import { assertEquals } from "@std/assert";
import type { AppSession } from "../../../../lib/cli/commands/apps/mod.ts";
import { fitToCluster } from "../../../../lib/cli/commands/postgres/cluster_fit.ts";

const OPTIONS = { name: "db", copies: 3, port: 15_432, on: { disk: "ssd" } };

interface Host {
  /** Without it, the member does not answer. */
  readonly megabytes?: number;
  readonly disk?: string;
  readonly isTrusted?: boolean;
}

function sessionWith(hosts: readonly Host[]): AppSession {
  const members = hosts.map(({ disk = "ssd", isTrusted = true }, index) => {
    // The plan of a new server places its program only on the first copy's host.
    const programs = index === 0 ? ["postgres"] : [];
    return { id: String(index), programs, isTrusted, isAway: false, tags: { disk } };
  });
  const ask = (): Promise<unknown> => Promise.resolve({ members });
  const call = ({ node }: { node: string }): Promise<unknown> => {
    const megabytes = hosts[Number(node)]?.megabytes;
    if (megabytes === undefined) return Promise.reject(new Error("No answer"));
    return Promise.resolve({ metrics: [["muster_host_memory_bytes", megabytes * 2 ** 20]] });
  };
  const request = (): Promise<unknown> => Promise.resolve({ members });
  return { ask, client: { call, request } } as unknown as AppSession;
}

Deno.test("a new server is sized for the smallest eligible host that answers", async () => {
  const cases = [
    { hosts: [{ megabytes: 16_000 }, { megabytes: 3_900 }, { megabytes: 8_000 }], expected: 4_096 },
    { hosts: [{ megabytes: 8_192 }, { megabytes: 512, disk: "hdd" }], expected: 8_192 },
    { hosts: [{ megabytes: 8_192 }, { megabytes: 512, isTrusted: false }], expected: 8_192 },
    { hosts: [{}, { megabytes: 2_048 }], expected: 2_048 },
    { hosts: [{}], expected: undefined },
  ];
  for (const { hosts, expected } of cases) {
    assertEquals((await fitToCluster(sessionWith(hosts), OPTIONS)).hostMegabytes, expected);
  }
});
