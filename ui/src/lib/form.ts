// Maps the app form's fields to and from an app definition.
//
// The form keeps the text that the user typed and applies it to the original definition on every change. Half-typed
// input therefore never damages the definition, and a field that the user did not change is never written.
import { word } from "./cli.ts";
import { type Json, isObject } from "./diff.ts";
import { type Pair, parsePairs, printPairs } from "./dotenv.ts";
import { splitArguments } from "./shell.ts";
import { type SettingName, firstRouteLabel, isFirstRouteLabel, isSettingLabel, setting, settingLabels } from "./settings.ts";

export type Definition = Record<string, Json>;

export type FieldName =
  | "id" | "image" | "commandMode" | "command" | "instances" | "cpus" | "mem" | "network" | "ports" | "env" | "labels" | "check" | "checkPath"
  | "kind" | "schedule" | "timeZone" | "volumes" | "host";

/** A text for some of the form's fields. */
export type FieldTexts = Partial<Record<FieldName, string>>;

export interface FormResult {
  /** The definition with every valid edit applied. */
  definition: Definition;
  /** The text to show in each field. A field is absent if the form cannot represent its value. */
  texts: FieldTexts;
  errors: FieldTexts;
  warnings: FieldTexts;
}

interface Field {
  /** Returns undefined if the field cannot represent the value without changing it. */
  read: (app: Definition) => string | undefined;
  /** Throws if the text is invalid. */
  write: (app: Definition, text: string, context: { texts: FieldTexts; warn: (text: string) => void }) => Definition;
}

const object = (it: Json | undefined): Definition => (isObject(it) ? it : {});
const list = (it: Json | undefined): Json[] => (Array.isArray(it) ? it : []);
const asText = (it: Json | undefined): string | undefined => (it === undefined || it === null ? "" : typeof it === "object" ? undefined : String(it));

/** Browsers remove line breaks from an input, and carriage returns from a text area. */
const without = (pattern: RegExp, text: string | undefined): string | undefined => (text === undefined || pattern.test(text) ? undefined : text);
const oneLine = (it: Json | undefined): string | undefined => without(/[\r\n]/, asText(it));

/** Returns a copy with the given fields set. `undefined` removes a field. */
function assign(to: Definition, changes: Record<string, Json | undefined>): Definition {
  return Object.fromEntries(Object.entries({ ...to, ...changes }).filter((it): it is [string, Json] => it[1] !== undefined));
}

const unlessEmpty = (items: Json[]): Json[] | undefined => (items.length > 0 ? items : undefined);
const container = (app: Definition): Definition => object(app.container);
const docker = (app: Definition): Definition => object(container(app).docker);
const withContainer = (app: Definition, changes: Record<string, Json | undefined>): Definition =>
  assign(app, { container: assign({ type: "DOCKER", ...container(app) }, changes) });

function numberField(name: string, pattern: RegExp, error: string): Field {
  return {
    read: (app) => oneLine(app[name]),
    write(app, text) {
      if (!pattern.test(text.trim()) || Number(text) > Number.MAX_SAFE_INTEGER) throw new Error(error);
      return assign(app, { [name]: Number(text) });
    },
  };
}

const DECIMAL = /^(\d+\.?\d*|\.\d+)$/;

