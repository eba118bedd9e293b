// Compares what the UI shows with `GET /v3/problems`, for each problem code in the arguments.
//
// `tests/tests/e2e/problem_views.rs` passes all codes, and serves a cluster with each problem in turn.
import assert from "node:assert/strict";
import { BASE, api, eventually, launch, open, pageErrors, server } from "./browser.mjs";

const browser = await launch();
const page = await (await open(browser)).newPage();

const withEffects = (cause) => [cause, ...cause.effects];
const needsAttention = (problem) => problem.severity !== "notice" && !problem.mute;
/** The UI shows times in the browser's zone. */
const beforeTimes = (message) => message.split(/\d{4}-\d\d-\d\dT/)[0];

/** Navigates as a link does, and waits for the page's heading. */
async function follow(path, heading) {
  await page.evaluate((to) => {
    history.pushState(null, "", to);
    dispatchEvent(new PopStateEvent("popstate"));
  }, `/ui${path}`);
  await page.getByRole("heading", { name: heading, level: 1, exact: true }).waitFor();
}

/** Retries until `compare` stops throwing. */
const agree = (what, compare) => eventually(what, () => compare().then(() => true));

/** Compares the card with this title with the expected causes and their effects. */
async function compareCard(title, causes) {
  const shown = await page.getByRole("region", { name: title, exact: true }).locator(".problem").evaluateAll((items) => items.map((item) => ({
    code: item.querySelector(".hint code").textContent,
    severity: item.querySelector(".chip").textContent,
    since: item.querySelector("time").dateTime,
    isEffect: item.closest(".effects") !== null,
    subject: item.querySelector("strong + *").textContent.replace(/^Cluster$/, "/").replace(/^\w+ /, ""),
    message: item.querySelector(".message").textContent,
    fixes: [...item.querySelectorAll(":scope > .fixes > li")].map((fix) => ({
      canLoseData: fix.querySelector(".chip") !== null,
      button: fix.querySelector("button:not(.quiet)")?.textContent,
      command: fix.querySelector("button.quiet")?.ariaLabel.replace("Copy ", ""),
    })),
  })));
  const expected = causes.flatMap(withEffects).map((problem, at) => ({
    code: problem.code,
    severity: problem.severity,
    since: problem.since,
    isEffect: !causes.includes(problem),
    subject: problem.subject.id,
    message: shown[at]?.message.startsWith(beforeTimes(problem.message)) ? shown[at].message : problem.message,
    fixes: problem.fixes.map(({ canLoseData, request, command }) => ({ canLoseData, button: request?.label, command })),
  }));
  assert.deepEqual(shown, expected, title);
}

/** Compares the chips in `scope` with the problems for which `applies` holds. */
async function compareBadge(scope, list, applies) {
  const counts = (problem) => needsAttention(problem) && applies(problem);
  const causes = list.problems.filter((cause) => withEffects(cause).some(counts));
  const isCritical = causes.flatMap(withEffects).some((problem) => counts(problem) && problem.severity === "critical");
  const chips = await scope.locator(".chip").evaluateAll((all) => all.map((chip) => `${chip.classList[1]} ${chip.textContent.replace(/s$/, "")}`));
  assert.notDeepEqual(chips, []);
  assert.deepEqual(chips.filter((chip) => /\d problem$/.test(chip)), causes.length > 0 ? [`${isCritical ? "bad" : "warn"} ${causes.length} problem`] : []);
  if (causes.length > 0) assert.deepEqual(chips.filter((chip) => chip.startsWith("ok")), []);
}

async function comparePages(list, problem) {
  const attention = list.problems.filter(needsAttention);
  for (const [path, heading] of [["/cluster", "Cluster"], ["/problems", "Problems"]]) {
    await follow(path, heading);
    await agree(path, async () => {
      await compareCard("Needs attention", attention);
      assert.equal(await page.getByRole("region", { name: "Not checked" }).count(), Math.sign(list.notChecked.length));
      assert.equal(await page.locator(".all-well").count(), attention.length + list.notChecked.length === 0 ? 1 : 0);
    });
  }
  await agree("the rest of the list", async () => {
    await compareCard("Notices", list.problems.filter((cause) => cause.severity === "notice" && !cause.mute));
    await compareCard("Muted", list.problems.filter((cause) => cause.mute));
    const count = await page.locator("#menu a[href$=problems] .badge [aria-hidden]").allTextContents();
    assert.deepEqual(count, attention.length > 0 ? [`${attention.length}`] : list.notChecked.length > 0 ? ["?"] : []);
  });

  const comparePage = async (path, applies) => {
    await follow(path, path.split("/").at(-1));
    await agree(path, async () => {
      await compareBadge(page.locator("main > .head-row"), list, applies);
      assert.ok((await page.locator(".problem > .hint code").allTextContents()).includes(problem.code));
    });
  };
  const { kind, id } = problem.subject;
  if (kind === "node") await comparePage(`/node/${id}`, (other) => other.subject.id === id);
  for (const app of problem.apps.slice(0, 1)) await comparePage(`/app${app}`, (other) => other.apps.includes(app));
  const project = (problem.apps[0] ?? id).split("/")[1];
  if (!project) return;
  const isInProject = (other) => [other.subject.id, ...other.apps].some((path) => path.split("/")[1] === project);
  await comparePage(`/project/${project}`, isInProject);
  await follow("/projects", "Projects");
  const card = page.locator(".project-card", { has: page.getByRole("heading", { name: project, exact: true }) });
  await agree("the project's card", () => compareBadge(card, list, isInProject));
}

/** Returns the problem with this code. */
async function compareWithApi(code) {
  const list = (await api("GET", "/v3/problems")).json;
  const problem = list.problems.flatMap(withEffects).find((listed) => listed.code === code);
  assert.ok(problem, "the API lists the problem");
  await page.goto(`${BASE}/ui/cluster`);
  await comparePages(list, problem);
  return problem;
}

for (const code of process.argv.slice(2)) {
  try {
    await page.goto("about:blank");
    await server(code);
    pageErrors.length = 0;
    const { subject } = await compareWithApi(code);
    assert.equal((await api("POST", "/v3/problems/mutes", { code, subject: subject.id, for: "1h", reason: "known" })).status, 200);
    await compareWithApi(code);
    assert.deepEqual(pageErrors, []);
    console.log(`ok ${code}`);
  } catch (error) {
    console.log(`FAILED ${code}: ${error.stack ?? error}\n${await page.locator("body").innerText()}`);
    process.exitCode = 1;
    break;
  }
}
await browser.close();
process.exit();
