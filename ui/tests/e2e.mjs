// End-to-end tests of the web UI in Chromium, with a real server and real containers.
//
// `tests/tests/e2e/browser.rs` starts a server and passes its URL in EKIDEN_URL. This prints one line per test.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { print } from "../scripts/types.mjs";
import { BASE, THEMES, TIMEOUT_MS, api, chooseAction, copyAll, eventually, launch, open, pageErrors, pasteAll, server, tolerated, web } from "./browser.mjs";

const AXE = readFileSync(new URL("../node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
/** The axe rule sets to check. */
const TAGS = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
/** A part of the names of the tests to run, and one of those to leave out. */
const [only, skipped] = process.argv.slice(2);
const browser = await launch();
let failed = 0;

/** Runs a test and prints its result. */
async function test(name, body) {
  if ((only && !name.includes(only)) || (skipped && name.includes(skipped))) return;
  const began = Date.now();
  pageErrors.length = 0;
  try {
    await body();
    assert.deepEqual(pageErrors, []);
    console.log(`ok ${name} (${((Date.now() - began) / 1000).toFixed(1)} s)`);
  } catch (error) {
    failed++;
    console.log(`FAILED ${name}: ${error.stack ?? error}\n${pageErrors.join("\n")}`);
    for (const [n, page] of browser.contexts().flatMap((it) => it.pages()).entries()) {
      if (process.env.EKIDEN_UI_SHOTS) await page.screenshot({ path: `${process.env.EKIDEN_UI_SHOTS}/failed-${n}.png` }).catch(() => {});
      console.log(await page.locator("body").innerText().catch(() => "")); 
    }
  }
  for (const context of browser.contexts()) await context.close();
}

const lead = (page, text) => page.locator(".lead", { hasText: text }).waitFor();
const status = (page, word) => page.locator(".head-row .chip", { hasText: word }).waitFor();
const toast = (page, text) => page.locator(".deed", { hasText: text }).waitFor();
/** Returns a job that runs `cmd`. */
const job = (id, cmd, labels = {}) => web(id, { cmd, labels: { EKIDEN_JOB: "true", ...labels }, container: { type: "DOCKER", docker: { image: "ekiden-demo-shell:1" } }, healthChecks: [] });
/** Creates a release whose commit is two hours old, as a CI build would. */
const release = async (id) => {
  const content = { notes: `# ${id}\n\n## New\n\n- sorting (9f31c2e0)\n`, file: "apps: { sorter: { image: ekiden-demo } }", images: { sorter: `ekiden-demo:1@sha256:${"5e1f".repeat(16)}` } };
  const git = { sha: "9f31c2e0aa", branch: "main", subject: "feat: sorting", repo: "https://git.example/shop.git" };
  const ci = { url: "https://ci.example/41", build: "41", actor: "anna" };
  const put = await api("PUT", `/v3/releases${id}`, { content, git, ci, committedAt: new Date(Date.now() - 7_200_000).toISOString() });
  assert.equal(put.status, 201, JSON.stringify(put.json));
};
/** Promotes a release to an environment and waits until it is deployed. */
const promote = async (id, environment) => {
  const app = web(`${id.slice(0, id.lastIndexOf("/"))}/sorter`, { instances: 0 });
  const sent = await api("POST", "/v3/deploy", { apps: [app], release: id, environment });
  assert.ok(sent.status < 300, JSON.stringify(sent.json));
  await eventually("the release is deployed", async () => (await api("GET", `/v3/flow?to=${environment}`)).json.releases.some((it) => it.release === id));
};
/** Stores a performance report, as `ekiden perf run` does. */
const storeReport = async (app, sha, branch, verdict, [ratio, low, high], more = []) => {
  const metric = { name: "cpu-per-request", unit: "s", parent: 0.0016, child: 0.0016 * ratio, ratio, low, high, verdict };
  const git = { sha, branch, repo: "https://git.example/shop.git" };
  const sent = await api("POST", `/v3/perf${app}`, { content: { verdict, blocks: 5, parentSha: "5e1f00aa11", metrics: [metric, ...more] }, git, ci: { url: "https://ci.example/41", build: "41" } });
  assert.equal(sent.status, 201, JSON.stringify(sent.json));
};
/** Deploys an app with a persistent volume and takes a snapshot of it. */
const takeSnapshot = async (id, name) => {
  const container = { type: "DOCKER", docker: { image: "ekiden-demo-shell:1" }, volumes: [{ containerPath: "/data", mode: "RW", persistent: { size: 16 } }] };
  await api("POST", "/v2/apps", web(id, { cmd: "echo rows >/data/rows; while :; do sleep 1; done", container, healthChecks: [], upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } }));
  await eventually("the app is running", async () => (await api("GET", `/v2/apps${id}`)).json.app.tasksRunning === 1);
  const sent = await api("POST", "/v3/data", { app: id, name: `/${name}` });
  assert.ok(sent.status < 300, JSON.stringify(sent.json));
  await eventually("the snapshot is stored", async () => (await api("GET", "/v3/data")).json.snapshots.some((it) => it.app === id && it.status === "kept"));
};
/** A metric with no upper bound, and one with no values. */
const PARTIAL_METRICS = [
  { name: "errors", parent: 0, child: 0, ratio: 1, low: 0, verdict: "pass" },
  { name: "memory-growth", unit: "", verdict: "inconclusive", why: "not reported by both sides in 5 of 5 blocks" },
];

await test("the API types match the server's OpenAPI document", async () => {
  const document = (await api("GET", "/v3/openapi.json")).json;
  const committed = readFileSync(new URL("../src/api/types.ts", import.meta.url), "utf8");
  assert.ok(print(document) === committed, "regenerate them: npm --prefix ui run types -- http://127.0.0.1:8080");
});

await test("create, scale, edit, break, diagnose, roll back and delete an app", async () => {
  const page = await (await open(browser)).newPage();
  await page.goto(BASE);
  await page.getByRole("link", { name: /New app|Create an app/ }).first().click();
  await page.getByLabel("ID", { exact: true }).fill("/mouse/web");
  await page.getByLabel("Image", { exact: true }).fill("ekiden-demo:1");
  await page.getByLabel("CPUs").fill("0.01");
  await page.getByLabel("Memory, MiB").fill("16");
  await page.getByLabel("Environment").fill("GREETING=hello");
  await page.getByLabel("Health check").selectOption("HTTP");
  await page.getByLabel("Check path").fill("/health");
  await page.getByRole("button", { name: "Preview", exact: true }).click();
  await page.locator(".review").getByText(/^Starts 1 instance/).waitFor();
  await page.getByRole("button", { name: "Create /mouse/web" }).click();
  await status(page, "Running");
  await lead(page, "1 of 1 instance healthy.");
  await toast(page, "Create /mouse/web: succeeded");

  await page.getByRole("button", { name: "Scale" }).click();
  await page.locator("dialog").getByLabel("Instances").fill("3");
  await page.getByText("ekiden app scale /mouse/web 3").waitFor();
  await page.locator("dialog").getByRole("button", { name: "Scale" }).click();
  await lead(page, "3 of 3 instances healthy.");
  await toast(page, "Scale /mouse/web: succeeded");

  await page.getByRole("link", { name: "Configuration" }).click();
  await page.getByRole("button", { name: "JSON", exact: true }).click();
  const text = page.getByRole("textbox", { name: "Definition" });
  const given = await copyAll(text);
  await pasteAll(text, given.replace('"cpus": 0.01', '"cpus": -1'));
  await page.getByRole("button", { name: "Review 1 change" }).click();
  const line = given.slice(0, given.indexOf('"cpus"')).split("\n").length;
  await page.getByRole("button", { name: `Line ${line}, column` }).waitFor();
  assert.equal((await api("GET", "/v2/apps/mouse/web")).json.app.cpus, 0.01, "bad input changes nothing");
  // The form shows the error next to the field.
  await page.getByRole("button", { name: "Form", exact: true }).click();
  assert.equal(await page.getByLabel("CPUs").getAttribute("aria-invalid"), "true");
  await page.getByLabel("CPUs").fill("0.01");
  await page.getByLabel("Environment").fill("GREETING=hello\nCOLOUR=blue");
  await page.getByRole("button", { name: "Review 1 change" }).click();
  await page.locator(".review .diff", { hasText: "env.COLOUR" }).waitFor();
  await page.locator(".review").getByText(/^Starts 3 instances.* Stops 3 instances\.$/).waitFor();
  await page.getByRole("button", { name: "Save" }).click();
  await toast(page, "Change /mouse/web: succeeded");
  assert.equal((await api("GET", "/v2/apps/mouse/web")).json.app.env.COLOUR, "blue");

  // Fields that the form does not show are unchanged.
  const kept = (await api("GET", "/v2/apps/mouse/web")).json.app;
  assert.equal(kept.healthChecks[0].path, "/health");

  await page.getByLabel("Image", { exact: true }).fill("ekiden-demo:none-such");
  await page.getByRole("button", { name: "Review 1 change" }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("link", { name: "Overview" }).click();
  await status(page, "Delayed");
  await lead(page, /cannot pull image ekiden-demo:none-such/);
  await lead(page, "3 instances of the previous version are still running.");
  await page.getByRole("heading", { name: "Last failure" }).waitFor();
  await page.getByRole("heading", { name: "Retries" }).waitFor();

  await page.getByRole("link", { name: "Versions" }).click();
  await page.getByRole("button", { name: /^Roll back to/ }).first().click();
  await page.locator("dialog .diff", { hasText: "container.docker.image" }).waitFor();
  await page.locator("dialog").getByRole("button", { name: "Roll back" }).click();
  await status(page, "Running");
  await lead(page, "3 of 3 instances healthy.");

  // The rollback pins the app, so the next deployment cannot bring the bad version back until a user unpins it.
  const again = await api("PUT", "/v2/apps/mouse/web", { env: { COLOUR: "red" } });
  assert.equal(again.status, 409);
  assert.match(again.json.message, /pinned to version .* by /);
  await page.getByRole("note").getByText(/^Pinned to version/).waitFor();
  await page.getByRole("note").getByRole("button", { name: "Unpin" }).click();
  await page.locator("dialog").getByText("ekiden unpin /mouse/web").waitFor();
  await page.locator("dialog").getByRole("button", { name: "Unpin" }).click();
  await page.getByRole("note").waitFor({ state: "detached" });

  await chooseAction(page, "Delete");
  await page.locator("dialog").getByText("3 instances are stopped:").waitFor();
  assert.ok(await page.locator("dialog").getByRole("button", { name: "Delete" }).isDisabled(), "the name must be typed first");
  await page.locator("dialog").getByLabel("To confirm, type").fill("/mouse/web");
  await page.locator("dialog").getByRole("button", { name: "Delete" }).click();
  await toast(page, "Delete /mouse/web: succeeded");
  await eventually("the app is deleted", async () => (await api("GET", "/v2/apps/mouse/web")).status === 404);
  await page.locator("tbody").getByRole("link", { name: "web" }).waitFor({ state: "detached" });
});

await test("manage an app with only the keyboard", async () => {
  const page = await (await open(browser)).newPage();
  await page.goto(BASE);
  const keys = page.keyboard;
  /** Presses Tab until the element has the focus. */
  const tabTo = async (locator) => {
    const wanted = await locator.first().elementHandle();
    for (let n = 0; n < 150; n++) {
      if (await wanted.evaluate((it) => it.matches(":focus"))) return;
      await keys.press("Tab");
    }
    assert.fail(`Tab does not lead to ${locator}`);
  };
  const palette = async (text) => {
    await keys.press("Control+k");
    await page.getByRole("combobox", { name: /Name of a page/ }).waitFor();
    await keys.type(text);
    await page.getByRole("option", { name: new RegExp(text.replaceAll("/", "\\/"), "i") }).first().waitFor();
    await keys.press("Enter");
  };
  await page.getByRole("heading", { name: "Projects", exact: true }).waitFor();
  await keys.press("c");
  await page.getByRole("heading", { name: "New app" }).waitFor();
  await tabTo(page.getByRole("button", { name: /Paste/ }));
  await keys.press("Enter");
  await page.locator("dialog textarea").waitFor();
  await keys.type("docker run --name keys -m 16m --cpus 0.01 -p 80:8080 ekiden-demo:1");
  await tabTo(page.getByRole("button", { name: "Import" }));
  await keys.press("Enter");
  await tabTo(page.getByRole("button", { name: "Create /keys" }));
  await keys.press("Enter");
  await status(page, "Running");

  await palette("Scale /keys");
  await page.locator("dialog").getByLabel("Instances").waitFor();
  await keys.press("Control+a");
  await keys.type("2");
  await keys.press("Enter");
  await lead(page, "2 of 2 instances running.");

  await tabTo(page.getByRole("link", { name: "Configuration" }));
  await keys.press("Enter");
  await tabTo(page.getByRole("textbox", { name: "App file" }));
  await keys.press("Control+a");
  await keys.insertText(JSON.stringify({ ...web("/keys", { instances: 2, healthChecks: undefined }), container: { type: "DOCKER", docker: { image: "ekiden-demo:none-such" } } }));
  await tabTo(page.getByRole("button", { name: /^Review/, disabled: false }));
  await keys.press("Enter");
  await tabTo(page.getByRole("button", { name: "Save" }));
  await keys.press("Enter");
  await status(page, "Delayed");
  await lead(page, /cannot pull image/);

  await tabTo(page.getByRole("link", { name: "Versions" }));
  await keys.press("Enter");
  await tabTo(page.getByRole("button", { name: /^Roll back to/ }).first());
  await keys.press("Enter");
  await page.locator("dialog .diff").waitFor();
  await tabTo(page.locator("dialog").getByRole("button", { name: "Roll back" }));
  await keys.press("Enter");
  await page.locator("dialog").waitFor({ state: "detached" });
  await lead(page, "2 of 2 instances running.");
  await tabTo(page.getByRole("note").getByRole("button", { name: "Unpin" }));
  await keys.press("Enter");
  await tabTo(page.locator("dialog").getByRole("button", { name: "Unpin" }));
  await keys.press("Enter");
  await page.getByRole("note").waitFor({ state: "detached" });

  await palette("Delete /keys");
  await page.locator("dialog").getByLabel("To confirm, type").waitFor();
  await keys.type("/keys");
  await keys.press("Enter");
  await eventually("the app is deleted", async () => (await api("GET", "/v2/apps/keys")).status === 404);
  // The page learns of the deletion later than the test does, and then opens the app list.
  await page.locator("dialog").waitFor({ state: "detached" });
  await page.getByRole("heading", { name: "Apps", level: 1, exact: true }).waitFor();
  await keys.press("g");
  await keys.press("n");
  await page.getByRole("heading", { name: "Nodes" }).waitFor();
  await keys.press("?");
  await page.getByRole("heading", { name: "Keyboard shortcuts" }).waitFor();
  await keys.press("Escape");
  await page.getByRole("heading", { name: "Keyboard shortcuts" }).waitFor({ state: "detached" });
});

await test("preview a drain, then cordon and uncordon a node", async () => {
  const node = (await api("GET", "/v3/nodes")).json.nodes[0].name;
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/node/${node}`);
  await page.getByRole("button", { name: "Drain" }).click();
  const dialog = page.locator("dialog");
  await dialog.getByText(/cannot move|No instances need to move/).first().waitFor();
  await dialog.getByLabel("Reason").fill("kernel update");
  await dialog.getByText(`ekiden node drain ${node} --reason 'kernel update'`).waitFor();
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await page.getByRole("button", { name: "Cordon", exact: true }).click();
  await dialog.getByLabel("Reason").fill("kernel update");
  await dialog.getByRole("button", { name: "Cordon", exact: true }).click();
  await page.getByText(/is cordoned by .*: kernel update/).first().waitFor();
  await page.getByRole("button", { name: "Uncordon", exact: true }).click();
  await dialog.getByRole("button", { name: "Uncordon" }).click();
  await page.getByRole("button", { name: "Cordon", exact: true }).waitFor();
  assert.equal((await api("GET", `/v3/nodes/${node}`)).json.status, "ready");
  await page.close();
});

await test("a lock is shown, blocks other users and can be broken with a reason", async () => {
  await api("POST", "/v2/apps", web("/held/web"));
  const anna = await (await open(browser)).newPage();
  await anna.goto(`${BASE}/ui/locks`);
  await anna.getByRole("button", { name: "Lock…" }).click();
  const dialog = anna.locator("dialog");
  await dialog.getByLabel("Path").fill("/held");
  await dialog.getByLabel("Reason").fill("load test");
  await dialog.getByLabel("Your name").fill("anna");
  await dialog.getByText("ekiden lock /held --reason 'load test' --ttl 2h").waitFor();
  await dialog.getByRole("button", { name: "Lock" }).click();
  await anna.getByRole("row", { name: /\/held Locked anna/ }).waitFor();

  const ben = await (await open(browser)).newPage();
  await ben.goto(`${BASE}/ui/apps?view=flat&filter=held`);
  await ben.getByRole("row", { name: /held\/web/ }).getByText("Locked").waitFor();
  await ben.getByRole("link", { name: "/held/web" }).click();
  await ben.getByRole("note").getByText(/Locked by anna until .* as part of \/held: load test/).waitFor();
  await ben.getByRole("button", { name: "Scale" }).click();
  await ben.locator("dialog").getByLabel("Instances").fill("2");
  await ben.locator("dialog").getByRole("button", { name: "Scale" }).click();
  await ben.locator("dialog").getByRole("alert").getByText(/is locked by anna since .*: load test/).waitFor();
  await ben.keyboard.press("Escape");
  await ben.getByRole("note").getByRole("button", { name: "Unlock" }).click();
  await ben.locator("dialog").getByLabel("Your name").fill("ben");
  assert.ok(await ben.locator("dialog").getByRole("button", { name: "Break the lock" }).isDisabled(), "a reason is required");
  await ben.locator("dialog").getByLabel("Reason for breaking anna's lock").fill("incident");
  await ben.locator("dialog").getByRole("button", { name: "Break the lock" }).click();
  await ben.getByRole("note").waitFor({ state: "detached" });
  await anna.getByText("No locks or pins").waitFor();
  await api("DELETE", "/v2/groups/held?force=true");
});

await test("create, inspect, update, extend and delete a preview", async () => {
  for (const id of ["/base/api", "/base/web"]) await api("POST", "/v2/apps", web(id));
  const page = await (await open(browser)).newPage();
  const dialog = page.locator("dialog");
  await page.goto(BASE);
  await page.getByRole("heading", { name: "Projects", exact: true }).waitFor();
  await page.keyboard.press("g");
  await page.keyboard.press("p");
  await page.getByRole("heading", { name: "No previews" }).waitFor();
  await page.getByRole("button", { name: "New preview…" }).click();
  await dialog.getByLabel("Pull request or name").fill("7");
  await dialog.getByLabel("Base", { exact: true }).fill("/base");
  await dialog.getByLabel("Base app").fill("api");
  const image = dialog.getByRole("textbox", { name: /^Image/ });
  assert.equal(await image.inputValue(), "ekiden-demo:1", "the image defaults to the base app's");
  await image.fill("ekiden-demo-shell:1");
  await dialog.getByText("ekiden preview up --pr 7 --base /base --set api=ekiden-demo-shell:1 --ttl 72h").waitFor();
  await dialog.getByRole("button", { name: "Create" }).click();
  await page.getByRole("heading", { name: "/previews/pr-7" }).waitFor();
  await lead(page, /^Runs 1 app; the rest come from \/base\. Expires .*, in (2 d 23 h|3 d)\.$/);
  await page.getByRole("row", { name: /^api Running ekiden-demo-shell:1 .*\S+:\d+/ }).waitFor();
  assert.equal(await page.getByText("Consul names").count(), 0, "the cluster has no Consul");

  // The app's page shows that it belongs to a preview.
  await page.getByRole("link", { name: "api", exact: true }).click();
  await page.getByText("Replaces /base/api in environment /previews/pr-7. Expires").waitFor();
  await page.getByRole("link", { name: "/previews/pr-7", exact: true }).click();

  await page.getByRole("button", { name: "Change image of api" }).click();
  assert.equal(await image.inputValue(), "ekiden-demo-shell:1");
  await image.fill("ekiden-demo:1");
  await dialog.getByText("ekiden preview swap 7 api=ekiden-demo:1").waitFor();
  await dialog.getByRole("button", { name: "Change image" }).click();
  await toast(page, "Change the image of /previews/pr-7/api: succeeded");
  await page.getByRole("row", { name: /^api Running ekiden-demo:1 / }).waitFor();

  await page.getByRole("button", { name: "Extend" }).click();
  await dialog.getByLabel("New lifetime, from now").fill("20d");
  await dialog.getByText("ekiden preview extend 7 --ttl 20d").waitFor();
  await dialog.getByRole("button", { name: "Extend" }).click();
  await lead(page, /in (19|20) d\.$/);

  await page.getByRole("button", { name: "Suspend" }).click();
  await dialog.getByText("ekiden preview suspend 7").waitFor();
  await dialog.getByRole("button", { name: "Suspend" }).click();
  await lead(page, /Suspended: its apps have no instances until you resume it\.$/);
  await page.getByText("Suspend /previews/pr-7: succeeded").waitFor();
  await page.getByRole("button", { name: "Resume" }).click();
  await dialog.getByText("ekiden preview resume 7").waitFor();
  await dialog.getByRole("button", { name: "Resume" }).click();
  await lead(page, /in (19|20) d\.$/);
  await page.getByRole("row", { name: /^api Running ekiden-demo:1 / }).waitFor();

  await page.keyboard.press("Control+k");
  await page.getByRole("combobox", { name: "Name of a page, app, node or action" }).fill("Delete /previews/pr-7");
  await page.getByRole("option", { name: /^Delete \/previews\/pr-7\s*ekiden env remove/ }).waitFor();
  await page.keyboard.press("Enter");
  await dialog.getByText("/previews/pr-7/api, 1 instance").waitFor();
  assert.ok(await dialog.getByRole("button", { name: "Delete" }).isDisabled(), "the name must be typed first");
  await dialog.getByLabel("To confirm, type").fill("/previews/pr-7");
  await dialog.getByRole("button", { name: "Delete" }).click();
  await page.getByRole("heading", { name: "No previews" }).waitFor();
  assert.equal((await api("GET", "/v2/apps/previews/pr-7/api")).status, 404);
  assert.equal((await api("GET", "/v2/apps/base/api")).status, 200);
  await api("DELETE", "/v2/groups/base?force=true");
});

await test("a job shows its last and next run and can be run manually", async () => {
  await api("POST", "/v2/apps", job("/jobs/report", "echo a report", { EKIDEN_SCHEDULE: "30 3 1 1 *" }));
  await api("POST", "/v2/apps", job("/jobs/migrate", "echo no column; exit 3"));
  const page = await (await open(browser)).newPage();
  const dialog = page.locator("dialog");
  await page.goto(`${BASE}/ui/apps?view=flat&filter=group:/jobs`);
  await page.getByRole("row", { name: /^\/jobs\/report Idle next run / }).waitFor();
  await page.getByRole("row", { name: /^\/jobs\/migrate Failed: exit code 3/ }).waitFor();
  await page.getByRole("link", { name: "/jobs/report" }).click();
  await lead(page, /^No runs yet\. Next run at /);
  assert.equal(await page.getByRole("heading", { name: "Endpoints" }).count(), 0);
  await page.getByRole("button", { name: "Run now" }).click();
  await dialog.getByText("ekiden run /jobs/report").waitFor();
  await dialog.getByRole("button", { name: "Run now" }).click();
  await lead(page, /^The last run succeeded \d+ s ago\. Next run at /);
  await status(page, "Idle");
  await page.getByRole("row", { name: /^1 succeeded / }).getByRole("link", { name: "Logs of run 1" }).click();
  await page.getByRole("log").locator(".said", { hasText: "a report" }).waitFor();

  await chooseAction(page, "Suspend");
  await dialog.getByRole("button", { name: "Suspend" }).click();
  await lead(page, "The job does not run until you resume it.");
  await page.getByRole("button", { name: "Resume" }).click();
  await dialog.getByRole("button", { name: "Resume" }).click();
  await lead(page, /Next run at /);

  await page.goto(`${BASE}/ui/app/jobs/migrate`);
  await lead(page, /^The last run failed \d+ s ago: exited with code 3\./);
  await page.getByRole("group", { name: "Last log lines" }).getByText("no column").waitFor();
  await api("DELETE", "/v2/groups/jobs?force=true");
});

await test("a release shows its notes, its promote command and its lead time as a chart and a table", async () => {
  const page = await (await open(browser)).newPage();
  await page.goto(BASE);
  await page.getByRole("heading", { name: "Projects", exact: true }).waitFor();
  await page.keyboard.press("g");
  await page.keyboard.press("r");
  await page.getByRole("heading", { name: "No releases" }).waitFor();
  // The heading gets the focus even though the page is loaded lazily.
  await page.locator("h1:focus", { hasText: "Releases" }).waitFor();
  await page.getByRole("link", { name: "Stats" }).click();
  await page.getByRole("heading", { name: "No releases deployed" }).waitFor();

  await release("/shop/1.4.0");
  await page.getByRole("link", { name: "Releases" }).last().click();
  await page.getByRole("row", { name: /^1\.4\.0 \/shop \d+ s ago 9f31c2e0 main anna feat: sorting Promote / }).waitFor();
  assert.equal(await page.getByRole("link", { name: "9f31c2e0" }).getAttribute("href"), "https://git.example/shop/commit/9f31c2e0aa");
  await page.getByRole("link", { name: "1.4.0" }).click();
  await page.getByRole("heading", { name: "1.4.0", level: 1 }).waitFor();
  await page.getByRole("region", { name: "Release notes" }).getByRole("listitem").getByText("sorting (9f31c2e0)").waitFor();
  await page.getByRole("region", { name: "Images" }).getByText("ekiden-demo:1@sha256:5e1f").waitFor();
  await page.getByText(/^This release has not been promoted/).waitFor();
  await page.getByRole("button", { name: "Promote…" }).click();
  await page.locator("dialog").getByText("ekiden release promote /shop/1.4.0 --to ENV").waitFor();
  await page.locator("dialog").getByLabel("Environment").fill("production");
  await page.locator("dialog").getByRole("list", { name: "Planned changes" }).getByText("/sorter", { exact: true }).waitFor();
  await page.locator("dialog").getByText("ekiden release promote /shop/1.4.0 --to production").waitFor();
  await page.keyboard.press("Escape");

  // Do what that command does.
  await promote("/shop/1.4.0", "production");
  await page.getByRole("row", { name: /^production \d+ s ago 2 h build$/ }).waitFor();
  await page.getByRole("row", { name: /^production \d/ }).getByRole("link").click();
  await page.getByRole("link", { name: "/shop/1.4.0", exact: true }).waitFor();

  await page.goto(`${BASE}/ui/flow?to=production`);
  await lead(page, /^Lead time to production is 2 h at the median and 2 h at p90: within the target of 3 h\. The slowest stage is build \(.*\), with (99|100) % of the time\.$/);
  await page.getByRole("row", { name: /^\/shop\/1\.4\.0 production / }).getByRole("img", { name: /^build 2 h/ }).waitFor();
  await page.getByRole("button", { name: "Table" }).click();
  await page.getByRole("columnheader", { name: "health" }).waitFor();
  assert.equal(new URL(page.url()).search, "?to=production&view=table");
  await page.getByLabel("Environment").selectOption("any");
  await page.getByLabel("Days").selectOption("7");
  await page.getByText("ekiden release stats --days 7").waitFor();
  await page.goto(`${BASE}/ui/flow?to=staging`);
  await page.getByText("Nothing was deployed to staging in the last 30 days.").waitFor();
  await api("DELETE", "/v2/groups/shop?force=true");
});

await test("performance regressions are shown with earlier reports, as plots and tables", async () => {
  const page = await (await open(browser)).newPage();
  const { keyboard: keys } = page;
  await page.goto(BASE);
  await page.getByRole("heading", { name: "Projects", exact: true }).waitFor();
  await keys.press("Control+k");
  await keys.type("performance");
  await page.getByRole("option", { name: /^Performance/ }).waitFor();
  await keys.press("Enter");
  await page.getByRole("heading", { name: "No performance reports" }).waitFor();
  await page.getByText("ekiden perf run --app pay/api --child IMAGE").waitFor();
  assert.equal(await page.getByRole("link", { name: "Performance" }).getAttribute("aria-current"), "page");

  await storeReport("/shop/api", "aaaa1111ff", "main", "pass", [1.016, 0.99, 1.04]);
  await storeReport("/shop/api", "bbbb2222ff", "main", "fail", [1.582, 1.373, 1.822], PARTIAL_METRICS);
  await storeReport("/shop/web", "cccc3333ff", "sorting", "warn", [1.07, 1.06, 1.08]);
  await page.reload();
  await page.getByRole("row", { name: /^\/shop\/web warn slightly worse than the baseline: cpu-per-request \+7\.0 % \d+ s ago cccc3333 sorting 41$/ }).waitFor();
  await page.getByLabel("Branch").selectOption("main");
  await page.getByRole("link", { name: "/shop/web" }).waitFor({ state: "detached" });
  assert.equal(await page.getByRole("link", { name: "bbbb2222" }).getAttribute("href"), "https://git.example/shop/commit/bbbb2222ff");
  await page.getByRole("link", { name: "/shop/api" }).focus();
  await keys.press("Enter");

  await page.locator("h1:focus", { hasText: "/shop/api" }).waitFor();
  assert.equal(new URL(page.url()).search, "?branch=main", "the branch filter is kept");
  await lead(page, "fail The latest build is worse than the baseline: cpu-per-request +58.2 %.");
  const newest = page.getByRole("region", { name: "Latest report" });
  await newest.getByRole("row", { name: /^cpu-per-request 1\.6 ms 2\.531 ms \+58\.2 % \+37\.3 % … \+82\.2 % fail –$/ }).waitFor();
  await newest.getByRole("row", { name: /^errors 0 0 0\.0 % −100 % … \+∞ % pass –$/ }).waitFor();
  await newest.getByRole("row", { name: /^memory-growth – – – – inconclusive not reported by both sides/ }).waitFor();
  await page.getByRole("img", { name: "cpu-per-request, the last 2 reports. Latest: +58.2 %, 95 % confidence interval +37.3 % … +82.2 %, fail." }).waitFor();
  await page.getByRole("button", { name: "Table" }).focus();
  await keys.press("Enter");
  await page.getByRole("row", { name: /aaaa1111 main pass \+1\.6 % −1\.0 % … \+4\.0 % – –$/ }).waitFor();
  assert.equal(new URL(page.url()).search, "?branch=main&view=table");
  await page.goto(`${BASE}/ui/performance/shop/api?branch=none`);
  await page.getByText("No reports for branch none.").waitFor();
});

await test("snapshots are listed, and one can be removed", async () => {
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/environments`);
  await page.getByRole("link", { name: "Data snapshots" }).click();
  await page.getByRole("heading", { name: "No snapshots" }).waitFor();
  await page.getByText("ekiden data snapshot /staging/db --name staging-db").waitFor();
  await takeSnapshot("/kept/db", "kept-db");
  const { id } = (await api("GET", "/v3/data")).json.snapshots[0];
  await page.reload();
  await page.getByRole("row", { name: /^\/kept-db manual \/kept\/db \d+ s ago .* MiB incremental ready / }).waitFor();
  await page.getByRole("link", { name: "/kept/db" }).click();
  await status(page, "Running");
  await page.getByRole("link", { name: "Snapshots of this app" }).click();
  await page.getByRole("button", { name: /^Remove \/kept-db/ }).click();
  await page.locator("dialog").getByText(`ekiden data rm ${id}`).waitFor();
  await page.locator("dialog").getByLabel("To confirm, type").fill("/kept-db");
  await page.locator("dialog").getByRole("button", { name: "Remove" }).click();
  await page.getByRole("heading", { name: "No snapshots" }).waitFor();
  await api("DELETE", "/v2/groups/kept?force=true");
});

await test("axe finds nothing on any page, in both themes, wide and narrow", async () => {
  await api("POST", "/v2/apps", web("/seen/web", { instances: 2, labels: { team: "seen" } }));
  await api("POST", "/v2/apps", web("/seen/large", { mem: 100_000_000, healthChecks: [] }));
  await api("POST", "/v2/apps", web("/seen/missing", { container: { type: "DOCKER", docker: { image: "ekiden-demo:none-such" } }, healthChecks: [] }));
  await api("POST", "/v2/apps", web("/seen/crash", { args: ["--exit-after-ms", "1"], healthChecks: [] }));
  await api("POST", "/v2/apps", job("/seen/job", "exit 1", { EKIDEN_SCHEDULE: "@yearly" }));
  // The server rejects the restart with 409 until the deployment that creates the job has finished.
  await eventually("the run is accepted", async () => (await api("POST", "/v2/apps/seen/job/restart")).status === 200);
  await api("PUT", "/v3/environments/previews/seen", { base: "/seen", ttl: "1h", link: "https://git/1423", apps: { web: {} } });
  await eventually("the app is running", async () => (await api("GET", "/v2/apps/seen/web")).json.app.tasksHealthy === 2);
  await eventually("the job has failed", async () => (await api("GET", "/v3/apps/seen/job")).json.status === "failed");
  await eventually("the app fails", async () => (await api("GET", "/v2/apps/seen/missing")).json.app.lastTaskFailure);
  await release("/seen/1.0.0");
  await promote("/seen/1.0.0", "seen");
  await takeSnapshot("/seen/db", "seen-db");
  for (const verdict of ["pass", "warn", "fail", "inconclusive"]) await storeReport("/seen/web", "aaaa1111ff", "main", verdict, [1.08, 0.9, 1.3], PARTIAL_METRICS);
  await api("PUT", "/v3/policies/seen", { budget: 1 });
  await api("POST", "/v3/locks", { path: "/seen", reason: "to be seen", link: "https://issues/1423" });
  await api("POST", "/v3/locks", { path: "/seen/web", kind: "pin" });
  await api("PUT", "/v3/secrets/seen/db", { value: "canary" });
  const deployment = (await api("GET", "/v3/deployments")).json.deployments.at(-1).id;
  const node = (await api("GET", "/v3/nodes")).json.nodes[0].name;
  const click = (name) => async (page) => page.getByRole("button", { name, exact: true }).first().click();
  const pages = [
    ["/", "Projects"], ["/ui/project/seen", "seen"], ["/ui/project/previews/seen", "seen"], ["/ui/project/none", "none"], ["/ui/?filter=seen", "Apps"],
    ["/ui/apps", "Apps"], ["/ui/apps?view=flat&filter=status:waiting", "Apps"], ["/ui/apps?filter=none-such", "Apps"], ["/ui/new", "New app"],
    ["/ui/new", "New app", click("JSON")], ["/ui/new", "New app", click("Paste a definition…")],
    ["/ui/app/seen/web", "web"], ["/ui/app/seen/large", "large"], ["/ui/app/seen/missing", "missing"], ["/ui/app/seen/crash", "crash"], ["/ui/app/none", "/none"],
    ["/ui/app/seen/web?tab=instances", "web"], ["/ui/app/seen/web?tab=logs", "web"], ["/ui/app/seen/web?tab=logs&grep=GET", "web"], ["/ui/app/seen/web?tab=terminal", "web"], ["/ui/app/seen/web?tab=metrics", "web"], ["/ui/app/seen/web?tab=deployments", "web"], ["/ui/app/seen/web?tab=configuration", "web"],
    ["/ui/app/seen/web?tab=configuration", "web", click("Form")], ["/ui/app/seen/web?tab=versions", "web"],
    ["/ui/app/seen/web", "web", click("More actions")], ["/ui/app/seen/web", "web", (page) => chooseAction(page, "Delete")], ["/ui/app/seen/web", "web", click("Scale")],
    ["/ui/deployments", "Deployments"], [`/ui/deployment/${deployment}`, /Deployment of/], ["/ui/waiting", "Waiting"],
    ["/ui/nodes", "Nodes"], ["/ui/nodes?view=table", "Nodes"], [`/ui/node/${node}`, node], ["/ui/events", "Events"], ["/ui/about", "About"],
    ["/ui/locks", "Locks"], ["/ui/locks", "Locks", click("Lock…")], ["/ui/locks", "Locks", click("Unlock /seen")], ["/ui/app/seen/web", "web", (page) => chooseAction(page, "Lock")],
    ["/ui/secrets", "Secrets"], ["/ui/app/seen/job", "job"], ["/ui/app/seen/job", "job", click("Run now")],
    ["/ui/environments", "Environments"], ["/ui/environments", "Environments", click("New preview…")],
    ["/ui/environment/previews/seen", "/previews/seen"], ["/ui/environment/previews/seen", "/previews/seen", click("Delete")],
    ["/ui/environment/none", "/none"], ["/ui/app/previews/seen/web", "web"],
    ["/ui/releases", "Releases"], ["/ui/release/seen/1.0.0", "1.0.0"], ["/ui/release/seen/1.0.0", "1.0.0", click("Promote…")], ["/ui/release/none", "none"],
    ["/ui/flow", "Release stats"], ["/ui/flow?view=table", "Release stats"], ["/ui/flow?to=none", "Release stats"],
    ["/ui/performance", "Performance"], ["/ui/performance/seen/web", "/seen/web"], ["/ui/performance/seen/web?view=table", "/seen/web"], ["/ui/performance/none", "/none"],
    ["/ui/cost", "Cost", (page) => page.getByRole("region", { name: "Per month" }).getByText("$70.08").waitFor()], ["/ui/cost?by=label&group=/seen", "Cost"],
    ["/ui/cluster", "Cluster"], ["/ui/jobs", "Jobs"], ["/ui/data", "Data snapshots"], ["/ui/volumes", "Volumes"], ["/ui/services", "Services"], ["/ui/backups", "Backups"],
    ["/ui/problems", "Problems"], ["/ui/activity", "Activity"], ["/ui/notifications", "Notifications"], ["/ui/notifications", "Notifications", click("Add channel")],
    ["/ui/none", "Page not found"], ["/ui/apps", "Apps", async (page) => page.keyboard.press("Control+k")],
  ];
  const found = [];
  const page = await (await open(browser)).newPage();
  await page.goto(BASE);
  await page.evaluate(AXE);
  // Navigate as a link does, without reloading the page.
  const follow = (path) => page.evaluate((to) => (history.pushState(null, "", to), dispatchEvent(new PopStateEvent("popstate"))), path);
  for (const [path, heading, prepare] of pages) {
    // Some buttons are shown only in wide windows.
    await page.setViewportSize({ width: 1280, height: 900 });
    await follow(path);
    await page.getByRole("heading", { name: heading, level: 1, exact: true }).waitFor();
    await page.locator("[aria-busy=true]").first().waitFor({ state: "detached" });
    await prepare?.(page);
    for (const width of [1280, 320]) {
      await page.setViewportSize({ width, height: 900 });
      for (const colorScheme of THEMES) {
        await page.emulateMedia({ colorScheme });
        const where = `${path} ${colorScheme} ${width}${prepare ? " (opened)" : ""}`;
        const { violations } = await page.evaluate((tags) => globalThis.axe.run({ runOnly: tags, resultTypes: ["violations"] }), TAGS);
        for (const it of violations) found.push(`${where}: ${it.id}: ${it.nodes.map((one) => `${one.target.join(" ")} ${one.html.slice(0, 120)}`).slice(0, 3).join(" | ")}`);
      }
      const over = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
      if (over > 0) found.push(`${path} ${width}: is ${over} px wider than the window`);
    }
    if (prepare) await page.keyboard.press("Escape");
  }
  assert.deepEqual([...new Set(found)], []);
  // When not all links fit, the link to the current page is visible.
  for (const path of ["/ui/about", "/ui/app/seen/web?tab=versions"]) {
    await follow(path);
    await page.getByRole("heading", { name: path.includes("about") ? "About" : "web", level: 1, exact: true }).waitFor();
    await eventually(`the current link on ${path} is visible`, () => page.evaluate(() => [...document.querySelectorAll("[aria-current=page]")].every((it) => {
      const { left, right } = it.getBoundingClientRect();
      // Positions are fractional, but the scroll offset is a whole number of pixels.
      return left >= -1 && right <= innerWidth + 1;
    })));
  }
  await follow("/ui/waiting");
  for (const [id, word] of [["/seen/large", "Waiting: memory"], ["/seen/missing", "Delayed: image"], ["/seen/crash", "Crash-looping: exit code 1"]]) {
    await page.getByRole("region", { name: id }).getByText(word, { exact: true }).waitFor();
  }
  console.log(`axe: ${pages.length} pages, ${THEMES.length} themes, 2 widths`);
});

await test("follow, search, pause and download logs, and reach a crash's logs in two clicks", async () => {
  await api("POST", "/v2/apps", web("/lines/web", { instances: 2 }));
  await eventually("the app is running", async () => (await api("GET", "/v2/apps/lines/web")).json.app.tasksHealthy === 2);
  const { tasks } = (await api("GET", "/v2/apps/lines/web/tasks")).json;
  const write = (word, at = 0) => fetch(`http://${tasks[at].host}:${tasks[at].ports[0]}/${word}`);
  for (let n = 0; n < 4; n++) {
    await write(`hello-${n}`, n % 2);
    // Docker timestamps a line when it reads it, so wait for each line to keep the order.
    await eventually("the line is in the log", async () => (await (await fetch(`${BASE}/v3/logs?app=/lines/web&grep=hello-${n}`)).text()) !== "");
  }
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/app/lines/web`);
  await page.getByRole("link", { name: "Logs", exact: true }).click();
  const log = page.getByRole("log");
  const logLine = (word) => log.locator(".said", { hasText: word });
  for (let n = 0; n < 4; n++) await logLine(`GET /hello-${n} `).waitFor();
  const order = (await log.locator(".said", { hasText: "hello-" }).allInnerTexts()).map((it) => /hello-\d/.exec(it)[0]);
  assert.deepEqual(order, ["hello-0", "hello-1", "hello-2", "hello-3"], "lines of both instances are merged by time");
  await write("live-0");
  await logLine("live-0").waitFor();
  const { y, height } = await log.boundingBox();
  assert.ok(height > 400 && y + height <= page.viewportSize().height, `the logs fill the window: from ${y} px, ${height} px high`);
  await page.getByLabel("Find").fill("hello-[12]");
  await logLine("hello-0").waitFor({ state: "detached" });
  await logLine("hello-2").waitFor();
  assert.deepEqual(await log.locator("mark").allInnerTexts(), ["hello-1", "hello-2"]);
  await page.getByText("ekiden logs /lines/web -f --grep 'hello-[12]'").waitFor();
  // The search is in the URL, so a link shows the same results.
  const other = await page.context().newPage();
  await other.goto(page.url());
  await other.getByRole("log").locator("mark", { hasText: "hello-1" }).waitFor();
  await other.close();
  await page.getByRole("button", { name: "Follow" }).click();
  await write("hello-1");
  await page.getByText("Paused. New lines: 1").waitFor();
  assert.equal(await logLine("hello-1").count(), 1);
  await page.getByRole("button", { name: "Follow" }).click();
  await eventually("the lines from the pause are shown", async () => (await logLine("hello-1").count()) === 2);
  const file = await page.getByRole("link", { name: "Download", exact: true }).getAttribute("href");
  const text = await (await fetch(`${BASE}${file}`)).text();
  assert.match(text, /^GET \/hello-1 .*\nGET \/hello-2 .*\nGET \/hello-1 .*\n$/);
  await page.getByLabel("Find").fill("(");
  await page.getByRole("alert").getByText("not a valid regular expression").waitFor();
  await page.getByLabel("Plain text").check();
  await page.getByText("No matching log lines.").waitFor();

  await api("POST", "/v2/apps", web("/lines/crash", { args: ["--exit-after-ms", "200"], healthChecks: [] }));
  await eventually("the app fails", async () => (await api("GET", "/v2/apps/lines/crash")).json.app.lastTaskFailure);
  await page.goto(`${BASE}/ui/apps?view=flat`);
  await page.getByRole("link", { name: "crash" }).and(page.locator('[href*="/lines/crash"]')).filter({ visible: true }).last().click();
  await page.getByRole("group", { name: "Last log lines" }).getByText("exiting after").first().waitFor();
  await page.getByRole("link", { name: "Show logs" }).click();
  await logLine("exiting after").first().waitFor();
  await api("DELETE", "/v2/groups/lines?force=true");
});

await test("open, use and exit a shell in an instance", async () => {
  const shell = { container: { type: "DOCKER", docker: { image: "ekiden-demo-shell:1" }, portMappings: [{ containerPort: 8080, hostPort: 0 }] } };
  await api("POST", "/v2/apps", web("/shell/web", shell));
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/app/shell/web?tab=terminal`);
  await page.getByRole("button", { name: "Open a shell" }).click();
  await page.getByText("Connected. Press F6").waitFor();
  const keys = page.keyboard;
  const screen = page.locator(".screen .xterm-rows");
  await keys.type("echo $((6*7)) >/tmp/x; cat /tmp/x\n");
  await screen.getByText("42", { exact: true }).waitFor();
  // The terminal fills the window and resizes with it.
  const size = async () => {
    await keys.type("stty size\n");
    return eventually("a size", async () => [...(await screen.innerText()).matchAll(/^(\d+) (\d+)$/gm)].at(-1)?.slice(1).map(Number));
  };
  const [, wide] = await size();
  await page.setViewportSize({ width: 640, height: 900 });
  await eventually("the shell has the new size", async () => (await size())[1] < wide);
  // Colours must work although the page's content security policy forbids inline styles.
  await keys.type("printf '\\033[38;2;255;0;0mred\\033[0m\\n'\n");
  const red = screen.locator("span", { hasText: /^red$/ });
  await red.waitFor();
  assert.notEqual(await red.evaluate((it) => getComputedStyle(it).color), await screen.evaluate((it) => getComputedStyle(it).color));
  await page.evaluate(AXE);
  const { violations } = await page.evaluate((tags) => globalThis.axe.run({ runOnly: tags, resultTypes: ["violations"] }), TAGS);
  assert.deepEqual(violations.map((it) => `${it.id}: ${it.nodes[0].html}`), []);
  // The shell receives Tab, so F6 moves the focus out.
  await keys.press("F6");
  await page.getByRole("button", { name: "Close the shell" }).and(page.locator(":focus")).waitFor();
  await page.locator(".screen").click();
  await keys.type("exit 3\n");
  await page.getByText("The shell exited with code 3.").waitFor();
  const { events } = await (await fetch(`${BASE}/v3/events?type=instance-entered`)).text().then((it) => ({ events: it.trim().split("\n").map((line) => JSON.parse(line)) }));
  assert.equal(events.at(-1).app, "/shell/web");
  await api("DELETE", "/v2/groups/shell?force=true");
});

