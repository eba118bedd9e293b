// The pages that the navigation, the palette and the keys lead to.

/** By their place in the navigation: the key behind `g`, and which addresses belong to it. */
export const PLACES = [
  { name: "Apps", page: "/apps", key: "a", of: ["/", "/apps", "/app/", "/new"] },
  { name: "Deployments", page: "/deployments", key: "d", of: ["/deployments", "/deployment/"] },
  { name: "Releases", page: "/releases", key: "r", of: ["/releases", "/release/", "/flow", "/performance", "/performance/"] },
  { name: "Waiting", page: "/waiting", key: "w", of: ["/waiting"] },
  { name: "Nodes", page: "/nodes", key: "n", of: ["/nodes", "/node/"] },
  { name: "Volumes", page: "/volumes", key: "v", of: ["/volumes"] },
  { name: "Environments", page: "/environments", key: "p", of: ["/environments", "/environment/", "/data"] },
  { name: "Locks", page: "/locks", key: "l", of: ["/locks"] },
  { name: "Secrets", page: "/secrets", key: "s", of: ["/secrets"] },
  { name: "Events", page: "/events", key: "e", of: ["/events"] },
  { name: "About", page: "/about", key: "i", of: ["/about"] },
];
