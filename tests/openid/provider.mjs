// An identity provider for the tests: a certified one, whose people have their names as passwords.
//
//   node provider.mjs PACKAGES ISSUER REDIRECT...
//
// PACKAGES is where `scripts/setup openid` has put it. Its keys are others at each start, as after a rotation.
import { generateKeyPairSync } from "node:crypto";
import { pathToFileURL } from "node:url";

const [packages, issuer, ...redirects] = process.argv.slice(2);
const { default: Provider } = await import(pathToFileURL(`${packages}/node_modules/oidc-provider/lib/index.js`));

/** In which groups people are; others are in none. */
const GROUPS = { anna: ["all", "pay"], ben: ["all"] };

// Encoded as it is made: Node 20 hangs for ever when it collects the job that made a key during that key's `export()`.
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
provider.listen(Number(new URL(issuer).port), "127.0.0.1", () => console.log(`answers at ${issuer}`));
