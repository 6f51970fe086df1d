// Run by tests/testing/cluster_slow_test.ts, with the module to import as its argument.
import process from "node:process";

const { startCluster } = await import(process.argv[2]);
const cluster = await startCluster({ services: "services.json" });
await cluster.kv.put("key", 3);
console.log(`hanging at ${cluster.address}`);
