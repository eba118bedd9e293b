// Tests in Chromium of problems, operations and notification channels.
//
// `tests/tests/e2e/browser.rs` runs this against its own server, which it names in EKIDEN_URL.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { BASE, eventually, tolerated } from "./browser.mjs";
import { IMAGE, app, assertAccessible, browserTest, button, field, request, settled, stored } from "./cases.mjs";

const MARKUP = "<img src=x onerror=alert(1)> **known**";

const region = (page, name) => page.getByRole("region", { name, exact: true });
const notice = (page, hasText) => page.locator(".deed", { hasText }).waitFor();
const chip = (page, hasText) => page.locator(".head-row .chip", { hasText }).waitFor();
const mutes = async () => (await request("GET", "/v3/problems")).mutes;

browserTest("a problem shows its effect and runbook, and is muted and unmuted with the keyboard", async (page, dialog) => {
  await request("POST", "/v2/apps", app("/muting/large", { mem: 100_000_000 }));
  await page.goto(`${BASE}/ui/project/muting`);
  await chip(page, "1 problem");
  await page.getByText("1 effect on /muting/large").press("Enter");
  await page.getByText("/muting/large has no healthy instance").waitFor();
  await button(page, "Runbook for app-waiting").press("Enter");
  await dialog.getByRole("heading", { name: "Diagnose" }).waitFor();
  await assertAccessible(page);
  await page.keyboard.press("Escape");

  await button(page, "Mute app-waiting of /muting/large").press("Enter");
  assert.ok(await button(dialog, "Mute").isDisabled(), "a mute needs a reason");
  await page.keyboard.type(MARKUP);
  await page.keyboard.press("Enter");
  await chip(page, /muted|Not checked/);
  await page.goto(`${BASE}/ui/problems`);
  await region(page, "Muted").getByText(MARKUP).first().waitFor();
  await assertAccessible(page);
  await button(page, "Unmute app-waiting of /muting/large").press("Enter");
  await button(dialog, "Unmute").press("Enter");

  await button(region(page, "Needs attention"), "Mute app-waiting of /muting/large").click();
  assert.deepEqual(await mutes(), []);
  await field(dialog, "Reason").fill("a larger node is ordered");
  await field(dialog, "Duration").selectOption("Until a time…");
  await dialog.getByLabel(/^Until/).fill("2020-01-01T09:30");
  await dialog.getByText("Enter a time in the future.").waitFor();
  await assertAccessible(page);
  const until = `${new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 10)}T09:30`;
  await dialog.getByLabel(/^Until/).fill(until);
  await button(dialog, "Mute").click();
  await region(page, "Muted").waitFor();
  assert.deepEqual((await mutes()).map((mute) => mute.until), [new Date(until).toISOString()]);
  await request("DELETE", "/v2/apps/muting/large?force=true");
  await button(region(page, "Other mutes"), "Unmute app-waiting of /muting/large").waitFor();
});

browserTest("a fix is a button, and one that can lose data needs a typed name and a current offer", async (page, dialog) => {
  await request("PUT", "/v3/secrets/fixing/key", { value: "old" });
  await request("POST", "/v2/apps", app("/fixing/web", { secrets: { key: { source: "/fixing/key" } }, env: { KEY: { secret: "key" } } }));
  await settled("/fixing/web");
  await request("PUT", "/v3/secrets/fixing/key", { value: "new" });

  // The server offers its destructive fixes only as commands, so the browser gets this one with the flag set.
  await page.route("**/v3/problems", async (route) => {
    const list = JSON.stringify(await request("GET", "/v3/problems"));
    await route.fulfill({ body: list.replaceAll('"canLoseData":false', '"canLoseData":true') }).catch(() => {});
  });
  await page.goto(`${BASE}/ui/problems?filter=fixing`);
  await button(page, "Restart: /fixing/web").click();
  await dialog.getByText("This can lose data").waitFor();
  assert.ok(await button(dialog, "Restart").isDisabled());
  await dialog.getByLabel("To confirm, type").fill("/fixing/web");
  await button(dialog, "Restart").click({ trial: true });
  await request("POST", "/v2/apps/fixing/web/restart");
  await dialog.getByText("The server no longer offers this fix.").waitFor();
  assert.ok(await button(dialog, "Restart").isDisabled());
  await page.unrouteAll({ behavior: "wait" });

  await settled("/fixing/web");
  await request("PUT", "/v3/secrets/fixing/key", { value: "newer" });
  await page.reload();
  await button(page, "Restart: /fixing/web").click();
  await button(dialog, "Restart").click();
  await notice(page, "Restart: /fixing/web: succeeded");
  await page.getByText("No problem matches the filter.").waitFor();
});

browserTest("nothing is green while the list cannot be read", async (page) => {
  await request("POST", "/v2/apps", app("/unread/web"));
  await page.goto(`${BASE}/ui/project/unread`);
  await chip(page, "Healthy");
  tolerated.outage = true;
  await page.route("**/v3/problems", (route) => route.abort());
  await chip(page, "Not checked");
  for (const path of ["project/unread", "projects", "apps", "app/unread/web", "cluster", "problems"]) {
    await page.goto(`${BASE}/ui/${path}`);
    await page.getByText("Cannot check for problems").waitFor();
    await assertAccessible(page);
    assert.equal(await page.locator(".all-well, .project-card.ok, :is(.head-row, .chips) .chip.ok").count(), 0, path);
  }
  await page.unrouteAll();
  await page.getByText("Cannot check for problems").waitFor({ state: "detached" });
  tolerated.outage = false;
});

