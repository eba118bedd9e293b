// What the pages decide by themselves, as tables. Node alone runs it: the sources are put together first.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { build } from "vite";

const out = mkdtempSync(join(tmpdir(), "ekiden-ui-"));
after(() => rmSync(out, { recursive: true }));
const entry = new URL("units.entry.ts", import.meta.url).pathname;
await build({ configFile: false, logLevel: "error", ssr: { noExternal: true }, build: { ssr: entry, outDir: out, rollupOptions: { output: { entryFileNames: "units.mjs" } } } });
const it = await import(pathToFileURL(join(out, "units.mjs")).href);

const app = (fields = {}) => ({ id: "/a", instances: 2, tasksStaged: 0, tasksRunning: 2, tasksHealthy: 0, tasksUnhealthy: 0, deployments: [], labels: {}, ...fields });

test("instances of one deployment are told apart by their short names", () => {
  const three = [0, 1, 2].map((n) => it.short(`shop_web.11cf932e-3248-8000-8000-0000a000000${n}`));
  assert.deepEqual(three, ["a0-0", "a0-1", "a0-2"]);
  assert.equal(it.short("8eeaf970-a8be-8000-8000-000290000000"), "290-0");
  assert.equal(it.short("0123456789abcdef0123"), "…89abcdef0123");
});

test("the editor suggests what the schema allows at the cursor", () => {
  const port = { properties: { host: { type: "number" }, protocol: { enum: ["tcp", "udp"] } } };
  const health = { anyOf: [{ type: "string" }, { properties: { http: {}, interval: {} } }] };
  const properties = { image: { description: "The image" }, env: { additionalProperties: {} }, ports: { additionalProperties: port }, health: { anyOf: [health, { items: health }] }, job: { type: "boolean" } };
  const schema = { properties: { project: {}, apps: { additionalProperties: { $ref: "#/definitions/app" } } }, definitions: { app: { properties } } };
  const at = (text) => it.suggest(schema, text.replace("^", ""), text.indexOf("^"));
  for (const [text, expected] of [
    ["^", "project apps"],
    ["apps:\n  ^", ""],
    ["apps:\n  web:\n    image: a\n\n    # comment\n    ^\n    job: true\n  api:\n    env: {}", "env ports health"],
    ["\uFEFFapps:\r\n  constructor:\r\n    job: true\r\npro^", "project"],
    ["apps:\n  web:\n    job: t^", "true false"],
    ["apps:\n  web:\n    ports:\n      http:\n        protocol: ^", "tcp udp"],
    ["apps:\n  web:\n    ports: { a: { host: 1 }, b: { host: 2, ^ } }", "protocol"],
    ['apps:\n  web: { "image": "a, {b", ports: { a: { protocol: u^', "tcp udp"],
    ["apps:\n  web:\n    health:\n    - http: /\n      ^", "interval"],
    ["apps:\n  web:\n    health:\n      - http: /\n      - ^", "http interval"],
    ["apps:\n  web:\n    health: [{ ^", "http interval"],
    ["apps:\n  web:\n    health:\n    - http: /\n    ^", "image env ports job"],
    ["apps:\n  web:\n    image: |\n      ports:\n        a:\n          ^", ""],
    ["apps:\n  web:\n    # im^", ""],
    ["apps:\n  web:\n    job: true # t^", ""],
    ['apps:\n  web:\n    job: "t^', ""],
    ["apps:\n  web:\n    env:\n      ^", ""],
  ]) assert.equal(at(text).options.map(({ label }) => label).join(" "), expected, text);
  assert.deepEqual([at("apps:\n  web:\n    im^").from, at("apps:\n  web:\n    im^").options[0]], [17, { label: "image", apply: "image: ", info: "The image" }]);
  assert.equal(at("pro^: a").options[0].apply, "project");
});

test("edits of variables become a patch without the values of secrets", () => {
  const secrets = { db: { source: "/shop/db" }, old: { source: "/shop/old" }, spare: { source: "/shop/spare" } };
  const web = { id: "/shop/web", secrets, env: { A: "1", API_KEY: "k", DB: { secret: "db" }, OLD: { secret: "old" }, URL: `db://\${secret.db|url}` } };
  const plain = (value) => ({ value, isSecret: false });
  const edits = it.withEdits(web, new Map([["NEW", plain("x")]]), [
    ["A", plain("1")], ["NEW", null], ["constructor", plain("")], ["DB", null], ["OLD", null], ["API_KEY", { value: "k", isSecret: true }], ["api.key", { value: "l", isSecret: true }],
  ]);
  assert.deepEqual(it.variables(web, edits).map(({ name, change }) => `${name} ${change ?? "-"}`), ["A -", "API_KEY changed", "DB removed", "OLD removed", "URL -", "api.key added", "constructor added"]);
  const created = it.newSecrets(web, edits, ["/shop/web-api-key"]);
  assert.deepEqual(it.variablesPatch(web, edits, created), {
    env: { constructor: "", DB: null, OLD: null, API_KEY: { secret: "web-api-key-2" }, "api.key": { secret: "web-api-key-3" } },
    secrets: { old: null, "web-api-key-2": { source: "/shop/web-api-key-2" }, "web-api-key-3": { source: "/shop/web-api-key-3" } },
  });
  assert.equal(it.variablesPatch(web, it.withStandIns(edits, created), []).env.API_KEY, "(new secret /shop/web-api-key-2)");
  assert.deepEqual(it.detachPatch(web, { kind: "env", target: "DB", key: "db" }), { env: { DB: null } }, "URL still needs the declaration");

  const secretOnes = (all) => it.pastedEdits(it.variables(web, new Map()), [["A", "2"], ["DB", "p"], ["E_KEY", ""], ["STRIPE_KEY", "s"], ["KEY_FILE", "/k"], ["Q", "amqp://u:p@q"], ["URL", web.env.URL]], all).filter(([, one]) => one.isSecret).map(([name]) => name);
  assert.deepEqual(["none", "confidential", "all"].map((choice) => secretOnes(choice).join(" ")), ["DB", "DB STRIPE_KEY Q", "A DB STRIPE_KEY KEY_FILE Q"]);
  assert.equal(it.configCommands("/a", new Map([["A", plain("x y")], ["B", null], ["K", { value: "k", isSecret: true }]]), false),
    "ekiden config set --plain --app /a 'A=x y' && ekiden config set --secret --app /a K < FILE && ekiden config unset --app /a B");
});

test("versions are named, and give the targets of a rollback and of a resume", () => {
  const deployment = "8eeaf970-a8be-8000-8000-000290000000";
  const git = { sha: "9f31c2e0aa" };
  assert.deepEqual([{ release: "/pay/1.4.0", git, deployment }, { git, deployment }, { deployment }].map(it.versionName), ["1.4.0", "9f31c2e0", "Deployment 290-0"]);
  const versions = [{ version: "5", instances: 0 }, { version: "4", instances: 3 }, { version: "3", status: "failed" }, { version: "2", status: "succeeded" }, { version: "1" }];
  assert.deepEqual([it.rollbackCandidates(versions, "4"), it.rollbackCandidates(versions, "1")], [["2", "1"], []]);
  assert.equal(it.countBeforeSuspension(versions), 3);
  const range = it.autoscaleRange({ labels: { EKIDEN_AUTOSCALE_MIN: "2", EKIDEN_AUTOSCALE_MAX: "3" } });
  assert.deepEqual([it.withinRange(1, range), it.withinRange(4, range), it.withinRange(4, it.autoscaleRange({}))], [2, 3, 4]);
});

