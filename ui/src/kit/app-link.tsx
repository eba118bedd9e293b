// Names an app or a pod.
import { ids } from "../api/store.ts";
import { appHref } from "../shell/router.ts";

/** Links to the app's page. Pods and deleted apps have none. */
export const AppLink = ({ id }: { id: string }) => (ids.value.includes(id) ? <a href={appHref(id)}>{id}</a> : <span>{id}</span>);
