// The groups' spending against their budgets.
import type { BudgetReport } from "../../api/types.ts";
import { Table } from "../../kit/table.tsx";
import { Bar, Card, Chip } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";
import { money } from "../../parts/money.ts";

const STATUSES: Record<string, [Tone, string]> = {
  ok: ["ok", "Within budget"],
  warning: ["warn", "80 % spent"],
  forecast: ["warn", "Will exceed"],
  exceeded: ["bad", "Exceeded"],
};

export const Budgets = ({ all }: { all: BudgetReport[] }) => (
  <Card title="Budgets" aside="this calendar month" actions={<a href={href("/policies")}>Policies</a>}>
    <Table label="Budgets by group" rows={all} keyOf={(it) => it.group} columns={[
      { title: "Group", cell: (it) => <a href={href("/cost", { group: it.group })}>{it.group === "/" ? "All apps" : it.group}</a> },
      { title: "Status", cell: (it) => <Status of={it.status} /> },
      { title: "Spent", cell: (it) => <Spent of={it} /> },
      { title: "Month-end forecast", class: "num", cell: (it) => money(it.forecast) },
      { title: "Enforced", cell: (it) => (it.enforced ? "yes" : "no") },
    ]} />
  </Card>
);

function Status({ of }: { of: string }) {
  const [tone, text] = STATUSES[of] ?? ["warn", "Prices missing"];
  return <Chip tone={tone}>{text}</Chip>;
}

function Spent({ of: { spent, budget } }: { of: BudgetReport }) {
  const text = `${money(spent)} of ${money(budget)}`;
  return <><span class="nowrap">{text}</span><Bar used={spent} of={budget} label={text} /></>;
}
