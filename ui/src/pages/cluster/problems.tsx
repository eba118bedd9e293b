// Lists what needs attention in the cluster, each with its cause.
import type { ComponentChildren } from "preact";
import { summaryPath } from "../../api/client.ts";
import { useResource } from "../../api/resource.ts";
import type { AppSummary, Explanation } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { likelyCause } from "../../lib/attention.ts";
import { StatusChip } from "../../parts/parts.tsx";
import { appHref } from "../../shell/router.ts";
import { headline } from "../app/headline.ts";

export const Problem = ({ name, chip, children }: { name: ComponentChildren; chip: ComponentChildren; children: ComponentChildren }) => (
  <li>
    <div class="row"><strong>{name}</strong>{chip}</div>
    {children}
  </li>
);

export function AppProblem({ app }: { app: AppSummary }) {
  const why = useResource<Explanation>(`${summaryPath(app.id)}/explain`).value;
  const cause = app.status !== "waiting" && why?.evidence ? likelyCause(why.evidence) : undefined;
  return (
    <Problem name={<AppLink id={app.id} />} chip={<StatusChip of={app} />}>
      <p class="muted">{headline(app, why)}</p>
      {cause && <p class="cause"><code>{cause}</code>{app.kind === "app" && <a href={appHref(app.id, "logs", why?.evidence?.task)} aria-label={`Logs of ${app.id}`}>Logs</a>}</p>}
    </Problem>
  );
}
