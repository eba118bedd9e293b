// A team's first week in the web UI, with the mouse alone: the keyboard only types into fields. Axe checks each page and dialog.
//
// `tests/tests/e2e/browser.rs` runs this against its own server, which it names in EKIDEN_URL. The steps build on each other.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { BASE, chooseAction, copyAll, copySelection, eventually, launch, open, pageErrors, pasteAll } from "./browser.mjs";

const AXE = readFileSync(new URL("../node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
const IMAGE = "ekiden-demo-shell:1";
/** Instances count as healthy as soon as they run. */
const FAST = "EKIDEN_MIN_LIVE=0";
const IDLE = "trap exit TERM; sleep 999 & wait";

const browser = await launch();
const page = await (await open(browser)).newPage();
const dialog = page.locator("dialog");
const appFile = page.getByRole("textbox", { name: "App file" });
/** @type {Record<string, string>} */
const tokens = {};

/** @typedef {import("playwright-core").Page | import("playwright-core").Locator} Scope */

/** @type {(scope: Scope, name: string | RegExp) => Promise<void>} */
const click = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
/** @type {(scope: Scope, name: string) => Promise<void>} */
const follow = (scope, name) => scope.getByRole("link", { name, exact: true }).first().click();
/** @type {(scope: Scope, label: string) => import("playwright-core").Locator} */
const field = (scope, label) => scope.getByLabel(label, { exact: true });
/** @type {(name: string) => Promise<void>} */
const menu = (name) => page.getByRole("navigation", { name: "Main" }).getByRole("link", { name }).click();
/** @type {(name: string) => Promise<void>} */
const tab = (name) => follow(page.locator(".tabs"), name);
/** @type {(name: RegExp) => import("playwright-core").Locator} */
const row = (name) => page.getByRole("row", { name }).first();

/** @param {Record<string, string>} values The text for each label. */
async function fill(values) {
  const scope = (await dialog.count()) > 0 ? dialog : page;
  for (const [label, text] of Object.entries(values)) await field(scope, label).fill(text);
}

/** Waits for the notice of an action, and dismisses it. @param {string} text */
async function notice(text) {
  const found = page.locator(".deed", { hasText: text });
  await found.getByRole("button").click();
}

/** Checks the page as it is now. */
async function assertAccessible() {
  await page.locator("[aria-busy=true]").first().waitFor({ state: "detached" });
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(AXE);
  const { violations } = await page.evaluate(() => globalThis.axe.run({ resultTypes: ["violations"] }));
  assert.deepEqual(violations.map((it) => `${it.id}: ${it.nodes[0].html}`), []);
}

/** Checks the open dialog, then confirms it. @param {string} verb */
async function confirm(verb) {
  await assertAccessible();
  await click(dialog, verb);
}

/** Sends a request with the admin's token, as CI would. @type {(method: string, path: string, body?: unknown) => Promise<string>} */
async function request(method, path, body) {
  const headers = { Authorization: `Bearer ${tokens.anna}`, "Content-Type": "application/json" };
  const response = await fetch(`${BASE}${path}`, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
  return text;
}

/** @type {(id: string) => Promise<import("../src/api/types.ts").AppInfo>} */
const stored = async (id) => JSON.parse(await request("GET", `/v2/apps${id}`)).app;
/** @type {(id: string, text: string) => Promise<unknown>} */
const logged = (id, text) => eventually(`${id} logs "${text}"`, async () => (await request("GET", `/v3/logs?app=${id}`)).includes(text));

/** @param {string} name */
async function saveToken(name) {
  await confirm("Create");
  tokens[name] = await dialog.locator(".token code").innerText();
}

/** @param {string} name */
async function switchTo(name) {
  await click(page, /^Account/);
  await click(dialog, "Log out");
  await field(page, "Token").fill(tokens[name]);
  await assertAccessible();
  await click(page, "Log in");
  await page.getByRole("button", { name: `Account: ${name}` }).waitFor();
}

/** @type {Record<string, () => Promise<void>>} */
const steps = {
  async "an admin requires tokens, invites a deployer and sets a quota"() {
    await page.goto(BASE);
    await menu("Access");
    await click(page, "New token");
    await fill({ Name: "anna" });
    await saveToken("anna");
    await Promise.all([page.waitForEvent("load"), click(dialog, "I have saved it")]);
    await row(/^anna \(you\) admin/).waitFor();
    assert.equal((await fetch(`${BASE}/v2/apps`)).status, 401);

    await click(page, "New token");
    await fill({ Name: "ben", Scope: "/shop" });
    await field(dialog, "Role").selectOption("deployer");
    await saveToken("ben");
    await click(dialog, "I have saved it");
    await row(/^ben deployer \/shop/).waitFor();

    await tab("Policies");
    await click(page, "New policy");
    await fill({ Group: "/shop", Instances: "10", "Host volumes": "none" });
    await confirm("Save");
    await page.getByRole("region", { name: "/shop" }).getByText("0 of 10").waitFor();
    assert.deepEqual(JSON.parse(await request("GET", "/v3/policies/shop")).hostVolumes, []);

    await switchTo("ben");
    await page.getByRole("region", { name: "/shop" }).waitFor();
    assert.equal(await page.getByRole("button", { name: /policy/ }).count(), 0, "a deployer cannot change policies");
    assert.deepEqual(await page.locator(".tabs a").allInnerTexts(), ["Policies"]);
  },

  async "a deployer creates an app, and attaches and rotates a secret"() {
    await menu("Apps");
    await follow(page, "New app");
    await field(page, "ID").waitFor();
    await fill({ ID: "/shop/web", Image: IMAGE, Command: `echo "key=$API_KEY"; /demo-app & ${IDLE}`, CPUs: "0.01", "Memory, MiB": "16", "Public host": "shop.localhost", Labels: `${FAST}\nEKIDEN_STOP_DELAY=0` });
    await click(page, "Create /shop/web");
    await notice("Create /shop/web: succeeded");
    await page.getByRole("region", { name: "URLs" }).getByRole("link", { name: "shop.localhost" }).waitFor();
    await menu("Routes");
    await row(/shop\.localhost\S* \/shop\/web/).waitFor();
    await assertAccessible();

    await menu("Secrets");
    await click(page, "New secret");
    await fill({ Path: "/shop/api-key", Value: "first <b>" });
    await confirm("Create");
    await notice("Create secret /shop/api-key: done");
    await click(page, "Attach /shop/api-key");
    await dialog.getByRole("heading", { name: "Attach /shop/api-key to /shop/web" }).waitFor();
    await confirm("Attach");
    await notice("Attach /shop/api-key to /shop/web: succeeded");
    await logged("/shop/web", "key=first <b>");

    await follow(row(/^\/shop\/api-key/), "/shop/web");
    await click(page, "Rotate /shop/api-key");
    await fill({ Value: "second" });
    await click(dialog, "Rotate");
    await notice("Rotate /shop/api-key: succeeded");
    await logged("/shop/web", "key=second");
    await assertAccessible();
  },

  async "a YAML edit breaks the app, the overview names the cause, and a rollback fixes it"() {
    await tab("Configuration");
    const yaml = await copyAll(appFile);
    assert.match(yaml, /^version: 2\nproject: shop\napps:\n {2}web:\n {4}image: /);
    await pasteAll(appFile, yaml.replace("cpus:", "cpsu:"));
    await page.getByRole("listitem").filter({ hasText: "did you mean cpus?" }).getByRole("button", { name: /^Line \d+, column 5$/ }).click();
    assert.equal(await copySelection(appFile), "cpsu");
    await assertAccessible();
    await pasteAll(appFile, yaml.replace(/run: .*/, `run: 'echo "panic: missing STRIPE_KEY"; echo shutting down; exit 2'`).replace("minHealthyTime: 0s", "minHealthyTime: 10m"));
    await click(page, "Review changes");
    await page.locator(".review .diff").waitFor();
    assert.deepEqual(await page.locator(".review .diff .field").allInnerTexts(), ["run", "update.minHealthyTime"]);
    await click(page, "Save");

    await menu("Cluster");
    const problems = page.getByRole("region", { name: "Needs attention" });
    await problems.locator(".cause").getByText("panic: missing STRIPE_KEY").waitFor();
    await assertAccessible();
    await follow(problems, "/shop/web");
    await page.locator(".lead + .cause", { hasText: "panic: missing STRIPE_KEY" }).waitFor();
    await click(page, "Roll back");
    await dialog.getByLabel("Pin the app").uncheck();
    await click(dialog, "Roll back");
    await notice("Change /shop/web: rolled back");
    await notice("Roll back /shop/web: succeeded");
    await tab("Deployments");
    await row(/rolled back replace \/shop\/web cmd changed.* ben/).waitFor();
    await tab("Versions");
    await row(/API_KEY added.* ben attach secret/).waitFor();
    await assertAccessible();
  },

  async "a one-off command runs with the app's secret, and leaves nothing behind"() {
    await chooseAction(page, "Run command");
    await fill({ Command: `sh -c 'echo "<b>$API_KEY"; exit 3'` });
    await confirm("Run");
    await dialog.getByText(/exited with code 3/).waitFor();
    assert.equal(await dialog.getByRole("group", { name: "Output" }).innerText(), "<b>second");
    await confirm("Done");
    await eventually("the temporary group is removed", async () => !(await request("GET", "/v3/environments")).includes("/run-"));
  },

  async "releases that CI built are promoted, with the changes to their app file"() {
    const file = "project: shop/staging\napps: { api: { image: api, instances: 0 } }\nenvironments:\n  staging: {}\n  production: { project: shop/live, defaults: { cpus: 0.02 } }\n";
    for (const [name, image, text] of [["1.0.0", "ekiden-demo:1", file], ["1.1.0", IMAGE, file.replace("image: api", "image: api, mem: 64")]]) {
      await request("PUT", `/v3/releases/shop/staging/${name}`, { content: { notes: "", file: text, images: { api: image } } });
    }
    await menu("Releases");
    await click(page, "Promote /shop/staging/1.0.0");
    await field(dialog, "Environment").selectOption("production");
    await dialog.getByRole("listitem").filter({ hasText: "/shop/live/api" }).getByText("create").waitFor();
    await confirm("Promote");
    await notice("to production: succeeded");
    await row(/^production \/shop\/live 1\.0\.0 succeeded/).waitFor();

    await page.getByRole("link", { name: "1.1.0", exact: true }).click();
    await page.getByRole("region", { name: "Changes" }).getByText("images.api").waitFor();
    await click(page, "Promote…");
    await field(dialog, "Environment").selectOption("production");
    await dialog.locator(".diff").getByText("mem", { exact: true }).waitFor();
    // A change that arrives during the review is not overwritten unseen.
    await request("PATCH", "/v2/apps/shop/live/api", { env: { HOTFIX: "1" } });
    await eventually("the change has finished", async () => (await stored("/shop/live/api")).deployments.length === 0);
    await click(dialog, "Promote");
    await dialog.locator(".diff").getByText(/HOTFIX/).waitFor();
    await confirm("Promote");
    await notice("to production: succeeded");
    const { container, cpus, mem, env } = await stored("/shop/live/api");
    assert.deepEqual([container.docker.image, cpus, mem, env?.HOTFIX], [IMAGE, 0.02, 64, undefined]);
    await menu("Environments");
    await row(/^production \/shop\/live 1\.1\.0 succeeded .* by ben/).waitFor();
    await assertAccessible();
  },

  async "a Compose file is imported, gets a Redis service, and its password is rotated"() {
    await menu("Apps");
    await follow(page, "New app");
    await click(page, "Paste a definition…");
    await dialog.getByRole("textbox").fill(`name: shop\nservices:\n  worker:\n    image: ${IMAGE}\n    cap_drop: [ALL]\n    blkio_config: { weight: 300 }\n`);
    await confirm("Import");
    await page.locator(".notice", { hasText: "blkio_config was skipped" }).waitFor();
    assert.match(await copyAll(appFile), /^ {2}worker:$/m);
    const use = { cache: { type: "redis", image: "ekiden-test-redis:1", cpus: 0.01, mem: 64 } };
    const worker = { image: IMAGE, run: `echo "url=$REDIS_URL"; ${IDLE}`, cpus: 0.01, mem: 16, update: { minHealthyTime: "0s" }, use };
    await pasteAll(appFile, `project: shop\napps:\n  worker: ${JSON.stringify(worker)}\n`);
    await click(page, "Review and deploy…");
    await dialog.getByText("/shop/cache", { exact: true }).waitFor();
    await confirm("Deploy");
    await notice("Deploy 2 apps: succeeded");
    await logged("/shop/worker", "url=redis://");

    await menu("Apps");
    await tab("Services");
    await row(/^\/shop\/cache redis:7 Running \/shop\/worker not scheduled/).waitFor();
    await click(page, "Rotate password of /shop/cache");
    await confirm("Rotate");
    await notice("Rotate password of /shop/cache: succeeded");
    await eventually("the worker has a new password", async () => new Set((await request("GET", "/v3/logs?app=/shop/worker")).match(/url=redis:\S+@/g)).size === 2);
    await assertAccessible();
  },

  async "a scheduled job is created and run"() {
    await menu("Apps");
    await tab("Jobs");
    await follow(page, "New job");
    await field(page, "Schedule").waitFor();
    await fill({ ID: "/shop/report", Image: IMAGE, Command: "echo a report", Schedule: "30 3 1 1 *", CPUs: "0.01", "Memory, MiB": "16" });
    await click(page, "Create /shop/report");
    await notice("Create /shop/report: succeeded");
    await menu("Apps");
    await tab("Jobs");
    await click(page, "Run now: /shop/report");
    await click(dialog, "Run now");
    await notice("Run /shop/report now: succeeded");
    await row(/^\/shop\/report Idle 30 3 1 1 \* UTC succeeded/).waitFor();
    await assertAccessible();
  },

  async "a database is restored from a snapshot"() {
    // Each start appends a row, so the row count shows which data an instance has.
    const command = `echo row >>/data/rows; echo "rows=$(wc -l </data/rows)"; ${IDLE}`;
    await menu("Apps");
    await follow(page, "New app");
    await field(page, "ID").waitFor();
    await fill({ ID: "/shop/db", Image: IMAGE, Command: command, "Container ports": "", "Persistent volumes": "/data 16", CPUs: "0.01", "Memory, MiB": "16", Labels: FAST });
    await click(page, "Create /shop/db");
    await notice("Create /shop/db: succeeded");
    await logged("/shop/db", "rows=1");
    await click(page, "Take snapshot");
    await confirm("Take snapshot");
    await notice("Take a snapshot of /shop/db: succeeded");
    await row(/^\/shop\/db .* ready/).waitFor();
    assert.equal(await page.getByRole("button", { name: /^Remove/ }).count(), 0, "only operators can remove snapshots");

    await request("POST", "/v2/apps/shop/db/restart");
    await logged("/shop/db", "rows=2");
    await eventually("the restart has finished", async () => (await stored("/shop/db")).deployments.length === 0);
    await click(page, /^Restore \/shop\/db/);
    await dialog.getByLabel("To confirm, type").fill("/shop/db");
    await confirm("Replace data");
    await notice("Restore /shop/db: succeeded");
    await page.getByRole("region", { name: "Activity" }).getByRole("listitem").filter({ hasText: /^succeeded.*import/i }).waitFor();
    await row(/retained/).waitFor();
    const [{ id }] = (await stored("/shop/db")).tasks;
    const output = await eventually("the restored instance logs", () => request("GET", `/v3/logs?app=/shop/db&instance=${id}`));
    assert.match(output, /rows=2/, "it started with the one row of the snapshot");
  },

  async "backups are scheduled"() {
    await click(page, "Schedule backups");
    await field(dialog, "Frequency").selectOption("Every hour");
    await fill({ "Time zone": "Europe/Berlin", "Backups to keep": "3" });
    await confirm("Save");
    await notice("Schedule backups of /shop/db: succeeded");
    await page.getByRole("region", { name: "Backups" }).getByText("Every hour (Europe/Berlin), keeping 3 backups").waitFor();
    await menu("Volumes");
    await tab("Backups");
    await row(/^\/shop\/db .* Every hour/).waitFor();
    await assertAccessible();
  },

  async "the admin reads the audit log and revokes a token"() {
    await switchTo("anna");
    await menu("Access");
    await tab("Audit log");
    await field(page, "Filter").fill("secret");
    await row(/^Set secret \/shop\/api-key .* ben .* accepted/).waitFor();
    assert.doesNotMatch(await request("GET", "/v3/audit"), /convert/, "a conversion changes nothing");
    await assertAccessible();
    await tab("Tokens");
    await click(page, "Revoke ben");
    await dialog.getByLabel("To confirm, type").fill("ben");
    await click(dialog, "Revoke");
    await row(/^ben/).waitFor({ state: "detached" });
    assert.equal((await fetch(`${BASE}/v2/apps`, { headers: { Authorization: `Bearer ${tokens.ben}` } })).status, 401);
  },
};

try {
  for (const [name, step] of Object.entries(steps)) {
    const began = Date.now();
    await step();
    assert.deepEqual(pageErrors, []);
    console.log(`ok ${name} (${((Date.now() - began) / 1000).toFixed(1)} s)`);
  }
} catch (error) {
  console.log(`FAILED ${error.stack ?? error}\n${pageErrors.join("\n")}\n${await page.locator("body").innerText().catch(() => "")}`);
  process.exitCode = 1;
} finally {
  await browser.close();
}
process.exit();
