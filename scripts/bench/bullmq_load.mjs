// node bullmq_load.mjs DIRECTORY REDIS_PORT SECONDS: prints the rates of the BullMQ in DIRECTORY.
import { createRequire } from "node:module";
import process from "node:process";
import { measureRates } from "./queue_load.mjs";

const [directory, port, seconds] = process.argv.slice(2);
const { Queue, Worker } = createRequire(`${directory}/`)("bullmq");
const connection = { host: "127.0.0.1", port: Number(port) };
const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
await queue.waitUntilReady();

/** @type {import("./queue_load.mjs").QueueUnderLoad} */
const subject = {
  put: (body) => queue.add("job", body),
  putMany: (bodies) => queue.addBulk(bodies.map((data) => ({ name: "job", data }))),
  work: (concurrency, handler) => new Worker("bench", handler, { connection, concurrency }),
};
await measureRates(subject, Number(seconds) / 2);
console.log(JSON.stringify(await measureRates(subject, Number(seconds))));
await queue.close();
