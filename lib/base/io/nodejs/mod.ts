/**
 * IO through Node's built-in modules: the sockets and files of a client on Node.js, and the
 * standard streams of a worker on either runtime.
 *
 * @module
 */
export * from "./net_socket.ts";
export * from "./read_file.ts";
export * from "./worker_streams.ts";