browserTest("a deploy waits for a dump, and continues once the dump is cancelled", async (page, dialog) => {
  await request("POST", "/v2/apps", app("/busy/db", {
    labels: { EKIDEN_MIN_LIVE: "0", EKIDEN_DUMP: "sleep 600", EKIDEN_RESTORE: "cat" },
    container: { type: "DOCKER", docker: { image: IMAGE }, volumes: [{ containerPath: "/data", mode: "RW", persistent: { size: 16 } }] },
    upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 },
  }));
  await settled("/busy/db");
  await request("POST", "/v3/data", { app: "/busy/db" });
  await request("POST", "/v2/apps/busy/db/restart");
  for (const path of ["app/busy/db", "project/busy"]) {
    await page.goto(`${BASE}/ui/${path}`);
    await button(region(page, "Activity"), "Cancel the dump of /busy/db").waitFor();
  }
  await page.getByRole("link", { name: "All activity" }).click();
  await region(page, "Waiting").getByRole("listitem").filter({ hasText: /Deploy.*dump/ }).waitFor();
  await region(page, "Running").getByText("deadline").waitFor();
  await assertAccessible(page);
  assert.equal((await stored("/busy/db")).deployments.length, 1);
  await button(page, "Cancel the dump of /busy/db").click();
  await button(dialog, "Cancel operation").click();
  await settled("/busy/db");
  await page.getByLabel("Kind").selectOption("dump");
  await eventually("only the cancelled dump is shown", async () => `${await page.locator(".operations .chip").allInnerTexts()}` === "cancelled");
});

browserTest("an admin adds, tests, edits and removes a channel, and sets the heartbeat", async (page, dialog) => {
  const received = [];
  let status = 200;
  const receiver = createServer(async (message, response) => {
    received.push({ path: message.url, body: await text(message) });
    response.writeHead(status, { connection: "close" }).end();
  }).listen(0, "127.0.0.1").unref();
  await once(receiver, "listening");
  const url = `http://127.0.0.1:${receiver.address().port}/private`;
  const settings = async () => (await request("GET", "/v3/settings")).notifications;

  await page.goto(`${BASE}/ui/notifications`);
  await button(page, "Add channel").click();
  await field(dialog, "URL").fill("not a URL");
  await field(dialog, "Name").fill("team");
  await button(dialog, "Add").click();
  await dialog.getByRole("alert").waitFor();
  assert.deepEqual((await settings()).channels, []);
  await field(dialog, "URL").fill(`${url}/hook`);
  await button(dialog, "Add").click();
  await page.getByText(/^whsec_/).waitFor();
  await button(page, "I have saved it").click();

  await button(page, "Edit channel team").click();
  await field(dialog, "Projects").fill("shop, /blog");
  await field(dialog, "Severity").selectOption("Critical only");
  await button(dialog, "Save").click();
  const row = page.getByRole("row", { name: /^team webhook Critical only/ });
  await button(row, "Send test to team").click();
  await notice(page, "Test message to team: delivered");
  assert.deepEqual((await settings()).channels[0].projects.toSorted(), ["/blog", "/shop"]);
  assert.ok(received.some(({ path, body }) => path === "/private/hook" && JSON.parse(body).type === "test"));
  status = 500;
  await button(row, "Send test to team").click();
  await notice(page, /Test message to team: not delivered.*500/);
  await row.getByText("failing").waitFor();
  status = 200;

  await button(page, "Set URL").click();
  await field(dialog, "URL").fill(`${url}/ping`);
  await button(dialog, "Save").click();
  await region(page, "Heartbeat").getByText("delivered").waitFor();
  assert.ok(received.some(({ path }) => path === "/private/ping"));
  assert.doesNotMatch(await page.content(), /private|whsec_/);
  await assertAccessible(page);

  await button(page, "Edit the message settings").click();
  await field(dialog, "Resolved after (seconds)").fill("60");
  await button(dialog, "Save").click();
  await button(page, "Turn off").click();
  await button(dialog, "Turn off").click();
  await button(page, "Remove channel team").click();
  await button(dialog, "Remove").click();
  await page.getByText("No channels are configured.").waitFor();
  assert.deepEqual(await settings(), { channels: [], resolveAfterSeconds: 60 });
});

// This test runs last: once a token exists, the server requires one for every request.
browserTest("a viewer sees the problems and operations in their scope, and cannot change them", async (page) => {
  for (const id of ["/mine/large", "/theirs/large"]) await request("POST", "/v2/apps", app(id, { mem: 100_000_000 }));
  const admin = await request("POST", "/v3/tokens", { name: "root", role: "admin" });
  const headers = { "Content-Type": "application/json", Authorization: `Bearer ${admin.token}` };
  const viewer = await (await fetch(`${BASE}/v3/tokens`, { method: "POST", headers, body: JSON.stringify({ name: "viewer", role: "viewer", scope: "/mine" }) })).json();
  await page.goto(`${BASE}/ui/cluster`);
  await field(page, "Token").fill(viewer.token);
  await button(page, "Log in").click();
  for (const name of ["Needs attention", "Activity"]) await region(page, name).getByRole("link", { name: "/mine/large" }).first().waitFor();
  assert.equal(await page.getByText("theirs").count(), 0);
  assert.equal(await page.getByRole("button", { name: /^(Mute|Cancel)/ }).count(), 0);
  await page.getByRole("link", { name: "Notifications" }).click();
  await page.getByText("Only operators and admins of the whole cluster").waitFor();
});