test("a review names the release command and fields, and tells a takeover from a rejection", () => {
  const planned = (id) => ({ id, launches: 1, atOnce: 1, ends: 0, stays: 0, nodes: { n1: 1 } });
  const plan = { apps: ["/web-release", "/web", "/report"].map(planned) };
  assert.deepEqual(plan.apps.map((one) => it.effect(one, plan, one.id !== "/web")), ["Runs the release command of /web before its instances are replaced.", "Starts 1 instance: n1 ×1.", "Runs the job once."]);
  assert.deepEqual([{}, { refused: { deployments: [{}] } }, { refused: {} }].map(it.verdict), ["accepted", "takeover", "rejected"]);
  assert.deepEqual(["/apps(0)/healthChecks(0)/timeoutSeconds", "/apps(0)/set/env/A", "/instances", "/"].map((path) => it.fieldMessage(path, "is wrong")),
    ["`healthChecks[0].timeoutSeconds` is wrong", "`env.A` is wrong", "`instances` is wrong", "is wrong"]);
});

test("a notice gives the reason of a failure, and shows it for longer than a success", () => {
  assert.deepEqual([["making"], ["kept"], ["failed", "the disk is full"]].map((given) => it.outcomeOf(...given).word), ["in progress", "succeeded", "failed: the disk is full"]);
  assert.ok(it.lifetimeMs(it.outcomeOf("succeeded")) < it.lifetimeMs(it.outcomeOf("failed")));
});

test("an app opens at a route that works, or else at its HTTP port", () => {
  const portMappings = [{ containerPort: 1, name: "admin" }, { containerPort: 2, hostPort: 0, name: "http" }];
  const web = { id: "/a", container: { portMappings }, tasks: [{ state: "TASK_RUNNING", host: "n1", ports: [31000] }] };
  const routes = [{ app: "/a", url: "https://*.a.example" }, { app: "/a/b", url: "https://b.example" }, { app: "/a", url: "https://new.example", warning: "no certificate" }, { app: "/a", url: "https://a.example" }];
  assert.deepEqual([it.openUrl(web, routes), it.openUrl(web, routes.slice(0, 2)), it.openUrl({ ...web, tasks: [] }, [])], ["https://a.example", "http://n1:31000/", undefined]);
  assert.deepEqual(it.urlParts("https://shop.example/store/"), ["https://shop", ".example", "/store/"]);
  assert.deepEqual(["library/nginx:1@sha256:00", "registry.example:5000/shop/web:1.4"].map(it.imageName), ["library/nginx:1", "…/web:1.4"]);
  assert.equal(it.serviceName("/shop/db.v2"), "db_v2.shop.ekiden.internal");
});

test("amounts have a currency, scheduled runs their own zone, and pages their menu entry", () => {
  assert.deepEqual([[], [{ attributes: { currency: "euros" } }, { attributes: { currency: "eur" } }]].map(it.currencyOf), ["USD", "EUR"]);
  assert.match(it.printMoney(1.5, "EUR"), /€/);
  assert.match(it.nextRun("2026-12-30T02:30:00Z", "Europe/Berlin"), /03.30/);
  assert.match(it.nextRun("2026-12-30T02:30:00Z", "Not/Known"), /02.30/);
  assert.deepEqual(["/node/n1", "/jobs", "/backups", "/none"].map((path) => it.entryOf(path)?.name), ["Cluster", "Apps", "Volumes", undefined]);
});

test("what the server says of an app does not name it again on its own page", () => {
  assert.equal(it.sentence("/a: no node takes one: vm: is full", "/a"), "No node takes one: vm: is full.");
  assert.equal(it.sentence("/a/b: 1 to launch", "/a"), "/a/b: 1 to launch.");
});

test("the server's words are shown as they are, each with its look", () => {
  for (const [given, text, tone] of [
    [{ status: "running" }, "Running", "ok"],
    [{ status: "waiting", reason: "memory" }, "Waiting: memory", "wait"],
    [{ status: "crash-looping", reason: "exit code 1" }, "Crash-looping: exit code 1", "bad"],
  ]) assert.deepEqual([it.said(given), it.tone(given.status)], [text, tone]);
  const document = readFileSync(new URL("../../docs/reference/events-and-statuses.md", import.meta.url), "utf8");
  const words = [...document.matchAll(/^\| `([a-z-]+)` \|/gm)].map((found) => found[1]);
  assert.deepEqual([...it.WORDS].sort(), words.sort(), "all words of the server, and no other");
  assert.equal(it.there({ instances: { wanted: 1, healthy: 0, checked: true } }), "0 of 1 instance healthy");
  assert.equal(it.there({ instances: { wanted: 2, healthy: 3, checked: true } }), "3 instances healthy, 2 desired");
});

test("a filter's words of one kind are alternatives, its kinds are conditions", () => {
  const one = { id: "/pay/api", status: "running", labels: { team: "pay" }, image: "registry/api:1" };
  for (const [filter, expected] of [
    ["", true], ["pay", true], ["api pay", true], ["api web", false], ["status:run", true], ["status:waiting", false],
    ["status:waiting status:running", true], ["label:team", true], ["label:team=pay", true], ["label:team=x", false],
    ["image:api:1", true], ["image:web", false], ["group:/pay", true], ["group:/pa", false], ["status:running label:team=x", false],
  ]) assert.equal(it.passes(one, filter), expected, filter);
  assert.equal(it.toggleStatus("a", "running"), "a status:running");
  assert.equal(it.toggleStatus("status:running a", "running"), "a");
});

test("definitions differ field by field", () => {
  const before = { id: "/a", version: "1", env: { A: "1", B: "2" }, ports: [{ port: 1 }], args: ["a"], tasksRunning: 1 };
  const after = { id: "/a", env: { A: "1", B: "3", C: "4" }, ports: [{ port: 2 }, { port: 3 }], args: ["b"] };
  const found = it.differences(it.definition(before), it.definition(after)).map((d) => `${d.path} ${JSON.stringify(d.before)} ${JSON.stringify(d.after)}`);
  assert.deepEqual(found, ['env.B "2" "3"', 'env.C undefined "4"', "ports[0].port 1 2", 'ports[1] undefined {"port":3}', 'args ["a"] ["b"]']);
  assert.deepEqual(it.differences(it.definition(before), it.definition({ ...before, version: "2" })), []);
});

test("a text that is not JSON says where and why", () => {
  for (const [text, at, why] of [
    ["", 0, /expected a value, found the end of the input/], ['{"a":1,}', 7, /another field/], ['{"a" 1}', 5, /a colon/], ["[1 2]", 3, /a comma or \]/],
    ['{"a":1}x', 7, /unexpected text/], ['{"a":1,"a":2}', 7, /duplicate field/], ['{"a": tru}', 6, /a value/], ["{a:1}", 1, /a quoted string/],
  ]) {
    const found = it.read(text);
    assert.equal(found.ok, false, text);
    assert.equal(found.at, at, text);
    assert.match(found.why, why);
  }
});

test("a path of the API leads to its place in the text", () => {
  const text = '{\n  "id": "/a",\n  "container": { "portMappings": [{ "hostPort": -1 }] }\n}';
  const { places, value } = it.read(text);
  assert.deepEqual(value, JSON.parse(text));
  const at = (path) => text.slice(...it.place(places, path));
  assert.equal(at("/container/portMappings(0)/hostPort"), "-1");
  assert.equal(at("/container/portMappings(0)/none"), '{ "hostPort": -1 }');
  assert.equal(at("/none"), text);
  assert.deepEqual(it.position(text, text.indexOf("-1")), { line: 3, column: 49 });
});

