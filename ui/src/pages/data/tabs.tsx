// The links between the storage pages.
import { PageTabs } from "../../kit/tabs.tsx";

export const StorageTabs = ({ current }: { current: string }) => <PageTabs label="Storage pages" current={current} pages={[["Persistent volumes", "/volumes"], ["Snapshots", "/data"], ["Backups", "/backups"]]} />;
