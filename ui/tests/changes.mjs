// Tests in Chromium of the ways to change an app: forms, unsaved edits, rollbacks and volumes.
//
// `tests/tests/e2e/browser.rs` runs this against its own server, which it names in EKIDEN_URL.
import assert from "node:assert/strict";
import { get } from "node:http";
import { BASE, api, chooseAction, copyAll, eventually, pasteAll } from "./browser.mjs";
import { IMAGE, app, assertAccessible, browserTest, button, definitionOf, field, request, settled, stored, tab } from "./cases.mjs";

async function deploy(definition) {
  await request("PUT", `/v2/apps${definition.id}`, definition);
  await settled(definition.id);
}

async function openForm(page, id) {
  await page.goto(`${BASE}/ui/app${id}?tab=configuration`);
  await button(page, "Form").click();
}

async function save(page, id) {
  await page.getByRole("button", { name: /^Review \d/ }).click();
  await button(page, "Save").click();
  await page.locator(".deed", { hasText: `Change ${id}: succeeded` }).waitFor();
}

/** Types at the end of a field, key by key. */
async function append(input, text) {
  await input.press("Control+End");
  await input.pressSequentially(text);
}

browserTest("a new app gets the numbers and the .env text that were entered", async (page) => {
  await page.goto(`${BASE}/ui/new`);
  await field(page, "ID").fill("/new/web");
  await field(page, "Image").fill(IMAGE);
  await field(page, "Instances").fill("0");
  const cpus = field(page, "CPUs");
  await cpus.press("End");
  await cpus.press("Backspace");
  assert.equal(await cpus.inputValue(), "0.");
  await cpus.pressSequentially("05");
  await field(page, "Memory, MiB").fill("64MB");
  await field(page, "Environment").fill("A=1\nsecond line");
  await page.getByText("Enter a number of MiB").waitFor();
  await page.getByText("Line 2: expected NAME=value").waitFor();
  assert.ok(await button(page, "Create").isDisabled());
  await assertAccessible(page);
  await field(page, "Memory, MiB").fill("64");
  await field(page, "Environment").fill('# from .env\nexport A=1\nB="quoted"\nPEM="one\ntwo"');
  await button(page, "Create /new/web").click();
  await page.getByRole("heading", { name: "web", level: 1 }).waitFor();
  const created = await stored("/new/web");
  assert.deepEqual([created.cpus, created.mem, created.env], [0.05, 64, { A: "1", B: "quoted", PEM: "one\ntwo" }]);
  assert.equal(await page.getByText("unsaved changes").count(), 0);
});

browserTest("editing some fields leaves every other stored value unchanged", async (page) => {
  await request("PUT", "/v3/secrets/edit/key", { value: "canary" });
  await deploy(app("/edit/web", {
    instances: 0, cmd: "echo one\nsleep 999\n", backoffFactor: 1.5, secrets: { key: { source: "/edit/key" } },
    env: { MULTI: "line1\nline2", CRLF: "a\r\nb", JSON: '{"a": "b #c"}', QUOTED: '"x"', SPACE: " x ", KEY: { secret: "key" } },
    labels: { "rule.a": "Host(`a`)\nb=c", EKIDEN_RELEASE_COMMAND: "true\ntrue" },
    networks: [{ mode: "container/bridge" }], portDefinitions: undefined,
    container: { type: "DOCKER", docker: { image: IMAGE }, portMappings: [{ containerPort: 53, name: "dns", protocol: "udp", labels: { a: "b" } }] },
  }));
  const before = await definitionOf("/edit/web");
  await openForm(page, "/edit/web");
  assert.equal(await field(page, "Command").inputValue(), before.cmd);
  await append(field(page, "Command"), "true");
  await append(field(page, "Environment"), "\nNEW=1");
  await append(field(page, "Labels"), "\nteam=pay");
  await field(page, "CPUs").press("End");
  await field(page, "CPUs").press("Backspace");
  await field(page, "CPUs").press("5");
  await field(page, "Container ports").fill("");
  await field(page, "Container ports").pressSequentially("54 dns");
  await field(page, "Network").selectOption("host");
  await field(page, "Network").selectOption("container/bridge");
  await save(page, "/edit/web");
  const now = await definitionOf("/edit/web");
  assert.deepEqual(now, {
    ...before, version: now.version, versionInfo: now.versionInfo, cpus: 0.05, cmd: `${before.cmd}true`,
    env: { ...before.env, NEW: "1" }, labels: { ...before.labels, team: "pay" },
    container: { ...before.container, portMappings: [{ ...before.container.portMappings[0], containerPort: 54 }] },
  });
});