test("docker run becomes a definition, and says what does not", () => {
  const line = `docker run -d --name Web_1 -p 80:8080 -p 9090 -e A=b -e "B=c d" -v /data:/data:ro -m 512m --cpus=0.5 --restart always --cap-add NET_ADMIN \\\n  registry.example/web:1.2 serve --port 8080`;
  const { app: found, notes } = it.convert(line);
  assert.deepEqual(found, {
    id: "/web-1", instances: 1, cpus: 0.5, mem: 512,
    container: {
      type: "DOCKER",
      docker: { image: "registry.example/web:1.2", parameters: [{ key: "cap-add", value: "NET_ADMIN" }] },
      portMappings: [{ containerPort: 8080, hostPort: 0, protocol: "tcp", name: "http" }, { containerPort: 9090, hostPort: 0, protocol: "tcp", name: "port-9090" }],
      volumes: [{ hostPath: "/data", containerPath: "/data", mode: "RO" }],
    },
    networks: [{ mode: "container/bridge" }],
    env: { A: "b", B: "c d" },
    args: ["serve", "--port", "8080"],
  });
  assert.equal(notes.length, 3);
  assert.equal(it.convert("docker run --network host nginx").app.id, "/nginx");
  assert.deepEqual(it.convert("sudo docker run --net=host nginx").app.networks, [{ mode: "host" }]);
  for (const bad of ["ls", "docker ps", "docker run", "docker run -d"]) assert.throws(() => it.convert(bad), Error, bad);
});

test("events come whole, however the stream is cut", () => {
  const text = ": hello\r\n\r\nevent: a\r\nid: 1-0-0\r\ndata: {\"x\":1}\r\n\r\n\r\nevent: b\r\ndata: 1\r\ndata: 2\r\n\r\n";
  for (const size of [1, 2, 3, 7, 1000]) {
    const parser = new it.Parser();
    const told = [];
    for (let at = 0; at < text.length; at += size) told.push(...parser.take(text.slice(at, at + size)));
    assert.deepEqual(told, [{ id: "1-0-0", name: "a", data: '{"x":1}' }, { id: "", name: "b", data: "1\n2" }], `${size}`);
  }
});

test("services are named as agents name them", () => {
  const names = (fields) => it.services(app({ id: "/pay/api", ...fields })).map((s) => s.name);
  assert.deepEqual(names({}), ["api-pay"]);
  const container = { portMappings: [{ containerPort: 1, name: "http" }, { containerPort: 2, name: "admin" }, { containerPort: 3 }, { containerPort: 4, labels: { consul: "Metrics" } }] };
  assert.deepEqual(names({ container }), ["api-pay", "api-pay-admin", "metrics"]);
  assert.deepEqual(names({ labels: { consul: "false" } }), []);
  assert.deepEqual(names({ labels: { consul: "Pay API" } }), ["pay-api"]);
  assert.deepEqual(names({ env: { CONSUL_SERVICE_NAME: "x" } }), ["x"]);
});

test("spans and words of a shell", () => {
  for (const [ms, text] of [[0, "0 s"], [89_000, "89 s"], [90_000, "1 min"], [3_600_000 * 3 + 720_000, "3 h 12 min"], [86_400_000 * 2 + 14_400_000, "2 d 4 h"]]) assert.equal(it.span(ms), text);
  assert.equal(it.cli.scale("/a", 3), "ekiden app scale /a 3");
  assert.equal(it.cli.rollback("/a", "2026-11-28T06:05:34.156Z", true, "answers 500", true), "ekiden rollback /a --to 2026-11-28T06:05:34.156Z --reason 'answers 500' --force");
  assert.equal(it.cli.rollback("/a", "2026-11-28T06:05:34.156Z", false), "ekiden rollback /a --to 2026-11-28T06:05:34.156Z --no-pin");
  assert.equal(it.cli.unlock("/pay", "an incident"), "ekiden unlock /pay --break 'an incident'");
  assert.equal(it.word("it's"), `'it'\\''s'`);
});

test("an environment is where the command line has it, and is named there as people name it", () => {
  for (const [typed, scope, path, name] of [
    ["1423", undefined, "/previews/pr-1423", "1423"],
    ["load-test", "/", "/previews/load-test", "load-test"],
    ["pay/pr-7", "/", "/previews/pay/pr-7", "pay/pr-7"],
    ["7", "/pay", "/pay/previews/pr-7", "7 --in /pay/previews"],
    ["/sandbox/2026", "/", "/sandbox/2026", "/2026 --in /sandbox"],
  ]) {
    assert.equal(it.pathOf(typed, scope), path);
    assert.equal(it.cli.extend(path, "8h"), `ekiden preview extend ${name} --ttl 8h`);
  }
  const wish = { base: "/staging", ttl: "72h", apps: { "pay/api": { image: "api:2" }, web: {} } };
  assert.equal(it.cli.preview("/previews/pr-7", wish), "ekiden preview up --pr 7 --base /staging --set pay/api=api:2 --set web=IMAGE --ttl 72h");
  assert.equal(it.cli.preview("/sandbox/anna", { base: "/", ttl: "1h", full: true }, true), "ekiden preview up --name anna --in /sandbox --base / --full --ttl 1h --force");
  assert.equal(it.cli.swap("/previews/pr-7", {}), "ekiden preview swap 7 APP=IMAGE");
  assert.equal(it.original({ path: "/previews/pr-7", base: "/staging" }, "/previews/pr-7/pay/api"), "/staging/pay/api");
  assert.equal(it.original({ path: "/sandbox/anna", base: "/" }, "/sandbox/anna/web"), "/web");
  assert.equal(it.original({ path: "/sandbox/anna" }, "/sandbox/anna/web"), undefined);
});

test("a job's page says how it ran, and when it will", () => {
  const at = (s) => new Date(Date.now() + s * 1000).toISOString();
  const ended = (result, message) => ({ number: 7, failures: 0, startedAt: at(-11_000), endedAt: at(-10_805), result, message });
  for (const [given, says] of [
    [{ runs: [] }, /^No runs yet\. The job runs when you deploy it or start it manually\.$/],
    [{ schedule: "@daily", nextRunAt: at(7205), runs: [ended("succeeded", "exit code 0")] }, /^The last run succeeded 3 h ago\. Next run at .*, in 2 h\.$/],
    [{ schedule: "@daily", runs: [ended("failed", "exit code 3")] }, /^The last run failed 3 h ago: exit code 3\.$/],
    [{ schedule: "@daily", runs: [ended("stopped", "somebody killed it")] }, /^The last run was stopped 3 h ago: somebody killed it\.$/],
    [{ schedule: "@daily", run: { number: 8, failures: 1, startedAt: at(-245) }, runs: [ended("succeeded")] }, /^Run 8 has been in progress for 4 min\. 1 attempt failed\.$/],
  ]) assert.match(it.ran(given), says);
});

test("lines are shown without what moves a terminal, and with what was looked for", () => {
  assert.equal(it.plain("\u001b[31mred\u001b[0m \u001b]0;title\u0007plain\ttab\u0008"), "red plain\ttab");
  assert.match(it.plain("x".repeat(5000)), /^x{4000} … 1000 more characters$/);
  const parts = (text, search) => it.marked(text, search).map((part) => (part.isFound ? `[${part.text}]` : part.text)).join("");
  assert.equal(parts("an error, another error", /error/g), "an [error], another [error]");
  assert.equal(parts("nothing", /error/g), "nothing");
  assert.equal(parts("", /error/g), "");
  assert.equal(parts("a", /x*/g), "a", "what is found nowhere in particular is no reason to stop");
});

