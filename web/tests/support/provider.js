// An OpenID Connect provider on loopback: the oidc-provider package, with a one-field login page.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import Provider from "oidc-provider";

const scope = "openid profile groups";
const loginPage = `<!doctype html><title>Provider</title><form>
<label>Account <input name="account"></label><button>Sign in</button></form>`;

async function grant(provider, accountId, clientId) {
  const consent = new provider.Grant({ accountId, clientId });
  consent.addOIDCScope(scope);
  return consent.save();
}

async function interact(provider, request, response) {
  const accountId = new URL(request.url, provider.issuer).searchParams.get("account");
  if (accountId === null) {
    // As many providers do, this cuts the popup off from the page that opened it.
    response.writeHead(200, { "Content-Type": "text/html", "Cross-Origin-Opener-Policy": "same-origin" });
    return response.end(loginPage);
  }
  const { params } = await provider.interactionDetails(request, response);
  const result = accountId
    ? { login: { accountId }, consent: { grantId: await grant(provider, accountId, params.client_id) } }
    : { error: "access_denied", error_description: "no account was given" };
  return provider.interactionFinished(request, response, result);
}

/**
 * Starts a provider with the clients "kilonova" and "wiki". groups maps each account to its groups, and
 * may be changed. Access tokens are opaque, and only the UserInfo endpoint has the groups.
 */
export async function startProvider(redirectUri, groups) {
  const server = http.createServer().listen(0, `${process.env.KILONOVA_LOOPBACK}.9`);
  await once(server, "listening");
  const issuer = `http://${server.address().address}:${server.address().port}`;
  const secret = randomUUID();
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = new Provider(issuer, {
    clients: ["kilonova", "wiki"].map((id) => ({
      client_id: id,
      client_secret: secret,
      redirect_uris: [redirectUri],
    })),
    jwks: { keys: [privateKey.export({ format: "jwk" })] },
    cookies: { keys: [randomUUID()] },
    claims: { profile: ["preferred_username"], groups: ["groups"] },
    features: { devInteractions: { enabled: false }, introspection: { enabled: true } },
    ttl: { AccessToken: 3600, Grant: 3600, IdToken: 3600, Interaction: 3600, Session: 3600 },
    renderError: (context, error) => void (context.body = error),
    findAccount: (_, id) => ({
      accountId: id,
      claims: () => ({ sub: id, preferred_username: id, groups: groups[id] }),
    }),
  });
  const serve = provider.callback();
  server.on("request", (request, response) =>
    request.url.startsWith("/interaction/")
      ? interact(provider, request, response)
      : serve(request, response),
  );
  return {
    issuer,
    secret,
    async accessToken(accountId, clientId) {
      const client = await provider.Client.find(clientId);
      const grantId = await grant(provider, accountId, clientId);
      return new provider.AccessToken({ accountId, client, grantId, scope }).save();
    },
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}
