// grpc-js on both sides of the proxy. The arguments are the worker's port, and the proxy's plain
// and secure ports. Messages are raw bytes.
const assert = require("node:assert/strict");
const { Buffer } = require("node:buffer");
const { EventEmitter, once } = require("node:events");
const { readFileSync } = require("node:fs");
const process = require("node:process");
const { Readable } = require("node:stream");
const { promisify } = require("node:util");
const grpc = require("@grpc/grpc-js");

const SERVICE = {
  unary: method("Unary", false, false),
  upload: method("Upload", true, false),
  download: method("Download", false, true),
  chat: method("Chat", true, true),
  missing: method("Missing", false, false),
};
const OPTIONS = { "grpc.max_receive_message_length": -1 };
const TAGS = [Buffer.from([0, 255]), Buffer.from([1])];
const blob = readFileSync("blob").subarray(0, 8 << 20);
const pieces = Array.from({ length: 128 }, (_, at) => blob.subarray(at << 16, (at + 1) << 16));
const worker = new EventEmitter();

function method(name, requestStream, responseStream) {
  const same = (bytes) => bytes;
  return {
    path: `/Proof/${name}`,
    requestStream,
    responseStream,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
}

function tagged(tags = TAGS) {
  const metadata = new grpc.Metadata();
  for (const tag of tags) metadata.add("tag-bin", tag);
  return metadata;
}

/** Each method returns the call's tags in its trailers. */
async function serve(port) {
  const trailers = (call) => tagged(call.metadata.get("tag-bin"));
  const server = new grpc.Server(OPTIONS);
  server.addService(SERVICE, {
    unary(call, reply) {
      const error = call.request.length === 0 ? { code: grpc.status.NOT_FOUND } : null;
      reply(error, call.request, trailers(call));
    },
    upload(call, reply) {
      const received = [];
      call.on("data", (piece) => received.push(piece));
      call.on("end", () => reply(null, Buffer.concat(received), trailers(call)));
    },
    download(call) {
      for (const piece of pieces) call.write(piece);
      call.end(trailers(call));
    },
    chat(call) {
      worker.emit("chat", call);
      call.on("data", (piece) => call.write(piece)).on("end", () => call.end(trailers(call)));
    },
  });
  const credentials = grpc.ServerCredentials.createInsecure();
  await promisify(server.bindAsync).call(server, `127.0.0.1:${port}`, credentials);
}

/** Starts a call, and checks its status, its trailers and the bytes of its replies. */
async function expectCall(expected, start, code = grpc.status.OK) {
  const replies = [];
  const call = start((_, reply) => reply && replies.push(reply));
  call.on("data", (reply) => replies.push(reply));
  const [[status]] = await Promise.all([once(call, "status"), call.readable && once(call, "end")]);
  assert.equal(status.code, code, status.details);
  assert.deepEqual(status.metadata.get("tag-bin"), TAGS);
  assert(Buffer.concat(replies).equals(expected), "The replies differ");
}

/** Sends each piece only after the echo of the one before it, so any buffering would hang. */
function chatInTurns(client) {
  const [first, ...rest] = pieces;
  const call = client.chat(tagged());
  call.write(first);
  return call.on("data", () => rest.length > 0 ? call.write(rest.shift()) : call.end());
}

async function cancelChat(client) {
  const call = client.chat().on("error", () => {});
  call.write(pieces[0]);
  const [[served]] = await Promise.all([once(worker, "chat"), once(call, "data")]);
  call.cancel();
  await once(served, "cancelled");
}

async function check(port, credentials) {
  const Client = grpc.makeGenericClientConstructor(SERVICE, "Proof");
  const client = new Client(`localhost:${port}`, credentials, OPTIONS);
  const unary = (bytes, code) =>
    expectCall(bytes, (done) => client.unary(bytes, tagged(), done), code);
  await unary(blob);
  await unary(Buffer.alloc(0), grpc.status.NOT_FOUND);
  await expectCall(blob, (done) => Readable.from(pieces).pipe(client.upload(tagged(), done)));
  await expectCall(blob, () => client.download(pieces[0], tagged()));
  await expectCall(blob, () => chatInTurns(client));
  await cancelChat(client);
  const missing = promisify(client.missing).call(client, pieces[0]);
  await assert.rejects(missing, { code: grpc.status.UNIMPLEMENTED });
  await Promise.all(pieces.map((piece) => unary(piece)));
}

async function main([workerPort, plainPort, securePort]) {
  await serve(workerPort);
  await check(plainPort, grpc.credentials.createInsecure());
  await check(securePort, grpc.credentials.createSsl(readFileSync("app.crt")));
  process.exit(0);
}

main(process.argv.slice(2));
