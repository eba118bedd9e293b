// Tests OIDC login in Chromium, with a real identity provider and real servers.
//
//   node login.mjs page SERVER SERVER    logs in to the first server's web UI, and logs out of the second's
//   node login.mjs device URL            approves the CLI login that printed this URL
//
// `tests/tests/e2e/login.rs` starts the servers and the provider.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { FLAGS, TIMEOUT_MS, chromiumPath } from "./browser.mjs";

const browser = await chromium.launch({ executablePath: chromiumPath(), args: FLAGS });

/** Opens a page with no cookies or history. */
async function fresh() {
  const context = await browser.newContext();
  context.setDefaultTimeout(TIMEOUT_MS);
  // The provider's pages load fonts from the internet.
  await context.route((url) => url.hostname !== "127.0.0.1", (route) => route.abort());
  return context.newPage();
}

/** Signs in at the provider and gives consent. */
async function signIn(page, name) {
  await page.getByPlaceholder("Enter any login").fill(name);
  await page.getByPlaceholder("and password").fill(name);
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
}

const tasks = {
  async page(first, second) {
    const ben = await fresh();
    await ben.goto(`${first}/ui/`);
    await ben.getByRole("button", { name: "Log in with Example ID" }).click();
    await signIn(ben, "ben");
    await ben.getByRole("alert").getByText("'ben@pay.example' has no access: no role is granted to the groups 'all'").waitFor();
    assert.ok(!ben.url().includes("code="), "the one-time code is removed from the URL");

    const page = await fresh();
    await page.goto(`${first}/ui/locks`);
    await page.getByRole("button", { name: "Log in with Example ID" }).click();
    await signIn(page, "anna");
    await page.getByRole("heading", { name: "Locks", exact: true }).waitFor();
    const cookies = await page.context().cookies(first);
    const kept = cookies.find((it) => it.name === "ekiden-token");
    assert.deepEqual([kept.httpOnly, kept.sameSite], [true, "Strict"]);
    assert.ok(kept.expires - Date.now() / 1000 < 12 * 3600 + 60, "the cookie expires with the session");
    assert.equal(cookies.find((it) => it.name === "ekiden-login"), undefined);
    // Cookies ignore ports, so the session also works on another server.
    await page.goto(`${second}/ui/about`);
    await page.getByText("You are anna@pay.example: deployer of /pay").waitFor();
    await page.getByRole("button", { name: "Log out", exact: true }).click();
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    const response = await fetch(`${second}/v2/apps`, { headers: { Authorization: `Bearer ${kept.value}` } });
    assert.equal(response.status, 401, "the token is revoked");
  },
  async device(url) {
    const page = await fresh();
    await page.goto(url);
    await page.getByRole("button", { name: "Continue" }).click();
    await signIn(page, "anna");
    await page.getByText("Sign-in Success").waitFor();
  },
};

const [task, ...given] = process.argv.slice(2);
try {
  await tasks[task](...given);
} catch (error) {
  for (const page of browser.contexts().flatMap((it) => it.pages())) {
    console.error(page.url(), await page.locator("body").innerText().catch(() => ""));
  }
  throw error;
} finally {
  await browser.close();
}
process.exit();
