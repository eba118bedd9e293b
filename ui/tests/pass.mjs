// Joins two connections.

/** Forwards data in both directions. When one connection closes or fails, so does the other. */
export function pass(one, other) {
  one.on("error", () => other.destroy());
  other.on("error", () => one.destroy());
  one.on("close", () => other.destroy());
  other.on("close", () => one.destroy());
  one.pipe(other).pipe(one);
}
