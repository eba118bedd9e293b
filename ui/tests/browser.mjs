// Shared helpers for the browser tests: a Chromium that reaches only the server under test, and checks for page errors.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { pass } from "./pass.mjs";

/** The URL of the server under test. */
export const BASE = process.env.EKIDEN_URL ?? "http://127.0.0.1:8080";
/** The timeout for every wait, in milliseconds. It allows for a slow host. */
export const TIMEOUT_MS = 90_000;
export const THEMES = ["light", "dark"];

export const FLAGS = [
  "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
  "--disable-component-update", "--disable-sync",
];

/** Returns the path of Chromium. */
export function chromiumPath() {
  const dirs = (process.env.PATH ?? "").split(":");
  const found = ["chromium", "chromium-browser", "google-chrome"].flatMap((name) => dirs.map((dir) => `${dir}/${name}`));
  return found.find((it) => existsSync(it));
}

/** Launches a browser in a network namespace that reaches only the servers at these URLs. */
export async function launch(urls = [BASE], flags = []) {
  const servers = urls.map((url) => new URL(url));
  const dir = mkdtempSync(join(tmpdir(), "ekiden-browser-"));
  const proxies = await Promise.all(servers.map(async ({ hostname, port }) => {
    const proxy = createServer((from) => pass(from, connect(Number(port), hostname)));
    await new Promise((done) => proxy.listen(join(dir, port), done));
    return proxy;
  }));
  const ports = servers.map((it) => it.port).join(",");
  const env = { ...process.env, CHROMIUM: chromiumPath(), NODE: process.execPath, PORTS: ports, SOCKETS: dir };
  const browser = await chromium.launch({ executablePath: new URL("apart", import.meta.url).pathname, args: [...FLAGS, ...flags], env });
  browser.on("disconnected", () => {
    for (const proxy of proxies) proxy.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return browser;
}

/** Page errors and requests to other hosts. It must be empty after each test. */
export const pageErrors = [];
/** Set `outage` while a test has stopped the server, so that failed requests do not count as errors. */
export const tolerated = { outage: false };

/** Opens a browser context that records its pages' errors in `pageErrors`. */
export async function open(browser, { theme = "light", width = 1280, height = 900 } = {}) {
  const context = await browser.newContext({ viewport: { width, height }, colorScheme: theme, reducedMotion: "reduce" });
  context.setDefaultTimeout(TIMEOUT_MS);
  context.on("request", (it) => {
    if (!it.url().startsWith(BASE)) pageErrors.push(`requested ${it.url()}`);
  });
  context.on("weberror", (it) => pageErrors.push(`threw ${it.error().stack ?? it.error()}`));
  context.on("console", (it) => {
    // The browser logs every 4xx response, and the tests cause those on purpose.
    const expected = /^Failed to load resource: the server responded with a status of 4/.test(it.text());
    if (it.type() === "error" && !expected && !(tolerated.outage && /^Failed to load resource/.test(it.text()))) pageErrors.push(`logged ${it.text()}`);
  });
  return context;
}

/** @typedef {import("playwright-core").Locator} Locator */

/** Returns the text of a code editor by copying it, because only its visible lines are in the page. @type {(editor: Locator) => Promise<string>} */
export async function copyAll(editor) {
  await editor.press("Control+a");
  return copySelection(editor);
}

/** @type {(editor: Locator) => Promise<string>} */
export const copySelection = (editor) => editor.evaluate((it) => {
  const clipboardData = new DataTransfer();
  it.dispatchEvent(new ClipboardEvent("copy", { clipboardData, bubbles: true, cancelable: true }));
  return clipboardData.getData("text/plain");
});

/** Replaces the text of a code editor. @type {(editor: Locator, text: string) => Promise<void>} */
export async function pasteAll(editor, text) {
  await editor.press("Control+a");
  await editor.evaluate((it, pasted) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/plain", pasted);
    it.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
  }, text);
}

/** Chooses an action from the menu in an app's header. @type {(page: import("playwright-core").Page, name: string) => Promise<void>} */
export async function chooseAction(page, name) {
  await page.getByRole("button", { name: "More actions" }).click();
  await page.getByRole("menuitem", { name, exact: true }).click();
}

/** Sends an API request. */
export async function api(method, path, body) {
  const response = await fetch(`${BASE}${path}`, {
    method,
    headers: { Accept: "application/json", ...(body === undefined ? {} : { "Content-Type": "application/json" }) },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, json: text ? JSON.parse(text) : undefined };
}

/** Polls `look` until it returns a truthy value. */
export async function eventually(what, look) {
  const end = Date.now() + TIMEOUT_MS;
  let last;
  for (;;) {
    try {
      last = await look();
      if (last) return last;
    } catch (error) {
      last = error;
    }
    assert.ok(Date.now() < end, `${what}: timed out after ${TIMEOUT_MS / 1000} s; last seen: ${last}`);
    await new Promise((done) => setTimeout(done, 50));
  }
}

// The parent process kills or starts the server on request, and replies "done" on stdin.
let lines;

/** Has the parent process "kill" or "start" the server, or serve the scenario of a problem code. */
export async function server(what) {
  lines ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  process.stdout.write(`!${what}\n`);
  const { value } = await lines.next();
  assert.equal(value, "done", `cannot ${what} the server`);
}

/** Returns a small app that runs the demo image. */
export const web = (id, fields = {}) => ({
  id,
  instances: 1,
  cpus: 0.01,
  mem: 16,
  container: { type: "DOCKER", docker: { image: "ekiden-demo:1" }, portMappings: [{ containerPort: 8080, hostPort: 0, name: "http" }] },
  networks: [{ mode: "container/bridge" }],
  healthChecks: [{ protocol: "HTTP", path: "/health", portIndex: 0, delaySeconds: 0, gracePeriodSeconds: 5, intervalSeconds: 1, timeoutSeconds: 1, maxConsecutiveFailures: 2 }],
  taskKillGracePeriodSeconds: 1,
  ...fields,
});