browserTest("editing the app file changes only what was typed", async (page, dialog) => {
  await request("PUT", "/v3/secrets/file/key", { value: "canary" });
  await deploy(app("/file/web", {
    instances: 0, cmd: "echo one\nsleep 999\n", backoffFactor: 1.5, secrets: { key: { source: "/file/key" } }, constraints: [["hostname", "UNIQUE"]],
    env: { CRLF: "a\r\nb", NO: "no", RELEASE: "1.10", EMPTY: "", SPACE: " x ", "<<": "y", KEY: { secret: "key" } },
    networks: [{ mode: "container/bridge" }], portDefinitions: undefined,
    container: { type: "DOCKER", docker: { image: IMAGE }, portMappings: [{ containerPort: 53, name: "dns", protocol: "udp", labels: { a: "b" } }] },
  }));
  const before = await definitionOf("/file/web");
  await page.goto(`${BASE}/ui/app/file/web?tab=configuration`);
  const file = page.getByRole("textbox", { name: "App file" });
  const text = await copyAll(file);
  await pasteAll(file, text.replace("  web:", "  other:"));
  await page.getByText("the file must define /file/web").waitFor();
  await pasteAll(file, text.replace("mem: 16MiB", "mem: 1GiB"));
  await button(page, "Form").click();
  assert.equal(await field(page, "Memory, MiB").inputValue(), "1024");
  await field(page, "CPUs").fill("0.03");
  await button(page, "YAML").click();
  assert.equal(await copyAll(file), text.replace("mem: 16MiB", "mem: 1GiB").replace("cpus: 0.02", "cpus: 0.03"));
  await button(page, "Review changes").click();
  await button(page, "Save").click();
  await page.locator(".deed", { hasText: "Change /file/web: succeeded" }).waitFor();
  const now = await definitionOf("/file/web");
  assert.deepEqual(now, { ...before, version: now.version, versionInfo: now.versionInfo, mem: 1024, cpus: 0.03 });

  // A service is another app, which the form could not keep.
  await pasteAll(file, `${text}    use: { cache: memcached }\n`);
  await button(page, "Review and deploy…").click();
  await dialog.getByText("/file/cache", { exact: true }).waitFor();
  await button(dialog, "Cancel").click();
  assert.ok(await button(page, "Form").isDisabled());
  await button(page, "Undo changes").click();
});

browserTest("the app file editor numbers, colours and completes its text, and does not trap the keyboard", async (page) => {
  await deploy(app("/typed/web", { instances: 0 }));
  await page.goto(`${BASE}/ui/app/typed/web?tab=configuration`);
  const file = page.getByRole("textbox", { name: "App file" });
  await pasteAll(file, `project: typed\napps:\n  web:\n    image: ${IMAGE}`);
  await page.locator(".cm-lineNumbers").getByText("4", { exact: true }).waitFor();
  const colour = (text) => text.evaluate((it) => getComputedStyle(it).color);
  assert.notEqual(await colour(file.getByText("image", { exact: true })), await colour(file));
  await file.press("Enter");
  // The letter c is also a shortcut of the page.
  await file.pressSequentially("autosc");
  const choose = async (name) => {
    await page.getByRole("option", { name, exact: true }).waitFor();
    await assertAccessible(page);
    await page.getByRole("option", { name, exact: true }).click();
  };
  await choose("autoscale");
  await file.pressSequentially("{ ma");
  await choose("max");
  await file.pressSequentially("3, cpu: 50% }");
  for (const line of ["labels:", "team: pay"]) {
    await file.press("Enter");
    await file.pressSequentially(line);
  }
  assert.match(await copyAll(file), /\n {4}autoscale: \{ max: 3, cpu: 50% \}\n {4}labels:\n {6}team: pay$/);
  await file.press("Tab");
  assert.ok(!(await file.evaluate((it) => it.matches(":focus"))));
  await button(page, "Undo changes").click();
  await eventually("the stored definition is shown again", async () => !(await copyAll(file)).includes("autoscale"));
});

