// Who asked for something, and what it was made of.
import type { Release } from "../api/types.ts";
import { buildHref, commitHref } from "../lib/origin.ts";
import { releaseHref } from "../shell/router.ts";
import { Card } from "./parts.tsx";

type Facts = Pick<Release, "requestedBy" | "comment" | "git" | "ci" | "release" | "environment">;

/** A text that leads to where it is shown, if that is known. */
export const Shown = ({ at, children }: { at: string | undefined; children: string | undefined }) =>
  at ? <a href={at} rel="noreferrer">{children}</a> : <>{children}</>;

export function Origin({ of: it }: { of: Facts }) {
  const { requestedBy: by, comment, git, ci, release, environment } = it;
  const who = by.name ?? ci?.actor ?? by.address ?? "the control plane";
  const facts: [string, string | undefined, string?][] = [
    ["Requested by", who], ["Comment", comment], ["Release", release, release && releaseHref(release)], ["Environment", environment],
    ["Commit", git?.sha, commitHref(git, ci)], ["Branch", git?.branch], ["Subject", git?.subject], ["Pull request", git?.pr], ["Repository", git?.repo],
    ["Build", ci?.build ?? ci?.url, buildHref(ci)],
  ];
  return (
    <Card title="Source">
      <dl class="kv">{facts.map(([name, fact, at]) => fact && <><dt>{name}</dt><dd><Shown at={at}>{fact}</Shown></dd></>)}</dl>
    </Card>
  );
}
