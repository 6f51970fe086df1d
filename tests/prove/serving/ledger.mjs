/** A worker that records each call in its own file, which remains after it is killed. */
import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { serve } from "@muster/muster";

const ledger = openSync(`${process.env.LEDGERS}/${process.pid}`, "a");

serve({
  javascript(number) {
    writeSync(ledger, `${number}\n`);
    return number;
  },
});
