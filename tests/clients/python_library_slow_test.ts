import { LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { ALL_CASES, testLibrary, testWith } from "./conformance.ts";
import { CLIENTS, LIBRARY } from "../support/clients/language.ts";
import { QUEUED_EVENT_CASES } from "./event_cases.ts";
import { SETTLEMENT_CASES } from "./queue_cases.ts";
import { foundSecured, tokenFor } from "./secured_node.ts";
import { BLOCKING_CASES, PYTHON_CASES } from "./workflow_cases.ts";

const PYTHONPATH = `${CLIENTS}python`;

const DRIVER = { interpreter: "python3", client: ["python3", "-B", `${LIBRARY}driver.py`] };
const CASES = { ...ALL_CASES, ...QUEUED_EVENT_CASES, ...SETTLEMENT_CASES };

testLibrary({ ...DRIVER, name: "Python", env: { PYTHONPATH } }, {
  ...CASES,
  ...BLOCKING_CASES,
  ...PYTHON_CASES,
});
testLibrary({ ...DRIVER, name: "asyncio", env: { PYTHONPATH, ASYNCIO: "1" } }, CASES);

testWith(["python3"], "the Python library works with threads, forks and asyncio", async (cwd) => {
  await using cluster = new LocalCluster();
  const node = await foundSecured(cluster);
  const access = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: await tokenFor(node, "admin") };
  await outputOf(["python3", "-B", `${LIBRARY}test_python.py`], cwd, { PYTHONPATH, ...access });
});
