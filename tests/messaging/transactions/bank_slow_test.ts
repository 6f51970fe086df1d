import { proveBank } from "../../prove/bank.ts";
import { testWith } from "../../clients/conformance.ts";
import { SQL_NEEDS } from "../../support/clients/transaction_programs.ts";

testWith(
  SQL_NEEDS,
  "transfers and jobs stay exact while every party is killed",
  () => proveBank({ seconds: 1, jobs: 100, restMs: 1 }),
);