/** Arguments as a shell would split them, or as a JSON list like a Dockerfile's `CMD`. */
function parseArguments(text: string): string[] {
  if (!/^\s*\[\s*["\]]/.test(text)) return splitArguments(text);
  try {
    const items: unknown[] = JSON.parse(text);
    if (items.every((it) => typeof it === "string")) return items;
  } catch {
    // Reported below.
  }
  throw new Error('A JSON list must contain only strings, such as ["sleep", "60"].');
}

function readCommand(app: Definition): string | undefined {
  const args = list(app.args);
  if (args.length === 0) return without(/\r/, asText(app.cmd));
  return !app.cmd && args.every((it) => typeof it === "string") ? without(/\r/, args.map(word).join(" ")) : undefined;
}

const writeCommand: Field["write"] = (app, _, { texts: { command = "", commandMode } }) =>
  commandMode === "args"
    ? assign(app, { cmd: undefined, args: unlessEmpty(parseArguments(command)) })
    : assign(app, { cmd: command.trim() === "" ? undefined : command, args: list(app.args).length > 0 ? undefined : app.args });

const mappings = (app: Definition): Definition[] => list(container(app).portMappings).map(object);

function readNetwork(app: Definition): string | undefined {
  const networks = list(app.networks);
  const isLegacy = docker(app).network || list(docker(app).portMappings).length > 0 || app.ipAddress || list(app.ports).length > 0;
  if (isLegacy || networks.length > 1) return undefined;
  if (networks.length === 0) return mappings(app).length > 0 ? undefined : "host";
  return oneLine(object(networks[0]).mode ?? "container");
}

/** Moves the ports to the field that the new mode uses, with their names, protocols, labels and service ports. */
function writeNetwork(app: Definition, mode: string): Definition {
  const next = assign(app, { networks: [{ mode }] });
  const shared = ({ name, protocol, labels }: Definition): Record<string, Json | undefined> => ({ name, protocol, labels });
  if (mode === "host") {
    const portDefinitions = mappings(app).map((it) => assign({ port: it.servicePort ?? 0 }, shared(it)));
    return withContainer(assign(next, { portDefinitions }), { portMappings: undefined });
  }
  const ports = readNetwork(app) !== "host"
    ? mappings(app).map((it) => assign(it, { networkNames: undefined }))
    : list(app.portDefinitions).map(object).map((it) => {
      const fixed = app.requirePorts ? (it.port ?? 0) : 0;
      return assign({ containerPort: fixed, hostPort: fixed, servicePort: it.port ?? 0 }, shared(it));
    });
  return withContainer(assign(next, { portDefinitions: undefined, requirePorts: undefined }), { portMappings: unlessEmpty(ports) });
}

/** Each port keeps the fields that the form does not show, and each health check keeps its port. */
function writePorts(app: Definition, text: string): Definition {
  const ports = text.split(",").map((it) => it.trim()).filter(Boolean).map((entry) => {
    const [, port, name] = /^(\d+)(?:\s+(\S+))?$/.exec(entry) ?? [];
    if (port === undefined || Number(port) > 65_535) throw new Error(`"${entry}" is not a port. Enter a number up to 65535 and an optional name, such as 8080 http.`);
    return { containerPort: Number(port), name };
  });
  const before = mappings(app);
  const samePort = (n: number, old: number): boolean => ports[n]!.containerPort === (before[old]!.containerPort ?? 0);
  const sameName = (n: number, old: number): boolean => ports[n]!.name === before[old]!.name;
  const rules: ((n: number, old: number) => boolean)[] = [
    (n, old) => samePort(n, old) && sameName(n, old),
    (n, old) => ports[n]!.name !== undefined && sameName(n, old),
    samePort,
    (n, old) => n === old,
  ];
  // For each port, its index before the edit, or -1 if it is new.
  const origins = ports.map(() => -1);
  for (const matches of rules) {
    for (const n of ports.keys()) if (origins[n]! < 0) origins[n] = before.findIndex((_, old) => !origins.includes(old) && matches(n, old));
  }
  const portMappings = ports.map((it, n) => assign(before[origins[n]!] ?? { hostPort: 0, protocol: "tcp" }, it));
  const next = withContainer(app, { portMappings: unlessEmpty(portMappings) });
  if (!Array.isArray(app.healthChecks)) return next;
  const healthChecks = app.healthChecks.map((check) => {
    const moved = origins.indexOf(Number(object(check).portIndex));
    return moved < 0 ? check : assign(object(check), { portIndex: moved });
  });
  return assign(next, { healthChecks });
}

/** The entries that the form keeps without showing them: secret references, and the labels of the release command. */
export function hiddenEntries(app: Definition, field: "env" | "labels"): [string, Json][] {
  const isHidden = ([name, value]: [string, Json]): boolean => typeof value === "object" || (field === "labels" && (isSettingLabel(name, "releaseLine") || isSettingLabel(name, "releaseExec")));
  return Object.entries(object(app[field])).filter(isHidden);
}

function pairsField(field: "env" | "labels", hiddenKind: string): Field {
  return {
    read(app) {
      const hidden = new Map(hiddenEntries(app, field));
      return printPairs(Object.entries(object(app[field])).filter(([name]) => !hidden.has(name)).map(([name, value]): Pair => [name, String(value)]));
    },
    write(app, text, { warn }) {
      const hidden = new Map(hiddenEntries(app, field));
      const { pairs, warnings } = parsePairs(text);
      const clash = pairs.find(([name]) => hidden.has(name));
      if (clash) throw new Error(`${clash[0]} is ${hiddenKind}. Change it in the JSON view.`);
      if (warnings.length > 0) warn(warnings.join(" "));
      const entries = [...pairs, ...hidden];
      return assign(app, { [field]: entries.length > 0 || app[field] ? Object.fromEntries(entries) : undefined });
    },
  };
}

/** The form edits the first health check only. */
const firstCheck = (app: Definition): Definition => object(list(app.healthChecks)[0]);
const withFirstCheck = (app: Definition, ...check: Definition[]): Definition =>
  assign(app, { healthChecks: unlessEmpty([...check, ...list(app.healthChecks).slice(1)]) });

function writeCheck(app: Definition, protocol: string): Definition {
  if (protocol === "") return withFirstCheck(app);
  const isNew = list(app.healthChecks).length === 0;
  const check = isNew ? { gracePeriodSeconds: 30, intervalSeconds: 5, timeoutSeconds: 5, maxConsecutiveFailures: 3 } : firstCheck(app);
  return withFirstCheck(app, assign(check, {
    protocol: String(check.protocol).startsWith("MESOS_") ? `MESOS_${protocol}` : protocol,
    command: undefined,
    ...(check.port === undefined && { portIndex: check.portIndex ?? 0 }),
    ...(protocol === "TCP" ? { path: undefined, ignoreHttp1xx: undefined } : { path: check.path ?? "/" }),
  }));
}

const withLabels = (app: Definition, changes: Record<string, Json | undefined>): Definition => assign(app, { labels: assign(object(app.labels), changes) });

const readKind = (app: Definition): string => (setting(app, "job") === "true" || setting(app, "jobSchedule") ? "job" : "service");

/** A setting of a job. The job stays one when its schedule is removed. */
const jobField = (name: SettingName): Field => ({
  read: (app) => oneLine(setting(app, name)),
  write: (app, text) => (readKind(app) === "job" ? withLabels(app, settingLabels({ job: "true", [name]: text.trim() || undefined })) : app),
});

const persistent = (app: Definition): Definition[] => list(container(app).volumes).map(object).filter((it) => it.persistent);

/** A relative path is a volume that another entry mounts, which the form cannot show. */
function readVolumes(app: Definition): string | undefined {
  const volumes = persistent(app);
  return volumes.every((it) => /^\/[^\s,]*$/.test(String(it.containerPath))) ? volumes.map((it) => `${it.containerPath} ${object(it.persistent).size}`).join(", ") : undefined;
}

/** Two instances cannot share a volume, so an app that gets its first one stops an instance before replacing it. */
function writeVolumes(app: Definition, text: string): Definition {
  const before = persistent(app);
  const volumes = text.split(",").map((it) => it.trim()).filter(Boolean).map((entry) => {
    const [, containerPath, size] = /^(\/\S*)\s+(\d{1,12})$/.exec(entry) ?? [];
    if (containerPath === undefined) throw new Error(`"${entry}" is not a volume. Enter a path and a size in MiB, such as /data 1024.`);
    const old = before.find((it) => it.containerPath === containerPath) ?? { containerPath, mode: "RW" };
    return assign(old, { persistent: assign(object(old.persistent), { size: Number(size) }) });
  });
  const next = withContainer(app, { volumes: [...list(container(app).volumes).filter((it) => !object(it).persistent), ...volumes] });
  return before.length === 0 && volumes.length > 0 ? assign(next, { upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 }, unreachableStrategy: undefined }) : next;
}

/** In the order in which edits are applied: a field may depend on the ones before it. */
const FIELDS: Record<FieldName, Field> = {
  id: { read: (app) => oneLine(app.id), write: (app, id) => assign(app, { id }) },
  image: { read: (app) => oneLine(docker(app).image), write: (app, image) => withContainer(app, { docker: assign(docker(app), { image }) }) },
  commandMode: { read: (app) => (readCommand(app) === undefined ? undefined : list(app.args).length > 0 ? "args" : "shell"), write: (app) => app },
  command: { read: readCommand, write: writeCommand },
  instances: numberField("instances", /^\d+$/, "Enter a whole number, such as 2."),
  cpus: numberField("cpus", DECIMAL, "Enter a number with a decimal point, such as 0.5."),
  mem: numberField("mem", DECIMAL, "Enter a number of MiB without a unit, such as 256."),
  network: { read: readNetwork, write: writeNetwork },
  ports: {
    read: (app) => (readNetwork(app) === undefined ? undefined : oneLine(mappings(app).map((it) => `${it.containerPort ?? 0} ${it.name ?? ""}`.trim()).join(", "))),
    write: (app, text) => (readNetwork(app) === "host" ? app : writePorts(app, text)),
  },
  env: pairsField("env", "a secret reference"),
  labels: pairsField("labels", "part of the release command"),
  kind: {
    read: readKind,
    write: (app, kind) => withLabels(app, settingLabels<string | undefined>(kind === "job" ? { job: "true" } : { job: undefined, jobSchedule: undefined, jobZone: undefined, jobAttempts: undefined, jobTimeoutS: undefined })),
  },
  schedule: jobField("jobSchedule"),
  timeZone: jobField("jobZone"),
  host: {
    read: (app) => (object(app.labels)[firstRouteLabel("tcp")] ? undefined : oneLine(object(app.labels)[firstRouteLabel("host")])),
    write: (app, host) => withLabels(app, host.trim()
      ? { [firstRouteLabel("host")]: host.trim() }
      : Object.fromEntries(Object.keys(object(app.labels)).filter((it) => isFirstRouteLabel(it)).map((it) => [it, undefined]))),
  },
  volumes: { read: readVolumes, write: writeVolumes },
  check: {
    read: (app) => (list(app.healthChecks).length === 0 ? "" : oneLine(firstCheck(app).protocol ?? "HTTP")?.replace("MESOS_", "")),
    write: writeCheck,
  },
  checkPath: {
    read: (app) => oneLine(firstCheck(app).path),
    write: (app, path, { texts }) => (texts.check?.startsWith("HTTP") ? withFirstCheck(app, assign(firstCheck(app), { path })) : app),
  },
};

/** Applies the text that the user typed to `original`. */
export function applyForm(original: Definition, typed: FieldTexts): FormResult {
  const result: FormResult = { definition: original, texts: {}, errors: {}, warnings: {} };
  for (const [name, field] of Object.entries(FIELDS) as [FieldName, Field][]) {
    const stored = field.read(result.definition);
    if (stored === undefined) continue;
    const text = typed[name] ?? stored;
    result.texts[name] = text;
    const modeChanged = name === "command" && result.texts.commandMode !== FIELDS.commandMode.read(original);
    if (text === stored && !modeChanged) continue;
    try {
      result.definition = field.write(result.definition, text, { texts: result.texts, warn: (it) => (result.warnings[name] = it) });
    } catch (error) {
      result.errors[name] = (error as Error).message;
    }
  }
  return result;
}
