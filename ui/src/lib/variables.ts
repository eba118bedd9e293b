// Turns unsaved edits of an app's variables into a change of its definition.
import type { AppInfo } from "../api/types.ts";
import { word } from "./cli.ts";
import { isReferenced, secretKey, secretUses } from "./secrets.ts";

type App = Pick<AppInfo, "id" | "env" | "secrets" | "container">;

/** A new value, or `null` to remove the variable. */
export type VariableEdit = { value: string; isSecret: boolean } | null;

export type VariableEdits = ReadonlyMap<string, VariableEdit>;

export interface Variable {
  name: string;
  /** Absent for a stored secret, which no user can read. */
  value?: string;
  isSecret: boolean;
  /** The path of the stored secret. */
  source?: string;
  change?: "added" | "changed" | "removed";
}

const stored = (app: App, name: string) => (app.env && Object.hasOwn(app.env, name) ? app.env[name] : undefined);

/** The app's variables with the edits applied, by name. Removed ones stay in the list. */
export function variables(app: App, edits: VariableEdits): Variable[] {
  const uses = secretUses(app);
  return [...new Set([...Object.keys(app.env ?? {}), ...edits.keys()])].sort().flatMap((name): Variable[] => {
    const [before, edit] = [stored(app, name), edits.get(name)];
    if (edit) return [{ name, ...edit, change: before === undefined ? "added" : "changed" }];
    if (before === undefined) return [];
    const it = typeof before === "string" ? { value: before, isSecret: false } : { isSecret: true, source: uses.find((use) => use.kind === "env" && use.target === name)?.source };
    return [{ name, ...it, ...(edit === null && { change: "removed" }) }];
  });
}

/** Adds edits. An edit that restores the stored value is dropped. */
export function withEdits(app: App, edits: VariableEdits, more: [string, VariableEdit][]): VariableEdits {
  return new Map([...new Map([...edits, ...more])].filter(([name, it]) => (it ? it.isSecret || it.value !== stored(app, name) : stored(app, name) !== undefined)));
}

/** References are expanded only in plain values, and a secret cannot be empty. */
export const canBeSecret = (value: string): boolean => value !== "" && !/\$\{(secret|service)\./.test(value);

/** Whether the name suggests a credential, or the value contains a password or a private key. */
const looksConfidential = (name: string, value: string): boolean =>
  (/CREDENTIAL|PASSPHRASE|PASSWD|PASSWORD|SECRET|(KEY|PASS|SALT|TOKEN|DSN)(_|$)/i.test(name) && !/(_DIR|_FILE|_PATH|PUBLIC_KEY)$/i.test(name))
  || /:\/\/[^/:@]*:[^/@]+@|password=|PRIVATE KEY-----/i.test(value);

/** Which pasted values become secrets. */
export type SecretChoice = "confidential" | "all" | "none";

/** The edits for the entries of a `.env` file. A variable that is a secret stays one. */
export function pastedEdits(current: Variable[], pairs: [string, string][], choice: SecretChoice): [string, VariableEdit][] {
  return pairs.map(([name, value]) => {
    const isChosen = choice === "all" || (choice === "confidential" && looksConfidential(name, value));
    return [name, { value, isSecret: canBeSecret(value) && (isChosen || current.some((it) => it.name === name && it.isSecret)) }];
  });
}

/** The CLI commands that make the edits. They never contain the value of a secret. */
export function configCommands(app: string, edits: VariableEdits, force: boolean): string {
  const all = [...edits];
  const command = (verb: string, words: string[], end = ""): string[] =>
    words.length > 0 ? [`ekiden config ${verb} --app ${word(app)}${force ? " --force" : ""} ${words.map(word).join(" ")}${end}`] : [];
  return [
    ...command("set --plain", all.flatMap(([name, it]) => (it && !it.isSecret ? `${name}=${it.value}` : []))),
    ...all.flatMap(([name, it]) => (it?.isSecret ? command("set --secret", [name], " < FILE") : [])),
    ...command("unset", all.flatMap(([name, it]) => (it ? [] : name))),
  ].join(" && ");
}

export function nameError(name: string, current: Variable[]): string | undefined {
  if (/[\s=]/.test(name)) return "A name cannot contain spaces or =.";
  return current.some((it) => it.name === name && it.change !== "removed") ? `${name} is already set.` : undefined;
}

export interface NewSecret {
  name: string;
  path: string;
  value: string;
}

/** Chooses an unused path for each new secret. It is in the app's group, so that the app's jobs can use it too. */
export function newSecrets(app: App, edits: VariableEdits, existing: string[]): NewSecret[] {
  const taken = new Set(existing);
  return [...edits].flatMap(([name, it]) => {
    if (!it?.isSecret) return [];
    const base = `${app.id}-${name.toLowerCase().match(/[a-z0-9]+/g)?.join("-") ?? "secret"}`;
    let path = base;
    for (let n = 2; taken.has(path); n++) path = `${base}-${n}`;
    taken.add(path);
    return [{ name, path, value: it.value }];
  });
}

/** The merge patch for the edits. It never contains the value of a secret. */
export function variablesPatch(app: App, edits: VariableEdits, created: NewSecret[]): object {
  const declared = { ...app.secrets };
  const changed = Object.fromEntries([...edits].map(([name, it]) => {
    if (!it?.isSecret) return [name, it?.value ?? null];
    const source = created.find((secret) => secret.name === name)!.path;
    const key = secretKey(declared, source);
    declared[key] = { source };
    return [name, { secret: key }];
  }));
  const after = { ...app, env: Object.fromEntries(Object.entries({ ...app.env, ...changed }).filter(([, it]) => it !== null)) } as App;
  const secrets = Object.entries(declared).flatMap(([key, it]): [string, object | null][] => {
    if (!Object.hasOwn(app.secrets ?? {}, key)) return [[key, it]];
    return isReferenced(app, key) && !isReferenced(after, key) ? [[key, null]] : [];
  });
  return { env: changed, ...(secrets.length > 0 && { secrets: Object.fromEntries(secrets) }) };
}

/** The edits for a dry run, which cannot refer to secrets that do not exist yet. A description stands in for each. */
export const withStandIns = (edits: VariableEdits, created: NewSecret[]): VariableEdits =>
  new Map([...edits, ...created.map(({ name, path }): [string, VariableEdit] => [name, { value: `(new secret ${path})`, isSecret: false }])]);