test("measurements become lines with gaps, and what is not counted none", () => {
  const at = (s, fields) => ({ time: new Date(1_795_219_200_000 + s * 1000).toISOString(), ...fields });
  const stats = {
    step: 15,
    leftOut: 0,
    total: [at(0, { instances: 1, cpus: 0.5, cpusAsked: 1, memoryBytes: 32 << 20, memoryLimitBytes: 64 << 20 }), at(45, { instances: 2, cpus: 1, cpusAsked: 2, memoryBytes: 64 << 20, oomKills: 1, failures: 1 })],
    instances: [{ instance: "web.00e1de40-e1de-8000-8000-000010000001", node: "n1", values: [at(45, { cpus: 0.25 })] }],
  };
  const [cores, memory, ...others] = it.charts(stats, false);
  assert.deepEqual([cores.title, cores.times.length, cores.lines[0].values], ["CPU cores", 4, [0.5, null, null, 1]]);
  assert.deepEqual(memory.lines.map((line) => [line.name, line.isBound, line.values[0]]), [["used", false, 32 << 20], ["limit", true, 64 << 20]]);
  assert.deepEqual(others, []);
  assert.deepEqual(it.charts(stats, true).map((one) => one.lines.map((line) => [line.name, line.values])), [[["10-1 on n1", [null, null, null, 0.25]]]]);
  assert.deepEqual(it.failures(stats).map((mark) => mark.what), ["out of memory"]);
  assert.equal(it.gist(stats), "2 instances use 1 of 2 reserved cores and 64 MiB of memory.");
  assert.equal(it.gist({ ...stats, total: [] }), "No measurements in this period.");
  assert.deepEqual(it.charts({ ...stats, total: [] }, false), []);
});

test("of a release's stages those count that took time, and of all releases the one that took most", () => {
  const stages = (tests, health) => [{ name: "build", seconds: 0 }, { name: "tests", seconds: tests }, { name: "health", seconds: health }];
  assert.deepEqual(it.parts(stages(3, 1)), [{ name: "tests", seconds: 3, part: 0.75 }, { name: "health", seconds: 1, part: 0.25 }]);
  assert.deepEqual(it.parts(stages(0, 0)), []);
  // One that was slow weighs more than two that were not.
  assert.deepEqual(it.longest([{ stages: stages(10, 1) }, { stages: stages(10, 1) }, { stages: stages(0, 78) }]), { name: "health", seconds: 80, part: 0.8 });
  assert.equal(it.longest([]), undefined);
});

test("a commit leads to where it is shown, if that can be told", () => {
  const run = { url: "https://github.example/pay/api/actions/runs/7" };
  for (const [repo, ci, expect] of [
    ["https://git.example/pay.git", undefined, "https://git.example/pay/commit/abc"], ["https://git.example/pay/", undefined, "https://git.example/pay/commit/abc"],
    ["pay/api", run, "https://github.example/pay/api/commit/abc"], ["pay/api", undefined, undefined], ["pay/other", run, undefined],
    ["git@git.example:pay.git", run, undefined], ["javascript:alert(1)", undefined, undefined], ["pay", { url: "javascript:/pay/" }, undefined], [undefined, run, undefined],
  ]) assert.equal(it.commitHref({ sha: "abc", repo }, ci), expect, `${repo}`);
  assert.equal(it.commitHref({ repo: "https://git.example/pay" }, run), undefined);
});

test("a change log has headings, lists and lines, and not its title twice", () => {
  assert.deepEqual(it.pieces("# 1.4.0\n\n## New\n\n- sorting (333)\n- paging (444)\n\nBy **anna**.\n"), [{ heading: "New" }, { items: ["sorting (333)", "paging (444)"] }, { line: "By **anna**." }]);
  assert.deepEqual(it.pieces("\n"), []);
});

test("what a comparison has shown has the numbers of the command line", () => {
  const amounts = [[1.284, "s"], [0.0123, "s"], [0, "s"], [47_290_778, "bytes"], [12, "bytes"], [1200, "req/s"], [1.139, ""], [null, "s"]];
  assert.deepEqual(amounts.map((one) => it.amount(...one)), ["1.284 s", "12.3 ms", "0 s", "45.1 MiB", "12 bytes", "1200 req/s", "1.139", "–"]);
  assert.deepEqual([1.284, 0.90909, 1.00001, 0.9999, 4.5, Infinity, 0].map(it.change), ["+28.4 %", "−9.1 %", "0.0 %", "0.0 %", "+350 %", "+∞ %", "−100 %"]);
  // What is infinite is left out of a report.
  for (const [metric, expected] of [
    [{ ratio: 1, low: 0 }, "−100 % … +∞ %"], [{ ratio: 1.1, low: 1.05, high: 1.2 }, "+5.0 % … +20.0 %"], [{ parent: 0, child: 1, low: 2 }, "+100 % … +∞ %"], [{ parent: 2, child: 2 }, undefined],
  ]) {
    const known = it.changeOf(metric);
    assert.equal(known && it.interval(known), expected);
  }
  const metrics = [{ name: "cpu", ratio: 1.5, verdict: "fail" }, { name: "memory", ratio: 1.06, verdict: "warn" }];
  assert.equal(it.result({ verdict: "fail", metrics }), "worse than the baseline: cpu +50.0 %");
  assert.equal(it.result({ verdict: "pass", metrics: [] }), "no worse than the baseline");
});

test("a change is drawn between its limits, and what is beyond ends at the edge", () => {
  assert.deepEqual(it.limits([{ ratio: 1.2 }]), [1.05, 1.1]);
  assert.deepEqual(it.limits([{}, { limits: [0.95, 0.9] }]), [0.95, 0.9], "more of it is better");
  const down = it.scale([{ ratio: 1.2, low: 0, high: Infinity }, { ratio: Infinity, low: 2, high: Infinity }], [1.05, 1.1]);
  const places = [Infinity, 1.2, 1.1, 1.05, 1, 0].map(down);
  assert.deepEqual(places, [...places].sort((a, b) => a - b), "more is higher");
  assert.deepEqual([places[0], places.at(-1)], [0, 1]);
  assert.ok(places[1] > 0.1 && places[4] < 0.9, "none of them is at the edge");
});

/** Returns a generator of short strings made of characters that parsers treat specially. The seed is fixed. */
function awkwardStrings() {
  const parts = ["a", "B", "1", " ", "\t", "\n", "\r", '"', "'", "\\", "#", "=", "$", "[", "]", "n", "export ", "é", "\u00a0", "\ufeff", "😀"];
  let state = 1;
  const next = (n) => (state = (state * 48_271) % 2_147_483_647) % n;
  return () => Array.from({ length: next(7) }, () => parts[next(parts.length)]).join("");
}

test("any names and values survive being printed and parsed as .env text", () => {
  const random = awkwardStrings();
  for (let n = 0; n < 5000; n++) {
    const pairs = [...new Map([[random(), random()], [random(), random()], [random(), random()]])];
    const text = it.printPairs(pairs);
    assert.ok(!text.includes("\r"), "a text area would change a carriage return");
    assert.deepEqual(it.parsePairs(text), { pairs, warnings: [] }, JSON.stringify(text));
  }
});

test(".env text is parsed, and ambiguous text is rejected with its line", () => {
  const text = '\ufeff# comment\r\n\nexport A=1\r\nB="a \\"b\\"\\n\\d" # note\nC=\'x\\n\ny\'\n  D = two words \nE=a#b=c\nF=\nG=$HOME\nexport=1\nH=x # y';
  const { pairs, warnings } = it.parsePairs(text);
  assert.deepEqual(Object.fromEntries(pairs), { A: "1", B: 'a "b"\n\\d', C: "x\\n\ny", D: "two words", E: "a#b=c", F: "", G: "$HOME", export: "1", H: "x" });
  assert.match(warnings.join("|"), /^Line 12: [^|]* H [^|]*$/);
  for (const [bad, error] of [
    ["A=1\nsecond line", /Line 2: expected NAME=value/], ["A: 1", /Line 1: expected/], ["=1", /Line 1: expected/], ["two words=1", /Line 1: expected/],
    ['A="1\n2"\nB="open', /Line 3: .* not closed/], ["A='it's'", /after the closing quote/], ["A=1\nA=2", /Line 2: A is set twice/],
  ]) assert.throws(() => it.parsePairs(bad), error);
});

