// Finds the backing services among a cluster's apps.
import type { App } from "../api/store.ts";
import { absolute } from "./paths.ts";
import { setting } from "./settings.ts";

export interface Service {
  app: App;
  type: string;
  /** The path of the secret that holds the password, if it has one. */
  secret: string | undefined;
  /** The apps that depend on it. */
  users: string[];
}

export function backingServices(apps: App[]): Service[] {
  return apps.flatMap((app) => {
    const [type, secret] = [setting(app, "backingService"), `${app.id}-password`];
    if (type === undefined) return [];
    const hasPassword = Object.values(app.secrets ?? {}).some((it) => absolute(it.source) === secret);
    return [{ app, type, secret: hasPassword ? secret : undefined, users: apps.filter((it) => it.dependencies?.includes(app.id)).map((it) => it.id) }];
  });
}
