// A certified OIDC provider for the tests. Each user's password is their name.
//
//   node provider.mjs PACKAGES ISSUER REDIRECT...
//
// PACKAGES is where `scripts/setup openid` installed it. Each start generates new keys, which simulates a key rotation.
import { generateKeyPairSync } from "node:crypto";
import { pathToFileURL } from "node:url";

const [packages, issuer, ...redirects] = process.argv.slice(2);
const { default: Provider } = await import(pathToFileURL(`${packages}/node_modules/oidc-provider/lib/index.js`));

/** Each user's groups. Other users have none. */
const GROUPS = { anna: ["all", "pay"], ben: ["all"] };

// Encode the key while generating it. Node 20 hangs if it garbage-collects the key's generation job during `export()`.
const { privateKey: key } = generateKeyPairSync("rsa", { modulusLength: 2048, privateKeyEncoding: { format: "jwk" } });
const provider = new Provider(issuer, {
  clients: [
    {
      client_id: "ekiden",
      client_secret: "a-secret-of-the-tests",
      redirect_uris: redirects,
      grant_types: ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
    },
  ],
  jwks: { keys: [{ ...key, use: "sig", alg: "RS256", kid: `key-${Date.now()}` }] },
  cookies: { keys: ["cookies of the tests"] },
  claims: { openid: ["sub"], email: ["email", "email_verified"], groups: ["groups"] },
  pkce: { required: () => true },
  features: { deviceFlow: { enabled: true }, devInteractions: { enabled: true } },
  findAccount: (_, id) => ({
    accountId: id,
    claims: () => ({ sub: id, email: `${id}@pay.example`, email_verified: true, groups: GROUPS[id] }),
  }),
});
provider.on("server_error", (_, error) => console.error(error));
for (const event of ["authorization.error", "grant.error", "userinfo.error"]) {
  provider.on(event, (_, error) => console.error(`${event}: ${error.message} ${error.error_description ?? ""}`));
}
provider.listen(Number(new URL(issuer).port), "127.0.0.1", () => console.log(`listening on ${issuer}`));
