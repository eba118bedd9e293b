// Who the server takes this browser for, and what he may do.
import { signal } from "@preact/signals";
import type { Session } from "./types.ts";

/** What somebody may do: also what those before it may. */
export type Role = "viewer" | "deployer" | "operator" | "admin";

const ROLES: readonly string[] = ["viewer", "deployer", "operator", "admin"] satisfies Role[];

/** As the server says; nothing before it has. */
export const session = signal<Session | undefined>(undefined);

/** Whether a token is wanted first. */
export const isStranger = (): boolean => session.value?.needsToken === true && session.value.role === undefined;

/** Nobody is known here any more: the token was revoked, or is over. */
export const turnAway = (): void => {
  if (!isStranger()) session.value = { needsToken: true, provider: session.value?.provider };
};

/** Whether who sits here may do what this role may. What is not known yet is let through: the server decides. */
export const may = (role: Role): boolean => {
  const own = session.value?.role;
  return own === undefined ? !isStranger() : ROLES.indexOf(own) >= ROLES.indexOf(role);
};

/** Whether the user has this role for the whole cluster. */
export const mayEverywhere = (role: Role): boolean => may(role) && (session.value?.scope ?? "/") === "/";