browserTest("variables are added, changed, removed, pasted and made secret in one reviewed change", async (page, dialog) => {
  const id = "/vars/web";
  await request("PUT", "/v3/secrets/vars/web-token", { value: "another app's" });
  await request("PUT", "/v3/secrets/vars/old", { value: "canary" });
  const env = { KEPT: "a\r\nb", LEVEL: "info", GONE: "1", TOKEN: "t0ken", OLD: { secret: "old" } };
  await deploy(app(id, { cmd: 'echo "$TOKEN $KEY"; trap exit TERM; sleep 999 & wait', env, secrets: { old: { source: "/vars/old" } }, labels: { EKIDEN_MIN_LIVE: "0", EKIDEN_RELEASE_COMMAND: "true" } }));
  await page.goto(`${BASE}/ui/app${id}`);
  await button(page, "Edit LEVEL").click();
  await field(page, "Value").fill("debug");
  await assertAccessible(page);
  await page.keyboard.press("Enter");
  await button(page, "Edit LEVEL").and(page.locator(":focus")).waitFor();
  for (const name of ["Remove GONE", "Remove OLD", "Remove KEPT", "Undo the change to KEPT", "Make TOKEN a secret", "Add variable"]) await button(page, name).click();
  await field(page, "Name").fill("LEVEL");
  await page.getByText("LEVEL is already set.").waitFor();
  await field(page, "Name").fill("KEY");
  await field(page, "Value").fill("s3cret");
  await field(page, "Store as a secret").check();
  await button(page, "Add").click();
  await button(page, "Paste .env").click();
  await field(dialog, "Variables").fill('# pasted\nexport PEM="one\ntwo"');
  await assertAccessible(page);
  await dialog.getByText("Secrets: PEM.").waitFor();
  await dialog.getByLabel("Store as secrets").selectOption("confidential");
  await button(dialog, "Add 1 variable").click();
  await tab(page, "Logs");
  await page.getByRole("link", { name: "Continue editing" }).click();
  await page.getByText("6 unsaved changes").waitFor();

  const secrets = async () => (await request("GET", "/v3/secrets")).secrets.map((it) => it.path).filter((it) => it.startsWith("/vars/"));
  await button(page, "Review and save…").click();
  await dialog.locator(".diff").getByText("new secret /vars/web-token-2").first().waitFor();
  await dialog.getByText(`Runs the release command of ${id}`).waitFor();
  assert.doesNotMatch(await page.locator("body").innerText(), /s3cret/);
  await assertAccessible(page);
  // A change that is rejected leaves no secret behind.
  const pin = await request("POST", "/v3/locks", { path: id, kind: "pin" });
  await button(dialog, "Save").click();
  await dialog.getByRole("alert").getByText(/pinned/).waitFor();
  assert.deepEqual(await secrets(), ["/vars/old", "/vars/web-token"]);
  await request("DELETE", `/v3/locks/${pin.id}`);
  await button(dialog, "Save").click();
  await page.locator(".deed", { hasText: `Change the variables of ${id}: succeeded` }).waitFor();
  const saved = await stored(id);
  assert.deepEqual(saved.env, { KEPT: env.KEPT, LEVEL: "debug", PEM: "one\ntwo", TOKEN: { secret: "web-token-2" }, KEY: { secret: "web-key" } });
  assert.deepEqual(Object.keys(saved.secrets), ["web-key", "web-token-2"]);
  await eventually("the app has the values", async () => (await (await fetch(`${BASE}/v3/logs?app=${id}`)).text()).includes("t0ken s3cret"));
  await button(page, "Rotate /vars/web-key").waitFor();
  assert.equal(await page.getByText("unsaved change").count(), 0);
});

