// The links between the access control pages.
import { may, mayEverywhere } from "../../api/session.ts";
import { PageTabs } from "../../kit/tabs.tsx";

export const AccessTabs = ({ current }: { current: string }) => (
  <PageTabs label="Access pages" current={current} pages={[
    ...(may("admin") ? [["Tokens", "/tokens"] as const] : []),
    ["Policies", "/policies"],
    ...(mayEverywhere("admin") ? [["Audit log", "/audit"] as const] : []),
  ]} />
);
