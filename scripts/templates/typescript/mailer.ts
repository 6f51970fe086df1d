// A queue worker. A job that throws is retried.
import process from "node:process";
import { connect } from "@muster/muster/client";

const cluster = await connect();
process.once("SIGTERM", () => cluster.close()); // Lets the running jobs finish.

cluster.queue<{ name: string }>("welcome").work(async (job) => {
  const greeting = await cluster.call<string>("greet", job.body);
  console.log(`sending "${greeting}"`);
  return `Sent: ${greeting}`;
});
