// A fix of a problem: a button if the API can apply it, and otherwise a command to copy.
import { useState } from "preact/hooks";
import { problems } from "../../api/problems.ts";
import { mutate } from "../../api/resource.ts";
import { may, mayEverywhere } from "../../api/session.ts";
import { active } from "../../api/store.ts";
import type { ClusterProblem, DeploymentResult, FixRequest, ProblemFix } from "../../api/types.ts";
import { subjectName } from "../../lib/problems.ts";
import { Ask, Message, Typed, open } from "../../parts/actions.tsx";
import { Chip, Copy } from "../../parts/parts.tsx";
import { rollBackRunning } from "../../parts/rollback.tsx";
import { capital } from "../../status.ts";
import { takeSnapshot } from "../data/dialogs.tsx";
import { confirmApproval } from "../routes/approval.tsx";

interface Props {
  of: ProblemFix;
  problem: ClusterProblem;
}

export function Fix({ of, problem }: Props) {
  const { request, command } = of;
  return (
    <li>
      <span><Message text={capital(of.description)} /></span>
      {of.canLoseData && <Chip tone="bad" icon="warn">can lose data</Chip>}
      {request && mayApply(of, problem) && (
        <button type="button" class={of.canLoseData ? "small danger" : "small"} aria-label={titleOf(request, problem)} onClick={() => confirm(of, request, problem)}>{request.label}</button>
      )}
      {command && <Copy text={command} what={command} />}
    </li>
  );
}

const titleOf = ({ label }: FixRequest, { subject }: ClusterProblem): string => `${label}: ${subjectName(subject)}`;

const mayApply = ({ action }: ProblemFix, { apps }: ClusterProblem): boolean =>
  action === "approve-edge" ? mayEverywhere("admin") : apps.length > 0 ? may("deployer") : mayEverywhere("operator");

/** Prefers an action's own dialog, which explains its consequences. */
function confirm(fix: ProblemFix, request: FixRequest, problem: ClusterProblem): void {
  const action = fix.canLoseData ? undefined : fix.action;
  const deployment = [...active.peek().values()].find(({ id }) => request.path.includes(id));
  if (action === "roll-back-deployment" && deployment) void rollBackRunning(deployment);
  else if (action === "take-snapshot") takeSnapshot(request.body?.app);
  else if (action === "approve-edge") confirmApproval(problem.subject.id, true);
  else open(() => <Apply of={fix} request={request} problem={problem} />);
}

function Apply({ of, request, problem }: Props & { request: FixRequest }) {
  const [typed, setTyped] = useState("");
  const isWithdrawn = of.canLoseData && !isOffered(of, problem);
  const send = async (force: boolean): Promise<string | undefined> => {
    const path = force ? `${request.path}${request.path.includes("?") ? "&" : "?"}force=true` : request.path;
    return (await mutate<Partial<DeploymentResult> | undefined>(request.method, path, request.body ?? undefined))?.deploymentId;
  };
  return (
    <Ask
      title={titleOf(request, problem)} verb={request.label} dismiss="Go back" result="requested" danger={of.canLoseData}
      ready={!of.canLoseData || (typed === problem.subject.id && !isWithdrawn)}
      line={(force) => `${of.command ?? ""}${force ? " --force" : ""}`} run={send}
    >
      <p class="url">{problem.message}</p>
      <p class="url"><Message text={capital(of.description)} /></p>
      {of.canLoseData && <div class="failure"><p><strong>This can lose data, and cannot be undone.</strong></p></div>}
      {isWithdrawn ? <p class="wrong" role="alert">The server no longer offers this fix.</p> : of.canLoseData && <Typed name={problem.subject.id} typed={typed} onTyped={setTyped} />}
    </Ask>
  );
}

/** The problem may end while the dialog is open, or a fact that the fix depends on may become unknown. */
function isOffered(fix: ProblemFix, { key, subject }: ClusterProblem): boolean {
  const { freshness, attention, notices, muted, pending } = problems.value.about([subject]);
  const current = [...attention, ...notices, ...muted, ...pending].flatMap((cause) => [cause, ...cause.effects]).find((problem) => problem.key === key);
  return freshness === "current" && !!current?.fixes.some((other) => other.action === fix.action && other.command === fix.command);
}
