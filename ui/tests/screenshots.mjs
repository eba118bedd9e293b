// Takes screenshots of the main pages while `make demo` runs: node tests/screenshots.mjs URL DIRECTORY [NAME...]
// NAME selects a page and theme, such as `waiting-dark`.
//
// The script adds a few projects, with apps that wait, fail to start or crash, and removes them afterwards. They contact
// no other host, so no screenshot shows a third party's host name.
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";

const [base = "http://127.0.0.1:8080", directory = "docs/images", ...only] = process.argv.slice(2);
process.env.EKIDEN_URL = base;
const { THEMES, api, eventually, launch, web } = await import("./browser.mjs");

/** @type {(host: string) => object} */
const at = (host) => ({ labels: { EKIDEN_INGRESS_0_HOST: `${host}.localhost` } });
/** Each deploy's commit subject, environment and apps. */
const DEPLOYS = [
  ["Index product reviews", undefined, web("/search/indexer", { instances: 2, cpus: 1, mem: 800_000 }), web("/search/api", at("search"))],
  ["Retry declined cards", undefined,
    // No node has this image, and it is never looked up in a registry.
    web("/billing/checkout", { instances: 2, cpus: 0.1, mem: 32, container: { type: "DOCKER", docker: { image: "ekiden.localhost/checkout:7" } }, healthChecks: [] }),
    web("/billing/worker", { cpus: 0.1, mem: 32, args: ["--exit-after-ms", "900"], healthChecks: [] }),
    web("/billing/web", at("billing"))],
  ["Add gift wrapping", "staging", web("/staging/shop/web", at("staging.shop"))],
  ["Show delivery dates", "production", web("/shop/web", { instances: 2, ...at("shop") }), web("/shop/api", at("api.shop"))],
  ["Describe the new API", "staging", web("/staging/docs/site", at("staging.docs"))],
  ["Describe the new API", "production", web("/docs/site", at("docs"))],
  ["Publish the December post", undefined, web("/blog/web", at("blog"))],
];
const app = "/ui/app/demo/web";
/** Each page's name, path and the texts to wait for. */
const PAGES = [
  ["projects", "/ui/projects", "crash-looping", "delayed"],
  ["problems", "/ui/problems", "crash-looping"],
  ["activity", "/ui/activity"],
  ["project", "/ui/project/shop"],
  ["apps", "/ui/apps", "Crash-looping", "Delayed"],
  ["app", app],
  ["failing", "/ui/app/billing/checkout", "Delayed"],
  ["configuration", `${app}?tab=configuration`],
  ["versions", `${app}?tab=versions`],
  ["deployments", "/ui/deployments"],
  ["waiting", "/ui/waiting", "Crash-looping", "Delayed"],
  ["nodes", "/ui/nodes"],
  ["events", "/ui/events"],
  ["new", "/ui/new"],
];

mkdirSync(directory, { recursive: true });
assert.equal((await api("GET", "/v2/apps/demo/web")).status, 200, `/demo/web is not running at ${base}: run make demo`);
const browser = await launch();
let taken = 0;
/** @type {string[]} */
const created = [];
try {
  for (const [subject, environment, ...apps] of DEPLOYS) {
    for (const { id } of apps) assert.equal((await api("GET", `/v2/apps${id}`)).status, 404, `${id} already exists`);
    const { status, json } = await api("POST", "/v3/deploy", { apps, environment, git: { subject } });
    assert.equal(status, 202, JSON.stringify(json));
    created.push(...apps.map((it) => it.id));
  }
  await eventually("the working projects are deployed", async () => (await api("GET", "/v2/deployments")).json.length <= 2);
  // Wait until both backoffs are longer than a screenshot takes.
  const waitForBackoff = () => eventually("the failing apps back off", async () => {
    const { queue } = (await api("GET", "/v2/queue")).json;
    return ["/billing/checkout", "/billing/worker"].every((id) => queue.some((it) => it.app.id === id && it.delay.timeLeftSeconds >= 5));
  });
  for (const theme of THEMES) {
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, colorScheme: theme, reducedMotion: "reduce" });
    for (const [name, path, ...words] of PAGES) {
      if (only.length > 0 && !only.includes(`${name}-${theme}`)) continue;
      if (words.length > 0) await waitForBackoff();
      await page.goto(base + path);
      await page.getByRole("status").getByText("Live").waitFor();
      await page.locator("[aria-busy=true]").first().waitFor({ state: "detached" });
      for (const word of words) await page.getByText(word).first().waitFor();
      await page.screenshot({ path: `${directory}/${name}-${theme}.png` });
      taken++;
    }
  }
} finally {
  for (const id of created) await api("DELETE", `/v2/apps${id}?force=true`);
  await browser.close();
}
console.log(`saved ${taken} screenshots in ${directory}`);
process.exit();
