// The addresses of apps.
import type { AppInfo, Route } from "../api/types.ts";
import { portSetting } from "./settings.ts";

/** Whether a browser can open the URL, which excludes TCP routes and wildcards. */
export const isWebUrl = (url: string): boolean => /^https?:\/\/[^*]+$/.test(url);

/** Splits a URL before each dot of its host and each slash of its path. */
export const urlParts = (url: string): string[] => url.split(/(?=\.)|(?<![:/])(?=\/.)/);

/** The full name by which other apps reach an app: `db.shop.ekiden.internal` for `/shop/db`. */
export const serviceName = (id: string): string => `${id.split("/").filter(Boolean).map((it) => it.replaceAll(".", "_")).reverse().join(".")}.ekiden.internal`;

type App = Pick<AppInfo, "id" | "container" | "portDefinitions" | "tasks">;

export interface Endpoint {
  name: string | undefined;
  containerPort: number | undefined;
  /** The host and port of each running instance. Absent if the port is not published. */
  addresses: string[] | undefined;
}

export function endpoints(app: App): Endpoint[] {
  const ports = app.container?.portMappings ?? app.portDefinitions ?? [];
  const tasks = (app.tasks ?? []).filter((it) => it.state === "TASK_RUNNING");
  // An instance lists only the ports that are published on its node.
  const published = ports.filter((it) => !("containerPort" in it) || (it.hostPort !== undefined && portSetting(it, "publish") !== "false"));
  return ports.map((it) => {
    const index = published.indexOf(it);
    const addresses = index < 0 ? undefined : tasks.flatMap((task) => (task.ports?.[index] ? [`${task.host}:${task.ports[index]}`] : []));
    return { name: it.name, containerPort: "containerPort" in it ? it.containerPort : undefined, addresses };
  });
}

/** Where a browser finds the app: a route, preferably one that works, or else an instance's port named `http`. */
export function openUrl(app: App, routes: Pick<Route, "app" | "url" | "warning">[]): string | undefined {
  const own = routes.filter((it) => it.app === app.id && isWebUrl(it.url));
  const address = endpoints(app).find((it) => it.name === "http")?.addresses?.[0];
  return (own.find((it) => !it.warning) ?? own[0])?.url ?? (address && `http://${address}/`);
}
