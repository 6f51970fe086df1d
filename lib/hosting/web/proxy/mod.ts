/**
 * The proxy process. It speaks HTTP on sockets, through `../http1` and `../http2`: `fetch` would
 * change paths and bodies, and `node:http` and `node:http2` take several times the CPU time.
 *
 *     ProxyServer ─► ListeningPort ─► ClientConnection ─► Exchange ─► ProxyRoute ─► Upstream
 *
 * | owns                                            | file                     |
 * |-------------------------------------------------|--------------------------|
 * | reading commands and writing reports            | `node_channel.ts`        |
 * | executing commands; accepting connections       | `proxy_server.ts`        |
 * | waiting for connections to finish               | `drains.ts`              |
 * | a port's sockets, and its routes by host name   | `listening_port.ts`      |
 * | checking that a port is free                    | `port_probe.ts`          |
 * | a client's connection, and its timeouts         | `client_connection.ts`   |
 * | which clients wait for a site that is starting  | `starting_sites.ts`      |
 * | challenges and redirects on port 80             | `redirects.ts`           |
 * | loading and proving a certificate               | `certificate.ts`         |
 * | a TCP load balancer's header                    | `proxy_protocol.ts`      |
 * | the TLS handshake                               | `tls_termination.ts`     |
 * | a client's HTTP/1 requests, and their order     | `http1_connection.ts`    |
 * | framing a response to one                       | `http1_response.ts`      |
 * | a client's HTTP/2 streams, and their resets     | `http2_connection.ts`    |
 * | the limits on the streams of all clients        | `http2_streams.ts`       |
 * | a stream as an HTTP/1.1 request                 | `http2_request.ts`       |
 * | writing a response to a stream                  | `http2_response.ts`      |
 * | one request: its steps, retries and timeouts    | `exchange.ts`            |
 * | one try at one worker                           | `attempt.ts`             |
 * | the head that this worker gets                  | `worker_request.ts`      |
 * | when its response passes, and with which rules  | `response_relay.ts`      |
 * | the response, at the client's pace              | `response_writer.ts`     |
 * | a response that waits for a standby             | `response_hold.ts`       |
 * | asking the node about that standby              | `standby_waits.ts`       |
 * | what these need from either side                | `message_types.ts`       |
 * | a body that waits to be passed on               | `body_buffer.ts`         |
 * | passing a request's body to its worker          | `upload.ts`              |
 * | the window of an HTTP/2 upload                  | `upload_window.ts`       |
 * | the bound on all uploads that wait              | `waiting_uploads.ts`     |
 * | freeing the memory of those that have ended     | `garbage.ts`             |
 * | choosing a request's worker, or waiting for one | `worker_choice.ts`       |
 * | admitting it to a protected site                | `admission.ts`           |
 * | checking its password                           | `basic_auth.ts`          |
 * | checking its address                            | `address_ranges.ts`      |
 * | what a login service is told, and may answer    | `forward_auth.ts`        |
 * | the connections to that service                 | `login_service.ts`       |
 * | choosing another member for it                  | `forwarding.ts`          |
 * | the connections to one such member              | `remote_upstream.ts`     |
 * | the protocol on them, and their receiving end   | `hop.ts`                 |
 * | a request's count and log lines                 | `request_log.ts`         |
 * | keeping a client address on one worker          | `affinity.ts`            |
 * | static files from other releases                | `assets.ts`              |
 * | their CORS headers                              | `asset_response.ts`      |
 * | a program that is a directory                   | `static_site.ts`         |
 * | its files in a release                          | `site_files.ts`          |
 * | its files in development                        | `project_files.ts`       |
 * | those that it hides                             | `private_files.ts`       |
 * | verifying and caching files of releases         | `stored_files.ts`        |
 * | media types, conditions and ranges              | `file_response.ts`       |
 * | streaming a file                                | `file_source.ts`         |
 * | ambiguous paths, and stripping a prefix         | `request_path.ts`        |
 * | how well a host and a prefix match              | `site_rank.ts`           |
 * | maintenance pages and `redirectFrom`            | `own_answers.ts`         |
 * | an HTTP/1.1 connection to a worker              | `http1_upstream.ts`      |
 * | a worker that speaks HTTP/2                     | `http2_upstream.ts`      |
 * | validating and rewriting headers                | `headers.ts`             |
 * | the field `headers`                             | `header_rules.ts`        |
 * | the field `compress`                            | `compression/`           |
 * | which content codings a client accepts          | `accept_encoding.ts`     |
 * | a route's options and workers                   | `proxy_route.ts`         |
 * | the connections to one worker                   | `upstream.ts`            |
 * | the private ports                               | `relay_server.ts`        |
 * | one of them, and its clients                    | `relay_port.ts`          |
 * | choosing its primary, with `tcp.primary`        | `primary_routes.ts`      |
 * | draining a worker with `ports`                  | `worker_connections.ts`  |
 * | the HTTP messages of its connections            | `relayed_http_tracker.ts`|
 * | the bounds of published ports                   | `public_clients.ts`      |
 * | connecting to a program with `tcp`              | `tcp_instances.ts`       |
 * | joining two connections                         | `splice.ts`              |
 * | a relayed stream between proxies                | `framed_stream.ts`       |
 * | the limits that tests lower                     | `proxy_limits.ts`        |
 * | statistics and the access log                   | `traffic.ts`             |
 *
 * One periodic sweep checks every timeout, because a timer per request would cost throughput.
 *
 * @module
 */
export { serveNode } from "./node_channel.ts";
