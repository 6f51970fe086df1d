/** The least of an OpenID Connect provider that oauth2-proxy needs. Everybody is Ada. */
import { Buffer } from "node:buffer";
import { generateKeyPairSync, sign } from "node:crypto";

export const CLIENT_ID = "shop";
export const EMAIL = "ada@example.com";

/** Signs in every visitor at once. Like many real ones, it accepts a refresh token only once. */
export class IdentityProvider implements AsyncDisposable {
  readonly url: string;
  /** How often a session has been renewed. */
  refreshes = 0;
  readonly #keys = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  /** The one code or refresh token that is valid. */
  #grant = crypto.randomUUID();

  constructor() {
    const place = { hostname: "127.0.0.1", port: 0, onListen() {} };
    this.#server = Deno.serve(place, (request) => this.#respond(request));
    this.url = `http://127.0.0.1:${this.#server.addr.port}`;
  }

  async #respond(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/token") return this.#token(await request.formData());
    if (pathname === "/keys") {
      return Response.json({ keys: [this.#keys.publicKey.export({ format: "jwk" })] });
    }
    if (pathname === "/authorize") {
      const query = new URLSearchParams({ code: this.#grant, state: searchParams.get("state")! });
      return Response.redirect(`${searchParams.get("redirect_uri")}?${query}`);
    }
    return Response.json({
      issuer: this.url,
      authorization_endpoint: `${this.url}/authorize`,
      token_endpoint: `${this.url}/token`,
      jwks_uri: `${this.url}/keys`,
    });
  }

  #token(form: FormData): Response {
    if ((form.get("code") ?? form.get("refresh_token")) !== this.#grant) {
      return Response.json({ error: "invalid_grant" }, { status: 400 });
    }
    if (form.has("refresh_token")) this.refreshes++;
    this.#grant = crypto.randomUUID();
    const exp = Math.floor(Date.now() / 1_000) + 3_600;
    const claims = { iss: this.url, aud: CLIENT_ID, sub: "ada", email: EMAIL, exp };
    const signed = [{ alg: "RS256" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    const signature = sign("sha256", Buffer.from(signed), this.#keys.privateKey);
    return Response.json({
      token_type: "Bearer",
      access_token: "unused",
      refresh_token: this.#grant,
      expires_in: 3_600,
      id_token: `${signed}.${signature.toString("base64url")}`,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}
