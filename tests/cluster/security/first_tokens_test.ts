import { assert, assertEquals } from "@std/assert";
import type { Store } from "../../../lib/base/core/mod.ts";
import { SimDisk } from "../../support/simulation/mod.ts";
import { type MachineProgram, SimulatedMachines } from "../../cli/simulated_machines.ts";

Deno.test("a founder hands out its first tokens once, and then forgets them", async () => {
  const machines = new SimulatedMachines();
  const flags = ["--secure", "--data", "/ada"];
  const first = await machines.node(1, [...flags, "--makeMasterOnError"], { isTerminal: true });
  const token = machines.files.get("/ada/admin.token")!.trim();
  await machines.pass(100);
  first.process.kill();
  const reader = machines.world.boot(1);
  const identity = JSON.stringify(machines.disks.get("/ada")!.mount(reader).identity());
  assert(identity.includes("certificate") && !identity.includes(token.slice(-40)));
  reader.kill();

  machines.files.set("/ada/admin.token", "a newer token");
  // The manual advises dropping --makeMasterOnError once the cluster exists.
  for (const more of [["--makeMasterOnError"], []]) {
    const node = await machines.node(1, [...flags, ...more]);
    await machines.pass(1_000);
    assertEquals((await machines.run(["health", "-e", "10.0.0.1", "--token", token])).code, 0);
    assertEquals(machines.files.get("/ada/admin.token"), "a newer token");
    node.process.kill();
  }
  assertEquals((await machines.run(["--secure", "--data", "/empty"])).code, 3);
});

Deno.test("a founder that ends before it has written its tokens writes them at its next start", async () => {
  const flags = ["--host", "10.0.0.1", "--data", "/ada"];
  const founding = [...flags, "--secure", "--makeMasterOnError"];
  for (const signal of ["SIGKILL", "SIGTERM"]) {
    // It ends after each write to its store, and lastly while it writes the token file.
    for (let writes = 1, isLast = false; !isLast; writes++) {
      const machines = new SimulatedMachines();
      const ended = Promise.withResolvers<void>();
      let left = writes;
      const end = () => {
        left = 0;
        if (signal === "SIGKILL") first.process.kill();
        else first.signal(signal);
        ended.resolve();
      };
      const disk = new SimDisk(1);
      disk.syncMs = [0, 0];
      machines.disks.set("/ada", disk);
      const openDataFolder = () => {
        const store: Store = disk.mount(first.process);
        const counted = <A extends unknown[], R>(write: (...args: A) => R) => (...args: A) => {
          const result = write.apply(store, args);
          if (--left === 0) end();
          return result;
        };
        store.saveIdentity = counted(store.saveIdentity);
        store.persist = counted(store.persist);
        return Promise.resolve(store);
      };
      const replaceFile = () => {
        isLast = left > 0;
        if (isLast) end();
        return new Promise<never>(() => {});
      };
      const first: MachineProgram = machines.start(1, founding, {
        machine: { openDataFolder, replaceFile },
      });
      await machines.until(ended.promise);
      if (signal === "SIGTERM") await machines.until(first.done);
      first.process.kill();

      const second = machines.start(1, flags);
      await machines.until(second.line(/ready/));
      const { code, err } = await machines.run([
        "token",
        "list",
        "-e",
        "10.0.0.1",
        "--token",
        "@/ada/admin.token",
      ]);
      assertEquals(code, 0, `${signal} after ${writes} writes: ${err}`);
      second.process.kill();
    }
  }
});