test("any arguments survive being quoted and split", () => {
  const random = awkwardStrings();
  for (let n = 0; n < 5000; n++) {
    const args = [random(), random(), random()];
    assert.deepEqual(it.splitArguments(args.map(it.word).join(" ")), args);
  }
  assert.deepEqual(it.splitArguments('a\\ b "c\\d\\"" \\\n \'e\\\nf\' ""'), ["a b", 'c\\d"', "e\\\nf", ""]);
  for (const bad of ['a "b', "it's", "a\\", "docker run -m lots web", "docker run --cpus 0,5 web"]) assert.throws(() => it.convert(bad), /not closed|backslash|expected a/, bad);
});

const STORED = {
  id: "/a", instances: 2, cpus: 0.02, mem: 64, args: ["sleep", "a b"], backoffFactor: 1.5,
  env: { MULTI: "1\r\n2", KEY: { secret: "key" } }, secrets: { key: { source: "/key" } },
  labels: { "a.b": " x", EKIDEN_RELEASE_COMMAND: "migrate\nseed" },
  networks: [{ mode: "container/bridge" }],
  container: {
    type: "DOCKER", docker: { image: "web:1", forcePullImage: true },
    portMappings: [{ containerPort: 53, name: "tcp", protocol: "tcp", servicePort: 10_001 }, { containerPort: 53, name: "udp", protocol: "udp", hostPort: 53 }],
  },
  healthChecks: [{ protocol: "MESOS_HTTP", path: "/up", portIndex: 0 }, { protocol: "TCP", port: 53 }],
};

/** The differences that typing into the form makes, by path. */
const edited = (typed, stored = STORED) => Object.fromEntries(it.differences(stored, it.applyForm(stored, typed).definition).map((d) => [d.path, d.after]));

test("a form field changes only its own part of the definition", () => {
  const { texts } = it.applyForm(STORED, {});
  assert.equal(it.applyForm(STORED, texts).definition, STORED);
  for (const [typed, expected] of [
    [{ cpus: "0.020", mem: "64." }, {}],
    [{ cpus: ".5" }, { cpus: 0.5 }],
    [{ image: "web:2" }, { "container.docker.image": "web:2" }],
    [{ env: `${texts.env}\nconstructor=1\n__proto__=2` }, { "env.constructor": "1", "env.__proto__": "2" }],
    [{ env: "" }, { "env.MULTI": undefined }],
    [{ labels: "" }, { "labels.a.b": undefined }],
    [{ command: `${texts.command} ''` }, { args: ["sleep", "a b", ""] }],
    [{ command: '["x", "y z"]' }, { args: ["x", "y z"] }],
    [{ commandMode: "shell" }, { cmd: "sleep 'a b'", args: undefined }],
    [{ ports: "54 tcp, 53 udp" }, { "container.portMappings[0].containerPort": 54 }],
    [{ checkPath: "/ok" }, { "healthChecks[0].path": "/ok" }],
    [{ check: "TCP", checkPath: "/ok" }, { "healthChecks[0].protocol": "MESOS_TCP", "healthChecks[0].path": undefined }],
  ]) assert.deepEqual(edited(typed), expected, JSON.stringify(typed));
  const swapped = it.applyForm(STORED, { ports: "53 udp, 53 tcp" }).definition;
  assert.deepEqual(swapped.container.portMappings, STORED.container.portMappings.toReversed());
  assert.deepEqual(swapped.healthChecks.map((check) => check.portIndex), [1, undefined]);
  assert.deepEqual(it.applyForm(STORED, { network: "host" }).definition.portDefinitions, [{ port: 10_001, name: "tcp", protocol: "tcp" }, { port: 0, name: "udp", protocol: "udp" }]);
});

test("the form rejects input that it would have to guess at", () => {
  for (const [field, texts] of Object.entries({
    cpus: ["", " ", "0,5", "0x10", "1e3", "-1", "Infinity"], mem: ["64MB"], instances: ["1.5", "9007199254740993"], ports: ["80:8080", "80 a b", "70000"],
    env: ["KEY=plain"], labels: ["EKIDEN_RELEASE_COMMAND=x"], command: ['"open', '["a", 1]'],
  })) {
    for (const text of texts) {
      const form = it.applyForm(STORED, { [field]: text });
      assert.deepEqual([Object.keys(form.errors), form.texts[field], form.definition], [[field], text, STORED], `${field}: ${text}`);
    }
  }
});

test("the form does not edit a value that it cannot represent", () => {
  const legacy = { id: "/a", cmd: "a\r\nb", container: { docker: { network: "BRIDGE", portMappings: [{ containerPort: 80 }] } } };
  const { texts, definition } = it.applyForm(legacy, { command: "x", network: "host", ports: "81" });
  assert.deepEqual([texts.command, texts.network, texts.ports, definition], [undefined, undefined, undefined, legacy]);
});

test("concurrent edits are merged field by field, whatever the names contain", () => {
  const base = { labels: { "a.b[0]": "1", gone: "1" }, cpus: 1, checks: [{ path: "/", port: 1 }] };
  const mine = { labels: { "a.b[0]": "1", gone: "1", mine: "1" }, cpus: 2, checks: [{ path: "/up", port: 1 }] };
  const theirs = { labels: { "a.b[0]": "2" }, cpus: 3, checks: [{ path: "/", port: 2 }] };
  assert.deepEqual(it.merge(base, mine, theirs), { labels: { "a.b[0]": "2", mine: "1" }, cpus: 2, checks: [{ path: "/up", port: 2 }] });
});

test("a failed deployment blames the apps that its reason names", () => {
  const changes = ["/a", "/a/job", "/b"].map((app) => ({ app, settled: false }));
  const blamed = (reason) => it.failedApps({ status: "failed", changes, waiting: [reason] });
  assert.deepEqual(blamed("run 1 of job /a/job failed: cannot open /b"), ["/a/job"]);
  // Deployments that an earlier version stored have this wording.
  assert.deepEqual(blamed("no progress for 60 s; /a: 1 to launch; /a/job, /b wait for those that they depend on"), ["/a"]);
  assert.deepEqual(blamed("no progress for 60 s; /a: 1 to launch; waiting for their dependencies: /a/job, /b"), ["/a"]);
});

test("a deployment that a rollback superseded is shown as rolled back", () => {
  const bad = { id: "1", status: "superseded", by: "2", changes: [{ app: "/a", from: "v1", to: "v2" }, { app: "/b", from: "v1", to: "v2" }] };
  const next = { id: "2", status: "succeeded", changes: [{ app: "/a", from: "v2", to: "v3" }] };
  assert.equal(it.displayStatus(bad, [bad, next], "/a"), "superseded");
  const all = [bad, { ...next, isRollback: true }];
  assert.deepEqual(["/a", "/b", undefined].map((app) => it.displayStatus(bad, all, app)), ["rolled-back", "superseded", "superseded"]);
  assert.deepEqual([bad, { ...bad, status: "rolled-back" }].map((before) => it.isRollback(next, [before, next])), [false, true]);
});

test("the retention time is exact, and scaling explains which instances start empty", () => {
  assert.deepEqual([604_800, 129_600, 60, 90].map(it.retention), ["7 days", "36 hours", "1 minute", "90 seconds"]);
  assert.match(it.scalingNote(1, 0), /^1 new instance starts with an empty volume/);
  assert.match(it.scalingNote(3, 1), /^1 new instance reuses an unused volume and its data\. 2 new instances each start with an empty volume/);
  assert.match(it.scalingNote(1, 0, "/seed"), /starts from the snapshot \/seed\./);
  assert.doesNotMatch(it.scalingNote(1, 2), /empty/);
  assert.match(it.scalingNote(-1, 0), /are kept/);
});

test("scaling a group gives no service and no job a second instance", () => {
  const app = { instances: { wanted: 1 }, labels: {} };
  const service = { ...app, labels: { EKIDEN_BACKING_SERVICE: "postgres" } };
  assert.equal(it.scaledText(app, 2), "1 → 2");
  assert.match(it.scaledText(service, 2), /^stays at 1/);
  assert.equal(it.scaledText(service, 0), "1 → 0");
  assert.match(it.scaledText({ ...app, job: {} }, 2), /^unchanged/);
});

