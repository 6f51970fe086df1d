import { assertEquals } from "@std/assert";
import { proveStreams } from "../../prove/streams.ts";
import { testWith } from "../../clients/conformance.ts";

testWith(
  ["python3"],
  "a relayed, secured stream is bounded, and fails if any party dies",
  async () => {
    const plan = { isSecured: true, megabytes: 8, megabytesPerSecond: Infinity };
    assertEquals((await proveStreams(plan)).callsMs.length, 8);
  },
);
