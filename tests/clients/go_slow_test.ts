import { testLanguage } from "./conformance.ts";
import { GO } from "./go_language.ts";

testLanguage(GO);
