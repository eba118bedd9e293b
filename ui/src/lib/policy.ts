// Converts a run policy to and from the text of its form.
import type { Quota, RunPolicy } from "../api/types.ts";
import { word } from "./cli.ts";

/** A policy as it is sent. */
export type Policy = Partial<Omit<RunPolicy, "path" | "used">> & Record<string, unknown>;

/** The fields that hold a list of allowed values, with their CLI flags. */
export const LISTS = [
  { name: "registries", label: "Registries", flag: "--registry", example: "registry.example" },
  { name: "networks", label: "Networks", flag: "--network", example: "bridge, host" },
  { name: "parameters", label: "Docker parameters", flag: "--parameter", example: "cap-add=NET_ADMIN" },
  { name: "hostVolumes", label: "Host volumes", flag: "--host-volume", example: "/srv/data" },
  { name: "domains", label: "Route domains", flag: "--domains", example: "pay.example.com" },
] as const;

export const LIMITS = [
  { name: "instances", label: "Instances", flag: "--instances" },
  { name: "cpus", label: "CPUs", flag: "--cpus" },
  { name: "mem", label: "Memory, MiB", flag: "--mem" },
  { name: "disk", label: "Disk, MiB", flag: "--disk" },
  { name: "environmentsEach", label: "Environments per user", flag: "--max-environments-per-user" },
] as const;

export type PolicyTexts = Partial<Record<(typeof LISTS | typeof LIMITS)[number]["name"] | "budget", string>>;

/** An absent list allows everything, and an empty one allows nothing. */
export const listText = (list: string[] | undefined): string => (!list ? "" : list.join(", ") || "none");

export const parseList = (text: string): string[] => text.split(",").map((it) => it.trim()).filter(Boolean);

export const policyTexts = (policy: Policy): PolicyTexts =>
  Object.fromEntries([...LISTS.map(({ name }) => [name, listText(policy[name])]), ...LIMITS.map(({ name }) => [name, `${policy.quota?.[name] ?? ""}`]), ["budget", `${policy.budget ?? ""}`]]);

/** Applies the form to a policy. Fields that the form does not know are kept. */
export function applyPolicy(policy: Policy, texts: PolicyTexts): { policy: Policy; errors: PolicyTexts } {
  const quota: Quota = { ...policy.quota };
  const next: Policy = { ...policy, path: undefined, used: undefined, quota };
  const errors: PolicyTexts = {};
  for (const { name } of LISTS) {
    const text = texts[name] ?? "";
    if (text !== listText(policy[name])) next[name] = text === "" ? undefined : text === "none" ? [] : parseList(text);
  }
  for (const { name } of LIMITS) {
    const text = texts[name] ?? "";
    if (text === "" || /^\d{1,15}(\.\d+)?$/.test(text)) quota[name] = text === "" ? undefined : Number(text);
    else errors[name] = "Enter a number without a unit.";
  }
  const budget = texts.budget ?? "";
  if (budget === "") next.budget = next.enforceBudget = undefined;
  else if (/^\d{1,9}(\.\d+)?$/.test(budget) && Number(budget) >= 0.01) next.budget = Number(budget);
  else errors.budget = "Enter a positive number without a currency.";
  return { policy: next, errors };
}

export const policyCommand = (path: string, policy: Policy): string => [
  "ekiden auth policy set", word(path),
  ...LISTS.flatMap(({ name, flag }) => (policy[name]?.length === 0 ? ["none"] : (policy[name] ?? [])).map((it) => `${flag} ${word(it)}`)),
  policy.isolated && "--isolated", ...(policy.allowFrom ?? []).map((it) => `--allow-from ${word(it)}`),
  policy.digests && "--digests", policy.noRoot && "--no-root",
  ...LIMITS.map(({ name, flag }) => policy.quota?.[name] != null && `${flag} ${policy.quota[name]}`),
  policy.budget != null && `--budget ${policy.budget}`, policy.enforceBudget && "--enforce",
].filter(Boolean).join(" ");
