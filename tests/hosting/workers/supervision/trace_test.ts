import { testTraces } from "../../../support/traces.ts";
import { tellTrace } from "./trace.ts";

testTraces(new URL("./traces/", import.meta.url), tellTrace);
