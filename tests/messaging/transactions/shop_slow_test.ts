import { assertEquals, assertRejects } from "@std/assert";
import { testWith } from "../../clients/conformance.ts";
import { SQL_NEEDS } from "../../support/clients/transaction_programs.ts";
import { outputOf } from "../../support/output_of.ts";

const ROOT = new URL("../../../", import.meta.url);
const SHOP = [Deno.execPath(), "run", "-qA", "scripts/examples/shop/main.ts", "--once"];

testWith(
  SQL_NEEDS,
  "the shop prints what the manual shows, or names its packages",
  async (empty) => {
    const page = await Deno.readTextFile(new URL("docs/transactions.md", ROOT));
    assertEquals(await outputOf(SHOP, ROOT), /^Order 1[^]*?^Receipt.*/m.exec(page)?.[0]);
    const hint = "apt-get install postgresql mariadb-server golang-go";
    await assertRejects(() => outputOf(SHOP, ROOT, { PATH: empty }), Error, hint);
  },
);
