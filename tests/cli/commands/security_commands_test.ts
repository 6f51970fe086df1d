import { assertEquals, assertMatch } from "@std/assert";
import { answering, runWith } from "../played_member.ts";
import { SimulatedMachines } from "../simulated_machines.ts";

Deno.test("an admin sees, makes and changes the roles of a cluster, and its authority", async () => {
  const machines = new SimulatedMachines();
  const at = ["--clusterip", "10.0.0.1"];
  const secure = ["--makeMasterOnError", "--secure", "--data", "/node"];
  const node = await machines.node(1, [...at, ...secure]);
  await machines.until(node.line(/full access/));
  const admin = [...at, "--token", "@/node/admin.token"];
  const table: [typed: string, code: number, says: string][] = [
    ["role shop see read:*", 0, "shop allows see, read:*"],
    ["role shop", 0, "ROLE  ALLOWS\nshop  see read:*"],
    ["role shop --json", 0, '{"shop":["see","read:*"]}'],
    ["role work", 2, 'muster: There is no role "work": muster role lists all'],
    ["role shop see --delete", 2, "muster: --delete takes a name and no rule"],
    ["role shop --delete", 0, "shop is gone"],
    ["token revoke c0a1b2c3d4e", 1, 'muster: There is no token "c0a1b2c3d4e"'],
  ];
  for (const [typed, code, says] of table) {
    const { out, err, ...run } = await machines.run([...typed.split(" "), ...admin]);
    assertEquals([run.code, out + err], [code, says], typed);
  }
  const roles = (await machines.run(["role", ...admin])).out.split("\n");
  assertEquals(roles.map((role) => role.split(/ +/)[0]), [
    ...["ROLE", "admin", "operator", "client", "read-only"],
  ]);
  const pin = machines.files.get("/node/admin.token")?.split("-")[2]?.slice(0, 12);
  assertEquals((await machines.run(["ca", ...admin])).out, `AUTHORITY     SIGNS\n${pin}  yes`);
  const rotated = await machines.run(["ca", "--rotate", ...admin]);
  assertMatch(
    rotated.out,
    /^AUTHORITY +SIGNS\n\w{12} +yes\n\w{12} +no\nThe CA is being rotated: yet to trust the new CA: node1$/,
  );
  const again = await machines.run(["ca", "--rotate", ...admin]);
  assertEquals([again.code, again.out + again.err], [
    ...[1, "muster: The CA is already being rotated: see muster ca"],
  ]);
});

Deno.test("a CA rotation shows which members it waits for, and for what", async () => {
  const authorities = [
    { pin: "0123456789abcdef", signs: true, certificate: "ONE\n" },
    { pin: "fedcba9876543210", signs: false, certificate: "TWO\n" },
  ];
  const table: [view: object, says: string[]][] = [
    [{ step: null }, []],
    [{ step: "announced", awaited: ["ada", "bob"] }, [
      "The CA is being rotated: yet to trust the new CA: ada, bob",
    ]],
    [{ step: "changing", awaited: ["ada"] }, [
      "The CA is being rotated: yet to get new certificates: ada",
    ]],
    [{ step: "changing", awaited: [] }, [
      "The CA is being rotated: almost done",
    ]],
  ];
  const ask = (view: object, ...flags: string[]) =>
    runWith(["ca", ...flags], answering({ "muster.security": { body: { authorities, ...view } } }));
  for (const [view, says] of table) {
    const { out } = await ask(view);
    const rows = ["AUTHORITY     SIGNS", "0123456789ab  yes", "fedcba987654  no"];
    assertEquals(out.split("\n"), [...rows, ...says]);
  }
  assertEquals((await ask({}, "--export")).out, "ONE\nTWO");
  const requests: [flags: string[], body: object][] = [
    [[], { op: "ca-status" }],
    [["--rotate"], { op: "ca-rotate", overMs: 0, isStolen: false }],
    [["--rotate", "--over", "1h", "--stolen"], {
      ...{ op: "ca-rotate", overMs: 3_600_000, isStolen: true },
    }],
  ];
  for (const [flags, body] of requests) {
    assertEquals((await ask({ step: null }, ...flags)).asked[0]?.["body"], body);
  }
  const only = await ask({ admin: "muster-1-token" }, "--rotate", "--stolen");
  assertEquals([only.out, only.err.split(":")[0]], [
    ...["muster-1-token", "This will be the only valid token"],
  ]);
});
