import { assertEquals } from "@std/assert";
import type { Application } from "../../../../../lib/hosting/apps/config/mod.ts";
import { capabilitiesFor } from "../../../../../lib/hosting/apps/master/checks/capabilities.ts";

Deno.test("only programs that share a service need upgraded members", () => {
  const needsOf = (service: string) => {
    const programs = { left: { command: ["a"] }, right: { command: ["b"], services: [service] } };
    const application = { name: "bank", programs } as unknown as Application;
    return capabilitiesFor(application).map(([capability]) => capability);
  };
  assertEquals([needsOf("left"), needsOf("other")], [["apps-0.5"], []]);
});
