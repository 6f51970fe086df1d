/** The proxy's ports. They are free, because the proof has its own network. */
export const PORTS = {
  plain: 8080,
  secure: 8443,
  quiet: 8444,
  plainH2c: 8082,
  compressed: 8450,
  secureH2c: 8445,
  plainGrpc: 9080,
  secureGrpc: 9443,
} as const;
export const WORKER_PORTS = { web: 3000, grpc: 3001, quiet: 3002 } as const;
/** The ports of other people's programs. */
export const PEER_PORTS = { caddy: 7443, firefox: 9222 } as const;
export const HTTP = `http://127.0.0.1:${PORTS.plain}`;
export const HTTPS = `https://127.0.0.1:${PORTS.secure}`;