test("API errors that are written for programs are reworded", () => {
  assert.equal(it.fieldError("/mem", "error.expected.jsnumber"), "must be a number");
  assert.match(it.fieldError("/id", "must fully match regular expression '^a$'"), /lowercase letters/);
  assert.equal(it.fieldError("/cpus", "must be positive"), "must be positive");
  assert.equal(it.summarize({ status: 422, message: "Object is not valid" }), "Some fields are invalid.");
  const time = "2026-11-28T06:05:34.156Z";
  const [text, command] = it.summarize({ status: 409, message: `pinned to ${time}: \`--to ${time}\`` }).split("`");
  assert.deepEqual([text.includes(time), command], [false, `--to ${time}`]);
});

test("the log line that names the cause is the last error, or else the last line", () => {
  const cause = (...texts) => it.likelyCause({ lines: texts.map((text) => ({ text })) });
  assert.equal(cause("starting", "TypeError: no key", "    at error.js:1", "bye"), "TypeError: no key");
  assert.equal(cause("starting", "\u001b[31mno such column\u001b[0m", " "), "no such column");
  assert.equal(cause(), undefined);
});

test("the apps of a group are listed before its subgroups", () => {
  assert.deepEqual(["/shop/web", "/shop/staging/api", "/zoo", "/shop-2/a", "/shop/api"].sort(it.treeOrder), ["/zoo", "/shop/api", "/shop/web", "/shop/staging/api", "/shop-2/a"]);
});

test("attaching and detaching a secret leaves other references alone", () => {
  const data = { containerPath: "/data", mode: "RW", persistent: { size: 1 } };
  const file = { containerPath: "/run/key", secret: "key" };
  const app = { secrets: { key: { source: "pay/key" } }, env: { KEY: { secret: "key" }, A: "1" }, container: { volumes: [data, file] } };
  assert.deepEqual(it.attachPatch(app, "/key", "env", "B"), { secrets: { "key-2": { source: "/key" } }, env: { B: { secret: "key-2" } } });
  assert.deepEqual(it.attachPatch(app, "/pay/key", "file", "/k").container.volumes, [data, file, { containerPath: "/k", secret: "key" }]);
  const [variable, mount] = it.secretUses(app);
  assert.deepEqual(it.detachPatch(app, variable), { env: { KEY: null } });
  assert.deepEqual(it.detachPatch({ ...app, env: {} }, mount), { container: { volumes: [data] }, secrets: { key: null } });
  assert.deepEqual(["/smtp", "/pay/key", "/pay/api/key", "/pay/web/key", "/pa/key"].map((secret) => it.canUse("/pay/api", secret)), [true, true, true, false, false]);
});

test("a diagnostic selects its characters, and a file must define the edited app", () => {
  const text = "a: 1\n😀: 😀wrong\n";
  assert.equal(text.slice(...it.rangeOf(text, { line: 2, column: 5, length: 5 })), "wrong");
  const one = { request: { apps: [{ id: "/a" }] }, definitions: [{ id: "/a" }], errors: [] };
  assert.equal(it.requireApp(one, "/a"), one);
  assert.equal(it.requireApp(one, "/b").request, undefined);
  const others = [{ ...one, definitions: [{ id: "/a" }, { id: "/db" }] }, { ...one, request: { ...one.request, environment: "live" } }];
  assert.deepEqual([one, ...others].map(it.needsDeploy), [false, true, true]);
});

test("a service lists its password and the apps that depend on it", () => {
  const service = (id, type, secrets) => ({ id, labels: { EKIDEN_BACKING_SERVICE: type }, secrets });
  const apps = [service("/a/db", "postgres:17", { password: { source: "/a/db-password" } }), service("/a/cache", "memcached"), { id: "/a/web", labels: {}, dependencies: ["/a/db"] }];
  assert.deepEqual(it.backingServices(apps).map(({ type, secret, users }) => [type, secret, users]), [["postgres:17", "/a/db-password", ["/a/web"]], ["memcached", undefined, []]]);
});

test("an environment runs the last release that was not rolled back", () => {
  const deployed = (name, environment, status, by) => ({ release: `/pay/${name}`, environment, status, by });
  const history = [deployed("4", "live", "failed", "undo"), deployed("3", "live", "rolled-back"), { status: "succeeded" }, deployed("3", "test", "running"), deployed("2", "live", "succeeded"), deployed("1", "live", "succeeded")];
  assert.deepEqual(it.placements(history).map((one) => `${one.environment} ${one.release}`), ["live /pay/2", "test /pay/3"]);
});

test("an environment differs from its release only while an app has another definition", () => {
  const promoted = (name, version, ...apps) => ({ release: `/pay/${name}`, environment: "live", status: "succeeded", version, changes: apps.map((id) => ({ app: id, to: version })) });
  const history = [promoted("2", "2", "/live/api"), promoted("1", "1", "/live/api", "/live/web")];
  const differing = (api, web) => it.deviations(it.placements(history)[0], history, [{ id: "/live/api", ...api }, { id: "/live/web", ...web }]).map((one) => one.id);
  const [api, web] = [{ configuredAt: "2", release: "/pay/2" }, { configuredAt: "1", release: "/pay/1" }];
  assert.deepEqual(differing(api, web), []);
  assert.deepEqual(differing(api, { configuredAt: "3" }), ["/live/web"], "edited");
  assert.deepEqual(differing(api, { ...web, configuredAt: "4" }), [], "the edit was rolled back");
  assert.deepEqual(differing({ configuredAt: "4", release: "/pay/1" }, web), ["/live/api"], "rolled back to the previous release");
});

const summaryOf = (id, fields = {}) => ({ id, status: "running", configuredAt: "1", labels: {}, ...fields });
const arranged = (apps, more = {}) => it.arrange({ apps: apps.map((one) => (typeof one === "string" ? summaryOf(one) : one)), deployments: [], previews: [], directories: [], ...more });
const outline = ({ projects }) => projects.map((one) => `${one.path}: ${one.environments.map((env) => `${it.environmentLabel(one, env)}=${env.group}(${env.apps.length})`).join(" ")}`);

test("the usual ways to name an environment's group lead to one project", () => {
  for (const [group, declared, project, name] of [
    ["/shop", "", "/shop", ""], ["/shop", "production", "/shop", "production"], ["/staging/shop", "", "/shop", "staging"], ["/shop/staging", "", "/shop", "staging"],
    ["/shop-staging", "", "/shop", "staging"], ["/shop-eu", "eu", "/shop", "eu"], ["/prod/shop", "production", "/shop", "production"],
    ["/load-test", "", "/load-test", ""], ["/staging", "", "/staging", ""],
  ]) assert.deepEqual(it.splitGroup(group, declared), { project, name }, group);
});

test("apps are arranged by project and environment, and none is lost", () => {
  const directories = [{ environment: "production", apps: { "/shop/web": "ekiden.yaml" } }];
  const previews = [{ path: "/previews/pr-7", base: "/staging" }, { path: "/shop/run-1", networkOf: "/shop/web" }];
  const all = arranged(["/previews/pr-7/shop/web", "/staging/shop/web", "/shop/web", "/shop/workers/mail", "/shop/run-1/job", "/blog/web", "/blog/staging/web", "/loose"], { directories, previews });
  assert.deepEqual(outline(all), ["/blog: default=/blog(1) staging=/blog/staging(1)", "/shop: production=/shop(2) staging=/staging/shop(1) pr-7=/previews/pr-7/shop(1)"]);
  assert.deepEqual(all.others.map((one) => one.id), ["/loose"]);
  const found = (path) => it.locate(all.projects, path)?.environment.group;
  assert.deepEqual(["/staging/shop", "/shop/workers", "/shop/none", "/none"].map(found), ["/staging/shop", "/shop", undefined, undefined]);
});

