import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import type { EtcdAccess } from "../../../lib/messaging/etcd/mod.ts";
import { nodeCommand } from "../../../lib/cli/commands/node_command.ts";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";
import { stateOf } from "../../../lib/cli/startup/state_choice.ts";

const PEM = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

const FILES: Readonly<Record<string, string>> = { "/password": "from a file\r\n", "/ca": PEM };

/** How the node asks its etcd, when those flags are typed; `undefined`: it has none. */
async function accessBy(typed: string): Promise<EtcdAccess | undefined> {
  let asked: EtcdAccess | undefined;
  const context = {
    environment: (name: string) => name === "MUSTER_STATE_PASSWORD" ? "from a variable" : undefined,
    readFile: (path: string) =>
      path in FILES
        ? Promise.resolve(FILES[path])
        : Promise.reject(new ClusterError("NOT_PERMITTED", `Cannot read ${path}`)),
    connectEtcd: () =>
      Promise.resolve((access: EtcdAccess) => {
        asked = access;
        throw new Error("nobody is there");
      }),
    ports: () => ({}),
  };
  const args = parseFlags(typed.split(" ").filter((each) => each !== ""), nodeCommand.flags);
  const start = await stateOf(args, context as unknown as CommandContext);
  if (start !== undefined) await assertRejects(start, Error, "nobody is there");
  return asked;
}

Deno.test("the state backend is embedded unless etcd is named", async () => {
  assertEquals([await accessBy(""), await accessBy("--state embedded")], [undefined, undefined]);
  const plain = await accessBy("--state etcd://a:2379");
  assertEquals([plain?.endpoints.length, plain?.user, plain?.tls], [1, undefined, undefined]);
  const secured = await accessBy("--state etcds://a:2379 --state-ca /ca");
  assertEquals(secured?.tls?.ca, PEM);
});

Deno.test("the password of a user is in a file, or in a variable", async () => {
  const user = "--state etcd://a:2379 --state-user ada";
  assertEquals((await accessBy(user))?.user, { name: "ada", password: "from a variable" });
  assertEquals((await accessBy(`${user} --state-password-file /password`))?.user, {
    name: "ada",
    password: "from a file",
  });
});

Deno.test("inconsistent etcd flags are refused", async () => {
  const table: [typed: string, says: string][] = [
    ["--state-password-file /password", "--state-password-file needs"],
    ["--state-user ada", "need --state"],
    ["--state odd://a", "odd://a"],
    ["--state etcd://a:2379 --state-ca /ca", "are for TLS"],
  ];
  for (const [typed, says] of table) {
    const { message } = await assertRejects(() => accessBy(typed), UsageError);
    assertStringIncludes(message, says);
  }
  const unread = await assertRejects(
    () => accessBy("--state etcds://a:2379 --state-ca /odd"),
    ClusterError,
  );
  assertEquals(unread.code, "NOT_PERMITTED");
  const forced = await assertRejects(
    () => accessBy("--state etcd://a:2379 --force-new-cluster --data /x"),
    ClusterError,
  );
  assertEquals(forced.code, "NOT_SUPPORTED");
});
