// Helpers for browser tests that are independent cases of `node:test`. Importing this file launches their browser.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { api, eventually, launch, open, pageErrors } from "./browser.mjs";

/** Any image with a shell and `sleep`. */
export const IMAGE = process.env.EKIDEN_TEST_IMAGE ?? "ekiden-demo-shell:1";
const AXE = readFileSync(new URL("../node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
const browser = await launch();
after(() => browser.close());

/** Defines a test that gets a new page, and that fails if the page logs an error. */
export function browserTest(name, body) {
  test(name, async () => {
    pageErrors.length = 0;
    const context = await open(browser);
    const page = await context.newPage();
    try {
      await body(page, page.locator("dialog"));
      assert.deepEqual(pageErrors, []);
    } catch (error) {
      console.log(await page.locator("body").innerText());
      throw error;
    } finally {
      await context.close();
    }
  });
}

export const app = (id, fields = {}) => ({
  id, instances: 1, cpus: 0.02, mem: 16, cmd: "trap exit TERM; sleep 999 & wait", labels: { EKIDEN_MIN_LIVE: "0" }, taskKillGracePeriodSeconds: 1,
  container: { type: "DOCKER", docker: { image: IMAGE } }, portDefinitions: [], ...fields,
});
export const stored = async (id) => (await api("GET", `/v2/apps${id}`)).json.app;
export const definitionOf = async (id) => (await api("GET", `/v2/apps${id}/versions/${(await stored(id)).version}`)).json;
export const settled = (id) => eventually(`the deployment of ${id} has ended`, async () => (await stored(id)).deployments.length === 0);
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const field = (scope, label) => scope.getByLabel(label, { exact: true });
export const tab = (page, name) => page.locator(".tabs").getByRole("link", { name }).click();

export async function request(method, path, body) {
  const { status, json } = await api(method, path, body);
  assert.ok(status < 300, `${method} ${path}: ${status} ${JSON.stringify(json)}`);
  return json;
}

export async function assertAccessible(page) {
  await page.evaluate(AXE);
  const { violations } = await page.evaluate(() => globalThis.axe.run({ resultTypes: ["violations"] }));
  assert.deepEqual(violations.map((it) => `${it.id}: ${it.nodes[0].html}`), []);
}
