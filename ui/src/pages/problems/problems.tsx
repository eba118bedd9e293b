// The whole problem list, with what was not checked and what is muted.
import { problemResponse, problems } from "../../api/problems.ts";
import type { ClusterProblem, ProblemMute } from "../../api/types.ts";
import { Table } from "../../kit/table.tsx";
import { clock } from "../../lib/format.ts";
import type { Findings } from "../../lib/problems.ts";
import { Card, Cli, Empty, Heading } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { AllWell, Attention, ProblemCard } from "./cards.tsx";
import { UnmuteButton } from "./mute.tsx";

export function ProblemsPage() {
  const { list } = problemResponse.value;
  const text = parameter("filter").trim().toLowerCase();
  const found = matching(problems.value.whole, text);
  const listed = new Set(list?.problems.flatMap((cause) => [cause, ...cause.effects].map((problem) => problem.key)));
  const unused = list?.mutes.filter((mute) => !listed.has(keyOf(mute)) && keyOf(mute).includes(text)) ?? [];
  const isEmpty = [found.attention, found.notChecked, found.pending, found.notices, found.muted, unused].every((section) => section.length === 0);
  const passed = Object.entries(list?.passed ?? {});
  return (
    <>
      <Heading title="Problems" aside={list && `checked at ${clock(list.checkedAt)}`}>
        <label>Filter <input type="search" data-filter size={18} value={parameter("filter")} placeholder="App, node or code" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>
      </Heading>
      {text && list ? isEmpty && <Empty>No problem matches the filter.</Empty> : <AllWell of={found} />}
      <Attention of={found} showsLogs />
      <ProblemCard title="Pending" aside="these become problems if they last" of={found.pending} />
      <ProblemCard title="Notices" of={found.notices} />
      <ProblemCard title="Muted" of={found.muted} />
      {unused.length > 0 && <UnusedMutes of={unused} />}
      {!text && found.freshness === "current" && passed.length > 0 && (
        <Card title="Passed checks">
          <dl class="kv">{passed.map(([check, summary]) => [<dt key={check}>{check}</dt>, <dd key={`${check}.`}>{summary}</dd>])}</dl>
        </Card>
      )}
      <Cli line="ekiden problem list" />
    </>
  );
}

const keyOf = ({ code, subject }: ProblemMute): string => `${code}:${subject}`;

function matching(found: Findings, text: string): Findings {
  const has = (...words: string[]): boolean => words.join(" ").toLowerCase().includes(text);
  const matches = (problem: ClusterProblem): boolean => has(problem.key, problem.title, problem.severity, problem.message, ...problem.apps) || problem.effects.some(matches);
  return {
    ...found,
    attention: found.attention.filter(matches),
    pending: found.pending.filter(matches),
    notices: found.notices.filter(matches),
    muted: found.muted.filter(matches),
    notChecked: found.notChecked.filter((entry) => has(entry.check, entry.subject.id, entry.reason, ...entry.codes)),
  };
}

const UnusedMutes = ({ of }: { of: ProblemMute[] }) => (
  <Card title="Other mutes" aside="their problems are not listed now">
    <Table label="Other mutes" rows={of} keyOf={keyOf} columns={[
      { title: "Problem", cell: (mute) => <code>{mute.code}</code> },
      { title: "Subject", cell: (mute) => <code>{mute.subject}</code> },
      { title: "Until", cell: (mute) => clock(mute.until) },
      { title: "Reason", class: "url", cell: (mute) => <>{mute.reason}{mute.by && <div class="hint">by {mute.by}</div>}</> },
      { title: "", cell: (mute) => <UnmuteButton of={mute} /> },
    ]} />
  </Card>
);