browserTest("the header resumes with the previous count, and rolls back to the previous definition", async (page, dialog) => {
  const id = "/header/web";
  await deploy(app(id, { instances: 2, env: { V: "1" } }));
  await page.goto(`${BASE}/ui/app${id}`);
  await button(page, "More actions").press("Enter");
  for (const key of ["End", "ArrowUp", "Enter"]) await page.keyboard.press(key);
  await button(dialog, "Suspend").click();
  await page.locator(".deed", { hasText: `Suspend ${id}: succeeded` }).waitFor();
  await button(page, "Resume").click();
  assert.equal(await dialog.getByLabel("Instances").inputValue(), "2");
  await button(dialog, "Cancel").click();
  assert.equal(await button(page, "Roll back").count(), 0, "the app has had one definition");

  await deploy({ id, env: { V: "2" } });
  await request("POST", `/v2/apps${id}/restart`);
  await settled(id);
  await button(page, "Roll back").click();
  await dialog.locator(".diff", { hasText: "env.V" }).waitFor();
  await button(dialog, "Roll back").click();
  await page.getByRole("note").getByText(/^Pinned/).waitFor();
  assert.deepEqual((await stored(id)).env, { V: "1" });

  await openForm(page, id);
  await field(page, "CPUs").fill("0.03");
  await button(page, "Review 1 change").click();
  await page.getByText("This change would be rejected").waitFor();
  await button(page, "Save").and(page.locator(":disabled")).waitFor();
  assert.doesNotMatch(await page.locator(".review").innerText(), /`/);
  await button(page, "Undo changes").click();
});

browserTest("a one-off command shows its output while it runs, and can be stopped", async (page, dialog) => {
  await deploy(app("/once", { instances: 0, env: { GREETING: "hello" } }));
  await page.goto(`${BASE}/ui/jobs`);
  await button(page, "Run a command").click();
  await field(dialog, "App").selectOption("/once");
  await field(dialog, "Command").fill("sh -c 'echo $GREETING; trap exit TERM; sleep 999 & wait'");
  await button(dialog, "Run").click();
  await dialog.getByRole("group", { name: "Output" }).getByText("hello").waitFor();
  await button(dialog, "Stop").click();
  await dialog.waitFor({ state: "detached" });
  await eventually("the job is deleted", async () => (await api("GET", "/v3/apps")).json.apps.every((it) => !it.id.startsWith("/run-")));
});

browserTest("a pod is scaled and deleted", async (page, dialog) => {
  const containers = [{ name: "main", resources: { cpus: 0.01, mem: 16 }, image: { kind: "DOCKER", id: IMAGE }, exec: { command: { shell: "trap exit TERM; sleep 999 & wait" } } }];
  await request("POST", "/v2/pods", { id: "/pods/one", containers, labels: { EKIDEN_MIN_LIVE: "0" } });
  const pod = () => api("GET", "/v3/apps/pods/one");
  await eventually("the pod runs", async () => (await pod()).json.status === "running");
  await page.goto(`${BASE}/ui/apps?filter=/pods/`);
  await button(page, "Scale /pods/one").click();
  await field(dialog, "Instances").fill("0");
  await button(dialog, "Scale").click();
  await eventually("the pod is suspended", async () => (await pod()).json.status === "suspended" && !(await pod()).json.deployment);
  await button(page, "Delete /pods/one").click();
  await dialog.getByLabel("To confirm, type").fill("/pods/one");
  await button(dialog, "Delete").click();
  await eventually("the pod is deleted", async () => (await api("GET", "/v2/pods/pods/one")).status === 404);
});

browserTest("a command that is a list is shown and stays a list", async (page) => {
  await deploy(app("/list/web", { instances: 0, cmd: undefined, args: ["sleep", "a b"] }));
  await openForm(page, "/list/web");
  assert.equal(await field(page, "Command").inputValue(), "sleep 'a b'");
  await append(field(page, "Command"), ' "c d"');
  await save(page, "/list/web");
  const { cmd, args } = await stored("/list/web");
  assert.deepEqual([cmd ?? null, args], [null, ["sleep", "a b", "c d"]]);
  await tab(page, "Overview");
  await page.getByText("sleep 'a b' 'c d'").waitFor();
});

browserTest("unsaved edits survive navigation and a concurrent change, and a reload asks first", async (page) => {
  await deploy(app("/draft/web", { instances: 0, labels: { "a.b": "1" } }));
  await openForm(page, "/draft/web");
  await field(page, "Environment").fill('A="not closed yet');
  await tab(page, "Logs");
  await page.getByText("You have unsaved changes to /draft/web.").waitFor();
  await page.goBack();
  assert.equal(await field(page, "Environment").inputValue(), 'A="not closed yet');
  await append(field(page, "Environment"), '"');

  await page.getByRole("link", { name: "Cluster" }).click();
  const asked = page.waitForEvent("dialog").then((it) => it.dismiss().then(() => it.type()));
  await page.evaluate(() => void setTimeout(() => location.reload()));
  assert.equal(await asked, "beforeunload");

  await request("PUT", "/v2/apps/draft/web", { labels: { "a.b": "2" } });
  await page.getByRole("link", { name: "Continue editing" }).click();
  await button(page, "Apply my changes on top").click();
  await save(page, "/draft/web");
  const { env, labels } = await stored("/draft/web");
  assert.deepEqual([env, labels], [{ A: "not closed yet" }, { "a.b": "2" }]);

  await field(page, "CPUs").fill("3");
  await tab(page, "Overview");
  await button(page, "Discard changes").click();
  await tab(page, "Configuration");
  await button(page, "Form").click();
  assert.equal(await field(page, "CPUs").inputValue(), "0.02");
});

browserTest("a dialog keeps its input, and allows a base migration only when asked to", async (page, dialog) => {
  await deploy(app("/base/web", { instances: 0 }));
  await page.goto(`${BASE}/ui/app/base/web`);
  await chooseAction(page, "Lock");
  const reason = dialog.getByLabel("Reason");
  await reason.pressSequentially("load ");
  // This renders the dialog again.
  await dialog.getByRole("combobox").selectOption({ index: 0 });
  await page.mouse.click(2, 2);
  await append(reason, "test");
  assert.equal(await reason.inputValue(), "load test");

  await page.goto(`${BASE}/ui/environments`);
  await button(page, "New preview…").click();
  await dialog.getByLabel("Pull request or name").fill("7");
  // The server rejects this base, so the dialog stays open.
  await field(dialog, "Base").fill("/missing");
  await dialog.getByLabel("Copy all other apps").check();
  const submit = async () => {
    const [sent] = await Promise.all([page.waitForRequest((it) => it.method() === "PUT"), button(dialog, "Create").click()]);
    await sent.response();
    return sent.postDataJSON();
  };
  assert.ok(!("allowBaseMigration" in await submit()));
  await dialog.getByLabel("Allow jobs and release commands to change the base's data").check();
  assert.equal((await submit()).allowBaseMigration, true);
  await dialog.getByLabel("Skip the release command").check();
  const { allowBaseMigration, skipRelease } = await submit();
  assert.deepEqual([allowBaseMigration, skipRelease], [undefined, true]);
});

/** A change that never becomes healthy. */
const BROKEN = { cmd: "exit 3", healthChecks: [{ protocol: "COMMAND", command: { value: "false" } }] };

browserTest("a failing deployment is rolled back with one confirmation, and only replaced instances are older", async (page, dialog) => {
  const good = app("/back/web");
  await deploy(good);
  await deploy({ id: good.id, instances: 2 });
  await page.goto(`${BASE}/ui/app/back/web?tab=instances`);
  const current = page.getByRole("cell", { name: "current", exact: true });
  await current.nth(1).waitFor();

  await request("PUT", "/v2/apps/back/web", BROKEN);
  await page.getByRole("cell", { name: /^older/ }).nth(1).waitFor();
  await tab(page, "Overview");
  await page.getByText("older version").first().waitFor();
  await button(page, "Cancel").click();
  assert.equal(await dialog.getByText("Roll back").count(), 0);
  await button(dialog, "Keep deploying").click();
  await button(page, "Roll back").click();
  await dialog.locator(".diff", { hasText: "exit 3" }).waitFor();
  await dialog.getByLabel("Reason").fill("it exits");
  await assertAccessible(page);
  await button(dialog, "Roll back").click();
  await page.locator(".deed", { hasText: "Roll back /back/web: succeeded" }).waitFor();
  await page.getByRole("note").getByText("it exits").waitFor();
  assert.equal((await stored(good.id)).cmd, good.cmd);
  await page.getByText("older version").first().waitFor({ state: "detached" });
  await tab(page, "Deployments");
  await page.getByRole("row", { name: /succeeded roll back \/back\/web/ }).waitFor();
  await page.getByRole("row", { name: /rolled back replace \/back\/web/ }).waitFor();
  await tab(page, "Versions");
  await page.getByRole("cell", { name: "rolled back" }).waitFor();
});

browserTest("an earlier version and a deployment of several apps are rolled back with one confirmation", async (page, dialog) => {
  const apps = [app("/many/a", { instances: 0, env: { V: "1" } }), app("/many/b", { instances: 0 })];
  for (const it of [...apps, { id: "/many/a", env: { V: "2" } }]) await deploy(it);
  // No node has this much memory, so the deployment keeps running.
  const stuck = { instances: 1, mem: 100_000_000 };
  const { id } = await request("POST", "/v3/deploy", { apps: apps.map((it) => ({ ...it, ...stuck })) });
  await page.goto(`${BASE}/ui/deployment/${id}`);
  await button(page, "Roll back").click();
  await dialog.getByLabel("Pin /many/a, /many/b").uncheck();
  await button(dialog, "Roll back").click();
  await page.locator(".head-row .chip", { hasText: "rolled back" }).waitFor();
  await settled("/many/a");
  assert.deepEqual([(await stored("/many/a")).env, (await stored("/many/b")).mem], [{ V: "2" }, 16]);

  await request("PUT", "/v2/apps/many/a", stuck);
  await page.goto(`${BASE}/ui/app/many/a?tab=versions`);
  await page.getByRole("button", { name: /^Roll back to/ }).last().click();
  await dialog.getByText("It cancels the deployment in progress.").waitFor();
  await button(dialog, "Roll back").click();
  await page.getByRole("note").getByText(/^Pinned/).waitFor();
  const { env, mem } = await stored("/many/a");
  assert.deepEqual([env, mem], [{ V: "1" }, 16]);
  await tab(page, "Deployments");
  await page.locator("tbody tr").nth(0).filter({ hasText: "roll back /many/a" }).waitFor();
  await page.locator("tbody tr").nth(1).filter({ hasText: "rolled back" }).waitFor();

  // After two bad versions in a row, the rollback skips both.
  await request("PUT", "/v2/apps/many/b", stuck);
  await request("PUT", "/v2/apps/many/b?force=true", { cpus: 0.03 });
  await page.goto(`${BASE}/ui/app/many/b`);
  await button(page, "Roll back").click();
  await button(dialog, "Roll back").click();
  await page.getByRole("note").getByText(/^Pinned/).waitFor();
  assert.equal((await stored("/many/b")).mem, 16);
});

browserTest("a deployment that waits for its release command is rolled back with one confirmation", async (page, dialog) => {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the shell expands this variable.
  await deploy(app("/migrated/web", { labels: { EKIDEN_MIN_LIVE: "0", EKIDEN_RELEASE_COMMAND: "trap exit TERM; sleep ${DELAY:-0} & wait" } }));
  await request("PUT", "/v2/apps/migrated/web", { env: { DELAY: "999" } });
  await page.goto(`${BASE}/ui/app/migrated/web`);
  await button(page, "Roll back").click();
  await button(dialog, "Roll back").click();
  await page.locator(".deed", { hasText: /^Roll back .*: succeeded/ }).waitFor();
  assert.equal((await stored("/migrated/web")).env?.DELAY, undefined);
  const { locks } = await request("GET", "/v3/locks");
  assert.deepEqual(locks.map((it) => it.path).filter((it) => it.startsWith("/migrated/")), ["/migrated/web"]);
});

browserTest("a project's rollback shows and restores only what the last change touched", async (page, dialog) => {
  for (const id of ["/pay/db", "/pay/api", "/pay/invoices", "/staging/pay/api", "/alone"]) await deploy(app(id, { instances: 0, env: { V: "old" } }));
  for (const id of ["/pay/invoices", "/pay/api"]) await deploy({ id, env: { V: "new" } });
  await page.goto(BASE);
  await page.getByRole("region", { name: "Apps outside projects" }).getByRole("link", { name: "alone" }).waitFor();
  await page.getByRole("link", { name: "pay", exact: true }).click();
  await page.getByRole("navigation", { name: "Environments of pay" }).getByRole("link", { name: "staging" }).waitFor();
  await button(page, "Roll back").click();
  await dialog.locator(".diff").waitFor();
  assert.deepEqual(await dialog.locator(".planned > li > strong").allInnerTexts(), ["/pay/api"]);
  assert.deepEqual([await dialog.locator("del").allTextContents(), await dialog.locator("ins").allTextContents()], [["was new"], ["becomes old"]]);
  await assertAccessible(page);
  await button(dialog, "Roll back").click();
  await page.getByRole("region", { name: "Last deploy" }).getByText("Roll back api").waitFor();
  assert.deepEqual([(await stored("/pay/api")).env.V, (await stored("/pay/invoices")).env.V], ["old", "new"]);
});

browserTest("an app that a directory manages says so, warns before a save, and shows its drift", async (page) => {
  const files = [{ name: "ekiden.yaml", apps: ["/applied/web"] }];
  await request("POST", "/v3/apply", { directory: "git.example/applied", environment: "production", files, apps: [app("/applied/web", { instances: 0 })] });
  await settled("/applied/web");
  await page.goto(`${BASE}/ui/app/applied/web?tab=configuration`);
  await page.getByRole("note").filter({ hasText: "Managed by ekiden apply --env production" }).getByText("In sync").waitFor();
  await button(page, "Form").click();
  await field(page, "CPUs").fill("0.03");
  await button(page, /^Review/).click();
  await page.getByRole("region", { name: "Review changes" }).getByText("The next apply undoes this change").waitFor();
  await button(page, "Save").click();
  await page.getByText("Drifted", { exact: true }).waitFor();
  await page.goto(`${BASE}/ui/project/applied`);
  await page.locator(".drift li", { hasText: "/applied/web" }).locator("ins", { hasText: "0.03" }).waitFor();
  await assertAccessible(page);
});

browserTest("a failed migration is a failure everywhere, and one rollback undoes its deployment", async (page, dialog) => {
  const labels = { EKIDEN_MIN_LIVE: "0", EKIDEN_RELEASE_COMMAND: "[ $SCHEMA = 1 ] || { echo no such column; exit 1; }" };
  const apps = (SCHEMA, mem) => [app("/schema/web", { labels, mem, env: { SCHEMA } }), app("/schema/worker", { instances: 0, env: { SCHEMA } })];
  await request("POST", "/v3/deploy", { apps: apps("1", 16) });
  for (const id of ["/schema/web", "/schema/worker"]) await settled(id);
  const { id } = await request("POST", "/v3/deploy", { apps: apps("2", 24) });
  await page.goto(`${BASE}/ui/app/schema/web`);
  await page.getByRole("region", { name: "Release command failed" }).getByText("no such column").waitFor();
  await page.locator(".head-row .chip", { hasText: "1 problem" }).waitFor();
  assert.equal(await page.locator(".head-row .chip.ok").count(), 0);
  await page.getByRole("region", { name: "Definition" }).getByText("16 MiB").waitFor();
  await assertAccessible(page);
  await page.goto(BASE);
  await page.locator(".project-card", { hasText: "1 problem" }).getByRole("link", { name: "schema", exact: true }).click();
  await page.getByRole("region", { name: "Last deploy" }).getByText("no such column").waitFor();
  await assertAccessible(page);
  await page.goto(`${BASE}/ui/deployment/${id}`);
  await button(page, "Roll back").click();
  await dialog.getByText("2 apps").waitFor();
  await button(dialog, "Roll back").click();
  await page.locator(".deed", { hasText: /^Roll back .*: succeeded/ }).waitFor();
  assert.deepEqual([(await stored("/schema/web")).env.SCHEMA, (await stored("/schema/worker")).env.SCHEMA], ["1", "1"]);
});

browserTest("requests through the gateway appear in the app's charts", async (page) => {
  const container = { type: "DOCKER", docker: { image: IMAGE }, portMappings: [{ containerPort: 8080, hostPort: 0 }] };
  const labels = { EKIDEN_INGRESS_0_HOST: "charted.localhost", EKIDEN_INGRESS_0_TLS: "off" };
  // Without instances, the gateway responds with an error.
  await deploy(app("/charted/web", { instances: 0, container, labels, networks: [{ mode: "container/bridge" }], portDefinitions: undefined }));
  const { port } = new URL((await request("GET", "/v3/routes?app=/charted")).routes[0].url);
  const send = () => new Promise((done, fail) => get({ host: "127.0.0.1", port, headers: { Host: "charted.localhost" } }, (it) => done(it.resume().statusCode)).on("error", fail));
  await eventually("the gateway has the route", async () => (await send()) === 503);
  await page.goto(`${BASE}/ui/app/charted/web?tab=metrics`);
  await button(page, "7d").click();
  const traffic = page.getByRole("region", { name: "Traffic" });
  await traffic.getByText("1 request, 1 failed (100 %).").waitFor();
  await traffic.getByText(/^Data starts at/).waitFor();
  assert.deepEqual(await traffic.getByRole("heading", { level: 3 }).allInnerTexts(), ["Requests", "Errors", "Latency"]);
  await traffic.locator("canvas").nth(2).waitFor();
  await assertAccessible(page);
});

browserTest("the job that failed a deployment is marked and comes first", async (page) => {
  const job = app("/shop/migrate", { cmd: "sleep 1; echo no such column; exit 1", labels: { EKIDEN_JOB: "true" } });
  const { id } = await request("POST", "/v3/deploy", { apps: [app("/shop/api", BROKEN), app("/shop/cart", { instances: 0 }), job] });
  await page.goto(`${BASE}/ui/deployment/${id}`);
  await page.locator(".head-row .chip", { hasText: "failed" }).waitFor();
  await page.locator(".card").first().getByRole("heading", { name: "/shop/migrate failed" }).waitFor();
  assert.deepEqual(await page.locator(".steps li", { has: page.locator(".chip.bad") }).getByRole("link").allInnerTexts(), ["/shop/migrate"]);
  await assertAccessible(page);
  await page.goto(`${BASE}/ui/app/shop/cart?tab=versions`);
  await page.getByRole("cell", { name: "succeeded" }).waitFor();
  await request("DELETE", "/v2/groups/shop?force=true");
});

browserTest("volumes are listed, retained after a delete, restored, and destroyed only on request", async (page, dialog) => {
  const id = "/kept/db";
  const container = { type: "DOCKER", docker: { image: IMAGE }, volumes: [{ containerPath: "/data", mode: "RW", persistent: { size: 16 } }] };
  await deploy(app(id, { container, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } }));
  const volumes = async () => (await request("GET", `/v3/volumes?app=${id}`)).volumes.filter((it) => it.status !== "destroying");
  const [original] = await volumes();
  const row = (status) => page.getByRole("row", { name: new RegExp(`/data .*${status}`) });
  const confirm = async (name) => {
    assert.ok(await button(dialog, name).isDisabled());
    await dialog.getByLabel("To confirm, type").fill(id);
    await button(dialog, name).click();
    await dialog.waitFor({ state: "detached" });
  };

  await page.goto(`${BASE}/ui/app${id}`);
  await row("in use").waitFor();
  await button(page, "Scale").click();
  await dialog.getByLabel("Instances").fill("2");
  await dialog.getByText("1 new instance starts with an empty volume.").waitFor();
  await button(dialog, "Scale").click();
  await page.locator(".deed", { hasText: `Scale ${id}: succeeded` }).waitFor();
  await deploy({ id, instances: 1 });
  await row("unused").getByRole("button", { name: /^Remove/ }).click();
  await dialog.getByText("The data in 1 volume is destroyed immediately").waitFor();
  await confirm("Destroy data");
  assert.deepEqual((await volumes()).map((it) => it.id), [original.id]);

  await chooseAction(page, "Delete");
  await dialog.getByText("is kept for 7 days").waitFor();
  await assertAccessible(page);
  await confirm("Delete");
  const deleted = page.locator(".deed", { hasText: `Delete ${id}: succeeded` });
  await deleted.waitFor();
  // A notice expires by itself.
  await deleted.waitFor({ state: "detached" });
  await page.getByRole("link", { name: "Volumes", exact: true }).click();
  await row("retained").getByRole("button", { name: /^Restore/ }).click();
  await dialog.getByText(`${id} is created again`).waitFor();
  await assertAccessible(page);
  await button(dialog, "Restore").click();
  await row("in use").getByRole("link", { name: id }).click();
  await settled(id);
  assert.deepEqual((await volumes()).map((it) => [it.id, it.status]), [[original.id, "in-use"]]);

  await chooseAction(page, "Delete");
  await dialog.getByLabel("Destroy the data now").check();
  await dialog.getByText("The data in 1 volume is destroyed immediately").waitFor();
  await confirm("Delete and destroy data");
  await deleted.waitFor();
  assert.deepEqual(await volumes(), []);
});
