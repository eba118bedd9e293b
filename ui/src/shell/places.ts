// The pages that the navigation, the palette and the keys lead to.

interface Place {
  /** The heading above it in the navigation. */
  section: string;
  name: string;
  page: string;
  /** The key behind `g`. */
  key: string;
  /** The addresses that belong to it. */
  of: string[];
}

/** In the order of the navigation. */
export const PLACES: Place[] = [
  { section: "", name: "Cluster", page: "/cluster", key: "c", of: ["/cluster"] },
  { section: "Run", name: "Apps", page: "/apps", key: "a", of: ["/", "/apps", "/app/", "/new"] },
  { section: "Run", name: "Jobs", page: "/jobs", key: "j", of: ["/jobs"] },
  { section: "Run", name: "Services", page: "/services", key: "b", of: ["/services"] },
  { section: "Run", name: "Routes", page: "/routes", key: "u", of: ["/routes"] },
  { section: "Run", name: "Secrets", page: "/secrets", key: "s", of: ["/secrets"] },
  { section: "Run", name: "Volumes", page: "/volumes", key: "v", of: ["/volumes", "/data", "/backups"] },
  { section: "Deliver", name: "Deployments", page: "/deployments", key: "d", of: ["/deployments", "/deployment/"] },
  { section: "Deliver", name: "Releases", page: "/releases", key: "r", of: ["/releases", "/release/", "/flow", "/performance", "/performance/"] },
  { section: "Deliver", name: "Environments", page: "/environments", key: "p", of: ["/environments", "/environment/"] },
  { section: "Deliver", name: "Locks", page: "/locks", key: "l", of: ["/locks"] },
  { section: "Operate", name: "Nodes", page: "/nodes", key: "n", of: ["/nodes", "/node/"] },
  { section: "Operate", name: "Cost", page: "/cost", key: "o", of: ["/cost"] },
  { section: "Operate", name: "Waiting", page: "/waiting", key: "w", of: ["/waiting"] },
  { section: "Operate", name: "Events", page: "/events", key: "e", of: ["/events"] },
  { section: "Operate", name: "Access", page: "/access", key: "t", of: ["/access", "/tokens", "/policies", "/audit"] },
  { section: "Operate", name: "About", page: "/about", key: "i", of: ["/about"] },
];
