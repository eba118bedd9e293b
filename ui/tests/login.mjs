// Somebody who logs in by an identity provider: Chromium, a real provider, real members.
//
//   node login.mjs page MEMBER MEMBER    logs in and out in the web UI of the first, and looks at that of the second
//   node login.mjs device URL            lets a command line in, which has printed this address
//
// `tests/tests/e2e/login.rs` starts both and the provider.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { FLAGS, PATIENCE, program } from "./browser.mjs";

const browser = await chromium.launch({ executablePath: program(), args: FLAGS });

/** A browser that has been nowhere yet. */
async function fresh() {
  const context = await browser.newContext();
  context.setDefaultTimeout(PATIENCE);
  // The provider's pages want letters from the internet.
  await context.route((url) => url.hostname !== "127.0.0.1", (route) => route.abort());
  return context.newPage();
}

/** Says at the provider's who it is, and that this is meant. */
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
    assert.ok(!ben.url().includes("code="), "what is good once is not left in the address");

    const page = await fresh();
    await page.goto(`${first}/ui/locks`);
    await page.getByRole("button", { name: "Log in with Example ID" }).click();
    await signIn(page, "anna");
    await page.getByRole("heading", { name: "Locks", exact: true }).waitFor();
    const cookies = await page.context().cookies(first);
    const kept = cookies.find((it) => it.name === "ekiden-token");
    assert.deepEqual([kept.httpOnly, kept.sameSite], [true, "Strict"]);
    assert.ok(kept.expires - Date.now() / 1000 < 12 * 3600 + 60, "as long as the login");
    assert.equal(cookies.find((it) => it.name === "ekiden-login"), undefined);
    // Cookies know no ports: this is the same login at another member.
    await page.goto(`${second}/ui/about`);
    await page.getByText("You are anna@pay.example: deployer of /pay").waitFor();
    await page.getByRole("button", { name: "Log out", exact: true }).click();
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    const answer = await fetch(`${second}/v2/apps`, { headers: { Authorization: `Bearer ${kept.value}` } });
    assert.equal(answer.status, 401, "and the token is good for nothing");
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