test("groups that get the same releases are one project", () => {
  const deployments = ["/eu/store/web", "/staging/shop/web"].map((id) => ({ release: "/staging/shop/1.0", changes: [{ app: id }] }));
  const all = arranged([summaryOf("/eu/store/web", { environment: "production" }), "/staging/shop/web"], { deployments });
  assert.deepEqual(outline(all), ["/shop: production=/eu/store(1) staging=/staging/shop(1)"]);
  assert.equal(it.locate(all.projects, "/shop").environment.group, "/eu/store");
});

const problemOf = (kind, id, severity, fields = {}) => ({ subject: { kind, id }, apps: kind === "app" ? [id] : [], severity, check: "apps", effects: [], ...fields });
const indexOf = (list, freshness = "current") => new it.ProblemIndex({ problems: [], pending: [], notChecked: [], ...list }, freshness);
const healthOf = (index, fields) => Object.values(it.health(arranged([summaryOf("/shop/web", fields)]).projects[0].environments, index)).join(": ");

test("projects with problems come first, and a preview's problems do not count", () => {
  const apps = ["/a/web", "/previews/1/web", "/m/web", summaryOf("/b/web", { status: "suspended" }), "/z/web", summaryOf("/z/web-release", { job: {} })];
  const index = indexOf({ problems: [problemOf("app", "/previews/1/web", "critical"), problemOf("app", "/z/web-release", "critical"), problemOf("app", "/m/web", "warning")] });
  const { projects } = arranged(apps, { previews: [{ path: "/previews/1", base: "/a" }] });
  assert.deepEqual(it.worstProjectsFirst(projects, index).map((project) => project.path), ["/z", "/m", "/a", "/b"]);
});

test("a project's badge counts the problems of its apps, group, secrets and certificates", () => {
  for (const [problem, badge] of [
    [problemOf("app", "/shop/web", "critical"), "bad: 1 problem"], [problemOf("group", "/shop", "warning"), "warn: 1 problem"],
    [problemOf("secret", "/shop/key", "critical"), "bad: 1 problem"], [problemOf("certificate", "shop.test", "warning", { apps: ["/shop/web"] }), "warn: 1 problem"],
    [problemOf("app", "/shop/web", "critical", { mute: {} }), "mute: 1 muted"], [problemOf("app", "/shop/web", "notice"), "ok: Healthy"], [problemOf("app", "/shop-2/web", "critical"), "ok: Healthy"],
  ]) assert.equal(healthOf(indexOf({ problems: [problem] })), badge, JSON.stringify(problem));
  assert.equal(healthOf(indexOf({}), { status: "deploying" }), "info: Deploying");
  assert.equal(healthOf(indexOf({ problems: [problemOf("app", "/shop/web", "warning")] }), { status: "deploying" }), "warn: 1 problem");
});

test("a project that was not checked is not healthy", () => {
  assert.equal(healthOf(new it.ProblemIndex(undefined, "loading")), "mute: Checking");
  assert.equal(healthOf(indexOf({}, "failed")), "wait: Not checked");
  for (const subject of [{ kind: "app", id: "/shop/web" }, { kind: "cluster", id: "/" }]) assert.equal(healthOf(indexOf({ notChecked: [{ subject }] })), "wait: Not checked");
  const onNode = (app) => healthOf(indexOf({ notChecked: [{ subject: { kind: "node", id: "n1" }, apps: [app] }] }));
  assert.deepEqual(["/shop/web", "/blog/web"].map(onNode), ["wait: Not checked", "ok: Healthy"]);
  assert.equal(healthOf(indexOf({ pending: [problemOf("app", "/shop/web", "warning")] })), "info: Checking");
});

test("an effect is shown under its cause, without the effects on other apps", () => {
  const effects = [problemOf("app", "/a", "warning"), problemOf("app", "/a", "warning", { check: "data" }), problemOf("app", "/b", "critical"), problemOf("app", "/c", "critical", { mute: {} })];
  const lost = problemOf("node", "n1", "critical", { effects });
  const index = indexOf({ problems: [lost] });
  const subject = (id) => ({ kind: "app", id });
  assert.deepEqual(index.about([lost.subject]).attention, [lost]);
  assert.deepEqual(index.about([subject("/a")]).attention, [{ ...lost, effects: effects.slice(0, 2) }]);
  assert.deepEqual(index.about([subject("/a")], "data").attention[0].effects, [effects[1]]);
  assert.deepEqual(["/a", "/b", "/c", "/d"].map((id) => it.badgeOf(index.about([subject(id)]))?.tone), ["warn", "bad", "mute", undefined]);
  assert.deepEqual(index.worstFirst(["/d", "/c", "/a", "/b"], subject), ["/b", "/a", "/d", "/c"]);
});

test("a runbook keeps its code blocks, and names the files that it links to", () => {
  assert.deepEqual(it.runbookPieces("# code\n\nSee [Other](Other.md).\n\n```sh\n# on the node\nls\n```\n\n## Fix\n\n- [Recover](../how-to/a.md#b) it.\n"), [
    { line: "See Other." }, { code: "# on the node\nls" }, { heading: "Fix" }, { items: ["Recover (`docs/how-to/a.md`) it."] },
  ]);
});

test("scaling is not a project's last deploy", () => {
  const deployed = (id, app, action) => ({ id, changes: [{ app, action, to: id }] });
  const history = [deployed("4", "/b/web", "replace"), deployed("3", "/a/web", "scale"), deployed("2", "/a/web", "scale"), deployed("1", "/a/web", "create")];
  assert.deepEqual(it.deploysOf([summaryOf("/a/web", { configuredAt: "2" })], history).map((one) => one.id), ["2", "1"]);
});

test("an automatic rollback does not hide the failed deploy, and a first deploy has nothing to return to", () => {
  const [undo, failed] = [{ id: "2", changes: [{ from: "1" }] }, { id: "1", status: "failed", changes: [{}] }];
  assert.deepEqual([[undo, { ...failed, by: "2" }], [undo, failed], []].map((one) => it.lastDeploy(one)?.id), ["1", "2", undefined]);
  assert.deepEqual([[failed], [undo, failed], []].map(it.isFirstDeploy), [true, false, false]);
});

test("a deploy is named by the best text that it has", () => {
  const changes = ["/a/web", "/a/web-release"].map((id) => ({ app: id, action: "replace" }));
  const git = { subject: "Fix totals" };
  const titles = [{}, { git }, { git, comment: "hotfix" }, { git, comment: "release 1.4", release: "/a/1.4" }].map((more) => it.titleOf({ changes, ...more }, false));
  assert.deepEqual([...titles, it.titleOf({ changes, git }, true)], ["Update web", "Fix totals", "hotfix", "Release 1.4: Fix totals", "Roll back web"]);
});

test("a rollback leaves out new apps, release jobs, later changes and nested environments", () => {
  const apps = [summaryOf("/a/web", { configuredAt: "2" }), summaryOf("/a/web-release", { configuredAt: "2", job: {} }), summaryOf("/a/new", { configuredAt: "2" }), summaryOf("/a/api", { configuredAt: "3" })];
  const deployment = { changes: apps.map(({ id }) => ({ app: id, to: "2", ...(id !== "/a/new" && { from: "1" }) })) };
  assert.deepEqual(it.undoableApps(deployment, apps), [{ id: "/a/web" }]);
  assert.deepEqual(it.environmentTargets({ group: "/a", apps }, [...apps, summaryOf("/ab/web")], deployment), [{ id: "/a" }]);
  assert.deepEqual(it.environmentTargets({ group: "/a", apps }, [...apps, summaryOf("/a/staging/web")], deployment), [{ id: "/a/web" }]);
  assert.equal(it.rollbackCommand([{ id: "/a" }], true, "too slow", true), "ekiden rollback /a --reason 'too slow' --force");
  assert.equal(it.rollbackCommand([{ id: "/a" }, { id: "/b" }], false, "", false), "ekiden rollback /a --no-pin && ekiden rollback /b --no-pin");
  assert.deepEqual(it.fieldDifferences({ path: "/env", before: { A: "1" } }), [{ path: "env.A", before: "1" }]);
  assert.deepEqual(it.fieldDifferences({ path: "/healthChecks(0)/path", before: "/a", after: "/b" }), [{ path: "healthChecks[0].path", before: "/a", after: "/b" }]);
});

