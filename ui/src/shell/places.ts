// The pages that the navigation, the palette and the keyboard shortcuts lead to.
import type { IconName } from "../kit/icon.tsx";

interface Place {
  name: string;
  page: string;
  /** The key that follows `g`. */
  key: string;
  /** The paths that belong to it. One that ends with a slash is a prefix. */
  of: string[];
}

interface Entry extends Place {
  /** The heading above it in the navigation. */
  section: string;
  icon: IconName;
  /** Pages that are tabs of this entry. */
  tabs?: Place[];
}

/** The entries of the navigation, in order. */
export const ENTRIES: Entry[] = [
  { section: "", icon: "projects", name: "Projects", page: "/projects", key: "h", of: ["/", "/projects", "/project/"] },
  { section: "", icon: "apps", name: "Apps", page: "/apps", key: "a", of: ["/apps", "/app/", "/new"], tabs: [
    { name: "Jobs", page: "/jobs", key: "j", of: ["/jobs"] },
    { name: "Services", page: "/services", key: "b", of: ["/services"] },
    { name: "Waiting", page: "/waiting", key: "w", of: ["/waiting"] },
  ] },
  { section: "", icon: "warn", name: "Problems", page: "/problems", key: "x", of: ["/problems"] },
  { section: "", icon: "activity", name: "Activity", page: "/activity", key: "y", of: ["/activity"] },
  { section: "Deliver", icon: "deployments", name: "Deployments", page: "/deployments", key: "d", of: ["/deployments", "/deployment/"], tabs: [
    { name: "Locks", page: "/locks", key: "l", of: ["/locks"] },
  ] },
  { section: "Deliver", icon: "releases", name: "Releases", page: "/releases", key: "r", of: ["/releases", "/release/", "/flow", "/performance", "/performance/"] },
  { section: "Deliver", icon: "environments", name: "Environments", page: "/environments", key: "p", of: ["/environments", "/environment/"] },
  { section: "Resources", icon: "routes", name: "Routes", page: "/routes", key: "u", of: ["/routes"] },
  { section: "Resources", icon: "secrets", name: "Secrets", page: "/secrets", key: "s", of: ["/secrets"] },
  { section: "Resources", icon: "volumes", name: "Volumes", page: "/volumes", key: "v", of: ["/volumes", "/data", "/backups"] },
  { section: "Operate", icon: "cluster", name: "Cluster", page: "/cluster", key: "c", of: ["/cluster"], tabs: [
    { name: "Nodes", page: "/nodes", key: "n", of: ["/nodes", "/node/"] },
    { name: "Events", page: "/events", key: "e", of: ["/events"] },
    { name: "Notifications", page: "/notifications", key: "m", of: ["/notifications"] },
  ] },
  { section: "Operate", icon: "cost", name: "Cost", page: "/cost", key: "o", of: ["/cost"] },
  { section: "Operate", icon: "access", name: "Access", page: "/access", key: "t", of: ["/access", "/tokens", "/policies", "/audit"] },
];

export const ABOUT: Place = { name: "About", page: "/about", key: "i", of: ["/about"] };

export const pagesOf = (entry: Entry): Place[] => [entry, ...(entry.tabs ?? [])];

export const PLACES: Place[] = [...ENTRIES.flatMap(pagesOf), ABOUT];

/** The entry of the navigation that a path belongs to. */
export const entryOf = (path: string): Entry | undefined =>
  ENTRIES.find((entry) => pagesOf(entry).some(({ of }) => of.some((it) => path === it || (it.length > 1 && it.endsWith("/") && path.startsWith(it)))));
