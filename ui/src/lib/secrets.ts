// Reads and changes the secret references of an app definition.
import type { AppInfo } from "../api/types.ts";
import { absolute, isWithin, parentOf } from "./paths.ts";

type App = Pick<AppInfo, "env" | "secrets" | "container">;

/** One way in which an app receives a secret. */
export interface SecretUse {
  kind: "env" | "file" | "registry";
  /** The variable's name or the file's path. */
  target: string;
  /** Its key in the app's `secrets`. */
  key: string;
  /** The secret's path. */
  source: string;
}

/** An app can use the secrets of its own path, of its group and of the groups above. */
export const canUse = (app: string, secret: string): boolean => isWithin(app, parentOf(secret));

export function secretUses(app: App): SecretUse[] {
  const use = (kind: SecretUse["kind"], target: string, key: string): SecretUse => ({ kind, target, key, source: absolute(app.secrets?.[key]?.source ?? key) });
  const pull = app.container?.docker?.pullConfig?.secret;
  return [
    ...Object.entries(app.env ?? {}).flatMap(([name, it]) => (typeof it === "string" ? [] : [use("env", name, it.secret)])),
    ...(app.container?.volumes ?? []).flatMap((it) => (it.secret ? [use("file", it.containerPath, it.secret)] : [])),
    ...(pull ? [use("registry", "Registry credentials", pull)] : []),
  ];
}

/** Whether a variable's text inserts the secret that is declared as `key`. */
const isInserted = (app: App, key: string): boolean =>
  Object.values(app.env ?? {}).some((it) => typeof it === "string" && ["}", "|"].some((end) => it.includes(`\${secret.${key}${end}`)));

export const isReferenced = (app: App, key: string): boolean => isInserted(app, key) || secretUses(app).some((it) => it.key === key);

/** The key under which the secret is declared, or else an unused one. */
export function secretKey(secrets: App["secrets"], source: string): string {
  const declared = Object.entries(secrets ?? {});
  const name = source.slice(source.lastIndexOf("/") + 1);
  let key = declared.find(([, it]) => absolute(it.source) === source)?.[0];
  for (let n = 1; key === undefined; n++) {
    const candidate = n === 1 ? name : `${name}-${n}`;
    if (!declared.some(([it]) => it === candidate)) key = candidate;
  }
  return key;
}

/** A merge patch that gives the app a secret. It replaces a plain variable of the same name. */
export function attachPatch(app: App, source: string, kind: "env" | "file", target: string): object {
  const key = secretKey(app.secrets, source);
  const secrets = { [key]: { source } };
  if (kind === "env") return { secrets, env: { [target]: { secret: key } } };
  return { secrets, container: { volumes: [...(app.container?.volumes ?? []), { containerPath: target, secret: key }] } };
}

/** A merge patch that removes one use of a secret, and its declaration if nothing else uses it. */
export function detachPatch(app: App, { kind, target, key }: SecretUse): object {
  const isLast = secretUses(app).filter((it) => it.key === key).length === 1 && !isInserted(app, key);
  const removal = kind === "env" ? { env: { [target]: null } }
    : kind === "file" ? { container: { volumes: (app.container?.volumes ?? []).filter((it) => !it.secret || it.containerPath !== target) } }
    : { container: { docker: { pullConfig: null } } };
  return { ...removal, ...(isLast && { secrets: { [key]: null } }) };
}

/** The usual variable name or file path for a secret. */
export function defaultTarget(source: string, kind: "env" | "file"): string {
  const name = source.slice(source.lastIndexOf("/") + 1);
  return kind === "file" ? `/run/secrets/${name}` : name.toUpperCase().replace(/[^A-Z0-9]/g, "_");
}