test("traffic charts have gaps where there was no request, and markers for deploys", () => {
  const point = (second, requests, errors, p50Ms) => ({ time: new Date(second * 1000).toISOString(), requests, errors, requestRate: requests / 20, p50Ms });
  const history = { points: [point(0, 1200, 6, 1500), point(20, 0, 0)] };
  const charts = it.trafficCharts(history);
  assert.deepEqual(charts.map((one) => [one.title, ...one.lines[0].values.map((value) => (value === null ? null : one.print(value)))]), [["Requests", "60/s", "0/s"], ["Errors", "0.5 %", null], ["Latency", "1.5 s", null]]);
  assert.equal(it.trafficTotals(history), "1,200 requests, 6 failed (0.5 %).");
  assert.deepEqual(it.trafficCharts({ points: [point(0, 0, 0)] }), []);
  assert.deepEqual(it.trafficCharts({ points: [point(0, 1, 0)] }).map((one) => one.title), ["Requests", "Errors"]);
  const deployed = (second, fields) => ({ version: new Date(second * 1000).toISOString(), changes: [{ app: "/a", action: "replace" }], ...fields });
  const marks = it.deployMarks("/a", [deployed(9, { isRollback: true }), deployed(5, { changes: [] }), deployed(1, { release: "/a/1.4", status: "failed", endedAt: new Date(3000).toISOString() })]);
  assert.deepEqual(marks.map((one) => `${one.at} ${one.what}`), ["1 deploy: 1.4", "3 deploy failed", "9 rollback"]);
});

test("invalid YAML has no data", () => {
  assert.deepEqual(it.readYaml("a:\n  - b: 12\n"), { a: [{ b: 12 }] });
  for (const text of ["a: 1\na: 2", "a: !env B", "a: &x [*x]", "a: *x"]) assert.equal(it.readYaml(text), undefined, text);
});

test("the policy form tells an empty list from an absent one, and keeps unknown fields", () => {
  const stored = { path: "/pay", used: {}, parameters: [], future: 1, quota: { mem: 64 } };
  const texts = it.policyTexts(stored);
  assert.deepEqual([texts.parameters, texts.networks, texts.mem], ["none", "", "64"]);
  const { policy } = it.applyPolicy(stored, { ...texts, networks: "bridge, host", mem: "", cpus: "0.5" });
  assert.deepEqual(JSON.parse(JSON.stringify(policy)), { parameters: [], future: 1, networks: ["bridge", "host"], quota: { cpus: 0.5 } });
  assert.equal(it.policyCommand("/pay", policy), "ekiden auth policy set /pay --network bridge --network host --parameter none --cpus 0.5");
  assert.deepEqual(Object.keys(it.applyPolicy(stored, { ...texts, mem: "1GB" }).errors), ["mem"]);
});

test("the form sets a schedule, a public host and volumes without touching other entries", () => {
  const mount = { containerPath: "/etc/x", hostPath: "/x", mode: "RO" };
  const original = { labels: { team: "pay", EKIDEN_INGRESS_0_HOST: "a.example", EKIDEN_INGRESS_0_PATH: "/a" }, container: { type: "DOCKER", volumes: [mount] } };
  const apply = (typed) => it.applyForm(original, typed);
  assert.deepEqual(apply({ kind: "job", schedule: "@daily", host: "" }).definition.labels, { team: "pay", EKIDEN_JOB: "true", EKIDEN_SCHEDULE: "@daily" });
  assert.deepEqual(apply({ kind: "service", schedule: "@daily" }).definition, original);
  assert.deepEqual(apply({ volumes: "/data 16" }).definition.container.volumes, [mount, { containerPath: "/data", mode: "RW", persistent: { size: 16 } }]);
  assert.match(apply({ volumes: "/data" }).errors.volumes, /not a volume/);
});

test("audit entries and colour codes are decoded", () => {
  assert.equal(it.describeRequest("PUT", "/v3/secrets/pay/key?force=false"), "Set secret /pay/key");
  assert.equal(it.describeRequest("POST", "/v2/apps/pay/api/restart"), "Restart /pay/api");
  assert.equal(it.describeRequest("PUT", "/v3/policies"), "Set the policy of /");
  assert.equal(it.describeRequest("POST", "/logging"), "Other change");
  const runs = it.colorRuns("a\u001b[1;31mb\u001b[48;5;32mc\u001b[md");
  assert.deepEqual(runs.map(({ text, color }) => [text, color]), [["a", undefined], ["b", 1], ["c", 1], ["d", undefined]]);
});

test("amounts in server messages are shown in the UI's units", () => {
  assert.equal(it.withUnits("needs 524288 MiB of memory, 2048 are free"), "needs 512 GiB of memory, 2 GiB are free");
  assert.equal(it.withUnits("InsufficientMemory on 2, UnfulfilledRole on 1, MyApp on 3"), "2 nodes have too little free memory, 1 node has a different role, MyApp on 3");
  assert.equal(it.withUnits("1.420 cpus, 512 MiB"), "1.42 CPUs, 512 MiB");
});

test("cost charts show monthly rates, so that a partly recorded day does not look cheap", () => {
  const day = (date, hours) => ({ start: `2026-11-${date}T00:00:00.000Z`, hours, apps: hours / 2, reserved: hours / 4, used: hours / 8 });
  const [cost, use] = it.costCharts([day("19", 0), day("20", 24), day("21", 2)], "days");
  assert.deepEqual([...cost.lines, ...use.lines].map((line) => [line.name, ...line.values]), [["Apps", 365, 365], ["Reserved", 182.5, 182.5], ["Used", 91.25, 91.25]]);
  assert.deepEqual(it.costCharts([day("19", 0), day("20", 24)], "days"), [], "one point makes no line");
});

test("the policy form keeps, changes and removes a budget", () => {
  const stored = { budget: 300, enforceBudget: true };
  const edit = (texts) => it.applyPolicy(stored, { ...it.policyTexts(stored), ...texts });
  assert.equal(it.policyCommand("/pay", edit({ cpus: "2" }).policy), "ekiden auth policy set /pay --cpus 2 --budget 300 --enforce");
  assert.equal(edit({ budget: "99.5" }).policy.budget, 99.5);
  assert.equal(it.policyCommand("/pay", edit({ budget: "" }).policy), "ekiden auth policy set /pay");
  for (const budget of ["0", "$5", "-1"]) assert.deepEqual(Object.keys(edit({ budget }).errors), ["budget"]);
});

test("a difference shows the changed lines of a file, and otherwise its size", () => {
  const shown = (before, after) => it.differences(before, after).flatMap(it.withoutWholeFiles);
  assert.deepEqual(shown({ files: { "/a": { content: "a\nb\nc\n" } } }, { files: { "/a": { content: "a\nB\nc\n" } } }), [{ path: "files./a.content", before: "b", after: "B" }]);
  assert.deepEqual(shown({ cpus: 1 }, { cpus: 2, files: { "/a": { content: "ää" }, "/b": { base64: "AP8=" } } }), [
    { path: "cpus", before: 1, after: 2 }, { path: "files./a.content", after: "4 bytes" }, { path: "files./b.base64", after: "2 bytes" },
  ]);
});
