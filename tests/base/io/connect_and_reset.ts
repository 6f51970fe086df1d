import { assert } from "@std/assert";
import type { Address } from "../../../lib/base/core/mod.ts";

/** A reset as soon as a connection is made: what `SO_LINGER` of 0 and a close do. */
const RESETS = `
  import { connect } from "node:net";
  const [host, port, times] = Deno.args;
  for (let time = 0; time < Number(times); time++) {
    await new Promise((resolve) => {
      const socket = connect(Number(port), host, () => socket.resetAndDestroy());
      socket.on("close", resolve);
    });
  }`;

/** Another process resets its connections while this one stands still: so they die in the queue. */
export function connectAndReset({ host, port }: Address, times: number): Promise<void> {
  const args = ["eval", "--no-lock", RESETS, "--", host, `${port}`, `${times}`];
  const { success, stderr } = new Deno.Command(Deno.execPath(), { args }).outputSync();
  assert(success, new TextDecoder().decode(stderr));
  return Promise.resolve();
}