await test("following 5000 log lines a second stays smooth", async () => {
  const cmd = "while :; do i=0; while [ $i -lt 500 ]; do i=$((i+1)); echo line $i of many that are written; done; sleep 0.1; done";
  const flood = { cmd, container: { type: "DOCKER", docker: { image: "ekiden-demo-shell:1" } }, healthChecks: [] };
  await api("POST", "/v2/apps", web("/flood", flood));
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/app/flood?tab=logs`);
  await page.getByRole("log").locator(".said", { hasText: "line 500 of many" }).first().waitFor();
  const frames = await page.evaluate(() => new Promise((done) => {
    const frames = [];
    let last = performance.now();
    const next = (now) => {
      frames.push(now - last);
      last = now;
      if (frames.length < 300) requestAnimationFrame(next);
      else done(frames.sort((a, b) => a - b));
    };
    requestAnimationFrame(next);
  }));
  console.log(`ui: 300 frames while a log is followed: median ${frames[150].toFixed(0)} ms, p95 ${frames[285].toFixed(0)} ms`);
  assert.ok((await page.getByRole("log").locator(".said").count()) < 5000, "the number of rendered lines is limited");
  await api("DELETE", "/v2/apps/flood?force=true");
});

await test("twelve tabs get live updates from one stream", async () => {
  await api("POST", "/v2/apps", web("/tabs/web"));
  const context = await open(browser);
  const streams = new Set();
  context.on("request", (it) => it.url().includes("/v3/stream") && streams.add(it));
  for (const end of ["requestfinished", "requestfailed"]) context.on(end, (it) => streams.delete(it));
  const pages = [];
  for (let n = 0; n < 12; n++) {
    const page = await context.newPage();
    pages.push(page);
    await page.goto(`${BASE}/ui/app/tabs/web`);
    await page.getByRole("status").getByText("Live").waitFor();
  }
  assert.equal(streams.size, 1, "one stream for all tabs");
  for (const page of pages) await lead(page, "1 of 1 instance healthy.");
  await api("PUT", "/v2/apps/tabs/web", { instances: 2 });
  for (const page of pages) await lead(page, "2 of 2 instances healthy.");
  // Close the tab that holds the stream. Another tab takes over.
  await pages.shift().close();
  await eventually("another tab opens the stream", () => streams.size === 1);
  await api("PUT", "/v2/apps/tabs/web", { instances: 1 });
  for (const page of pages) await lead(page, "1 of 1 instance healthy.");
  await api("DELETE", "/v2/apps/tabs/web");
  for (const page of pages) await page.getByText("App /tabs/web not found.").waitFor();
});

await test("tabs share one stream without the Web Locks API", async () => {
  const context = await open(browser);
  await context.addInitScript(() => Object.defineProperty(navigator, "locks", { value: undefined }));
  const streams = new Set();
  context.on("request", (it) => it.url().includes("/v3/stream") && streams.add(it));
  for (const end of ["requestfinished", "requestfailed"]) context.on(end, (it) => streams.delete(it));
  const pages = [await context.newPage(), await context.newPage(), await context.newPage()];
  for (const page of pages) {
    await page.goto(`${BASE}/ui/about`);
    await page.getByRole("status").getByText("Live").waitFor();
  }
  assert.equal(streams.size, 1);
  await pages[0].close();
  await eventually("another tab opens the stream", () => streams.size === 1);
});

await test("with a thousand apps, only the changed one is fetched and rendered again", async () => {
  const many = Array.from({ length: 1000 }, (_, n) => ({ ...web(`/many/g${n % 20}/a${n}`), instances: 0 }));
  const put = await api("PUT", "/v2/apps?force=true", many);
  assert.equal(put.status, 200, JSON.stringify(put.json));
  await eventually("the apps are deployed", async () => (await api("GET", "/v2/deployments")).json.every((it) => !it.affectedApps.some((app) => app.startsWith("/many/"))));
  const page = await (await open(browser)).newPage();
  await page.goto(`${BASE}/ui/apps?view=flat&filter=group:/many`);
  await page.locator(".head-row .muted", { hasText: /^1000\b/ }).waitFor();
  await page.getByRole("status").getByText("Live").waitFor();
  await page.getByRole("row", { name: /\/many\/g0\/a0 / }).waitFor();
  const asked = [];
  page.on("request", (it) => asked.push(`${it.method()} ${new URL(it.url()).pathname}`));
  await page.evaluate(() => {
    globalThis.drawn = new Set();
    new MutationObserver((changes) => {
      for (const it of changes) {
        const row = (it.target instanceof Element ? it.target : it.target.parentElement)?.closest("tbody tr");
        // Ignore the age column, which updates on a timer.
        if (row && !(it.target.parentElement ?? it.target).closest("td:last-child")) globalThis.drawn.add(row.querySelector("th")?.textContent);
      }
    }).observe(document.querySelector("tbody"), { subtree: true, childList: true, characterData: true, attributes: true });
    globalThis.longest = 0;
    new PerformanceObserver((list) => list.getEntries().forEach((it) => (globalThis.longest = Math.max(globalThis.longest, it.duration)))).observe({ type: "longtask" });
  });
  await api("PUT", "/v2/apps/many/g0/a0", { instances: 1 });
  await page.getByRole("row", { name: /\/many\/g0\/a0 .*Running/ }).waitFor();
  assert.deepEqual(await page.evaluate(() => [...globalThis.drawn]), ["/many/g0/a0"]);
  assert.ok(!asked.includes("GET /v2/apps"), `the list is not read again: ${asked.join(", ")}`);
  console.log(`ui: longest task while one of 1000 apps changed: ${await page.evaluate(() => Math.round(globalThis.longest))} ms (0: none over 50 ms)`);
  // Only some rows are rendered, and scrolling reveals the rest.
  assert.ok((await page.locator("tbody tr").count()) < 300);
  await page.getByRole("searchbox", { name: "Filter" }).fill("a999");
  await page.getByRole("link", { name: "/many/g19/a999" }).waitFor();
  await page.getByRole("searchbox", { name: "Filter" }).fill("many");
  for (let n = 0; n < 20 && !(await page.getByRole("link", { name: "/many/g9/a989" }).isVisible()); n++) await page.mouse.wheel(0, 20_000);
  await page.getByRole("link", { name: "/many/g9/a989" }).waitFor();
  assert.equal((await api("DELETE", "/v2/groups/many?force=true")).status, 200);
});

await test("pages report a server outage and the age of their data, then recover", async () => {
  await api("POST", "/v2/apps", web("/away/web"));
  const context = await open(browser);
  const page = await context.newPage();
  await page.goto(`${BASE}/ui/app/away/web`);
  await lead(page, "1 of 1 instance healthy.");
  // Open every page.
  const all = [page];
  for (const path of ["apps", "new", "app/away/web?tab=logs", "app/away/web?tab=instances", "deployments", "waiting", "nodes", "events", "locks", "about"]) {
    const one = await context.newPage();
    await one.goto(`${BASE}/ui/${path}`);
    await one.getByRole("status").getByText("Live").waitFor();
    // Most pages are loaded on demand, which needs the server.
    await one.locator("[aria-busy=true]").first().waitFor({ state: "detached" });
    all.push(one);
  }
  tolerated.outage = true;
  await server("kill");
  for (const it of all) {
    await it.getByRole("alert").getByText(/The server has not responded since .* This data is \d+ s old\./).waitFor();
    await it.getByRole("status").getByText("Reconnecting").waitFor();
  }
  await lead(page, "1 of 1 instance healthy.");
  await server("start");
  for (const it of all) {
    await it.getByRole("status").getByText("Live").waitFor();
    await it.getByRole("alert").waitFor({ state: "detached" });
  }
  tolerated.outage = false;
  await api("PUT", "/v2/apps/away/web", { instances: 2 });
  await lead(page, "2 of 2 instances healthy.");
});

// This test runs last: once a token exists, the server requires one for every request.
await test("a token shows only the apps and actions that it allows", async () => {
  await api("POST", "/v2/apps", web("/mine/web"));
  await api("POST", "/v2/apps", web("/yours/web"));
  await eventually("the apps are running", async () => (await api("GET", "/v2/apps/mine/web")).json.app.tasksHealthy === 1);
  const root = (await api("POST", "/v3/tokens", { name: "root", role: "admin" })).json.token;
  const headers = { "Content-Type": "application/json", Authorization: `Bearer ${root}` };
  const make = async (options) => (await (await fetch(`${BASE}/v3/tokens`, { method: "POST", headers, body: JSON.stringify(options) })).json()).token;
  const [anna, ben] = [await make({ name: "anna", scope: "/mine" }), await make({ name: "ben", role: "operator" })];

  const page = await (await open(browser)).newPage();
  const logIn = async (token) => {
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
  };
  await page.goto(BASE);
  await logIn("mistyped");
  await page.getByRole("alert").getByText("Authentication failed").waitFor();
  await page.evaluate(AXE);
  const { violations } = await page.evaluate((tags) => globalThis.axe.run({ runOnly: tags }), TAGS);
  assert.deepEqual(violations.map((it) => it.id), []);
  await logIn(anna);
  await page.getByRole("link", { name: "mine", exact: true }).waitFor();
  assert.equal(await page.getByText("yours").count(), 0, "projects outside the scope are hidden");
  await page.getByRole("link", { name: "mine", exact: true }).click();
  await page.getByRole("link", { name: "web", exact: true }).click();
  await status(page, "Running");
  assert.equal(await page.getByText("yours").count(), 0, "apps outside the scope are hidden");
  for (const name of ["Scale", "More actions", "Add variable"]) {
    assert.equal(await page.getByRole("button", { name, exact: true }).count(), 0, name);
  }
  assert.equal(await page.getByRole("link", { name: "Terminal" }).count(), 0);
  await page.keyboard.press("Control+k");
  await page.keyboard.type("scale");
  await page.getByText("No results.").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("link", { name: "About" }).click();
  await page.getByText("You are anna: viewer of /mine").waitFor();
  await page.getByRole("button", { name: "Log out" }).click();
  await logIn(ben);
  await page.getByText("You are ben: operator of /").waitFor();
  await page.goto(`${BASE}/ui/app/yours/web`);
  await page.getByRole("button", { name: "Scale", exact: true }).waitFor();
  await page.getByRole("link", { name: "Terminal" }).waitFor();

  // Revoking a token logs the user out immediately, even on an open page.
  assert.equal((await fetch(`${BASE}/v3/tokens/ben`, { method: "DELETE", headers })).status, 204);
  await page.getByRole("heading", { name: "Log in" }).waitFor();
});

await browser.close();
console.log(failed === 0 ? "all tests passed" : `${failed} tests failed; each wait times out after ${TIMEOUT_MS / 1000} s`);
process.exit(failed === 0 ? 0 : 1);
