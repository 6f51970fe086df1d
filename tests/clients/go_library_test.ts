import { outputOf } from "../support/npm_package.ts";
import { testLibrary, testWith } from "./conformance.ts";
import { CLIENTS, LIBRARY } from "./language.ts";

testLibrary({
  name: "Go",
  interpreter: "go",
  async build(folder) {
    await outputOf(["go", "build", "-buildvcs=false", "-o", folder, "."], `${LIBRARY}go`);
  },
  client: ["./driver"],
});

testWith(["go"], "the Go module passes its own tests", async () => {
  await outputOf(["go", "test", "-vet=off", "./..."], `${CLIENTS}go`);
});
