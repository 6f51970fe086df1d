import { testTraces } from "../../../support/traces.ts";
import { runTrace } from "./trace.ts";

testTraces(new URL("traces/", import.meta.url), runTrace);
