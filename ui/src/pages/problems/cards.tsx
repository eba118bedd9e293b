// The cards in which pages show their part of the problem list.
import { problemResponse, problems } from "../../api/problems.ts";
import type { ClusterProblem, ProblemSubject } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { LongList } from "../../kit/long-list.tsx";
import { summarize } from "../../lib/errors.ts";
import { clock, count } from "../../lib/format.ts";
import type { Findings } from "../../lib/problems.ts";
import { Card, Chip, Icon } from "../../parts/parts.tsx";
import { Problem, SubjectLink } from "./problem.tsx";
import "./problems.css";

/** Only so many problems show a log line, because each needs its own request. */
const FIRST = 10;

/** The problems of a project, an app or a node. */
export function ProblemsAbout({ subjects, showsLogs }: { subjects: ProblemSubject[]; showsLogs?: boolean }) {
  const found = problems.value.about(subjects);
  return <><Attention of={found} showsLogs={showsLogs} /><Others of={found} /></>;
}

/** Appears only if every check has run. */
export function AllWell({ of }: { of: Findings }) {
  if (of.freshness === "loading") return <Loading error={undefined} />;
  if (of.freshness === "failed" || of.attention.length + of.notChecked.length > 0) return null;
  return <p class="all-well"><Icon name="ok" /> Nothing {of.muted.length > 0 && "but muted problems "}needs attention.</p>;
}

/** What is wrong, and what may be wrong because it was not checked. */
export const Attention = ({ of, showsLogs }: { of: Findings; showsLogs?: boolean }) => (
  <>
    {of.freshness === "failed" && <Unavailable />}
    <ProblemCard title="Needs attention" tone={of.isCritical ? "evidence" : "evidence warning"} of={of.attention} showsLogs={showsLogs} />
    {of.notChecked.length > 0 && (
      <Card title="Not checked" tone="held" aside="problems may exist that are not listed">
        <LongList class="problems" of={of.notChecked} first={FIRST} item={({ check, subject, reason, codes }) => (
          <li key={`${check} ${subject.id} ${reason}`}>
            <div class="row"><Chip tone="wait">{check}</Chip><SubjectLink of={subject} /><span>{reason}</span></div>
            <p class="hint">Cannot rule out: {codes.join(", ")}</p>
          </li>
        )} />
      </Card>
    )}
  </>
);

/** Muted problems and advice, folded away. */
export function Others({ of: { muted, notices } }: { of: Findings }) {
  const summary = [muted.length > 0 && count(muted.length, "muted problem"), notices.length > 0 && count(notices.length, "notice")].filter(Boolean).join(", ");
  const all = [...muted, ...notices];
  if (!all[0]) return null;
  return <details class="card slim other-problems"><summary>{summary}: {all[0].title}{all.length > 1 && ", …"}</summary><Items of={all} /></details>;
}

export const ProblemCard = ({ title, aside, tone, of, showsLogs }: { title: string; aside?: string; tone?: string; of: ClusterProblem[]; showsLogs?: boolean }) =>
  of.length === 0 ? null : <Card title={title} tone={tone} aside={aside ?? `${of.length}`}><Items of={of} showsLogs={showsLogs} /></Card>;

const Items = ({ of, showsLogs }: { of: ClusterProblem[]; showsLogs?: boolean }) => (
  <LongList class="problems" of={of} first={FIRST} item={(problem, at) => <Problem key={problem.key} of={problem} showsLog={showsLogs && at < FIRST} />} />
);

function Unavailable() {
  const { list, error } = problemResponse.value;
  return (
    <div class="notice" role="status">
      <Icon name="warn" />
      <p><strong>Cannot check for problems{list && ` since ${clock(list.checkedAt)}`}.</strong> {error && summarize(error)}</p>
    </div>
  );
}
