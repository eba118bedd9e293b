// Paths of apps, groups and secrets.

/** The path with one leading slash and no trailing one. */
export const absolute = (path: string): string => `/${path.replace(/^\/+|\/+$/g, "")}`;

/** The group that contains `path`. */
export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/")) || "/";

/** Whether `path` is `group` or is inside it. */
export const isWithin = (path: string, group: string): boolean => group === "/" || path === group || path.startsWith(`${group}/`);

/** The groups that contain these apps, sorted, without the root. */
export const groupsOf = (ids: string[]): string[] =>
  [...new Set(ids.flatMap((id) => id.split("/").slice(1, -1).map((_, n, all) => `/${all.slice(0, n + 1).join("/")}`)))].sort();

/** Why a typed path cannot be sent in a URL, where the browser would resolve its dots. The server checks the rest. */
export const pathError = (path: string): string | undefined =>
  path.split("/").some((it) => it === "." || it === "..") ? "A path cannot contain . or .. as a part." : undefined;

/** Orders the apps of a group before its subgroups. */
export function treeOrder(a: string, b: string): number {
  const [left, right] = [a.split("/"), b.split("/")];
  const at = left.findIndex((part, n) => part !== right[n]);
  if (at < 0 || at >= right.length) return left.length - right.length;
  return Number(at < left.length - 1) - Number(at < right.length - 1) || (left[at]! < right[at]! ? -1 : 1);
}
