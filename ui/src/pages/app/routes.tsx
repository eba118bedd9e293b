// An app's public URLs with their traffic.
import { useResource } from "../../api/resource.ts";
import type { App } from "../../api/store.ts";
import type { CertificateList, RouteList } from "../../api/types.ts";
import { Message } from "../../parts/actions.tsx";
import { Card, Icon } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { Renew, RouteTable, certificateNote } from "../routes/parts.tsx";

export function AppRoutes({ app: { id } }: { app: App }) {
  const query = new URLSearchParams({ app: id });
  const { value, error } = useResource<RouteList>(`/v3/routes?${query}`);
  const routes = value?.routes.filter((it) => it.app === id) ?? [];
  const certificates = useResource<CertificateList>(routes.length > 0 ? `/v3/certificates?${query}` : undefined).value?.certificates ?? [];
  if (error && error.status >= 500) return <Card title="URLs"><p class="wrong">Cannot list the routes: {error.message}</p></Card>;
  if (routes.length === 0) return null;
  return (
    <Card title="URLs" aside="traffic of the last minute" actions={<a href={href("/routes", { filter: id })}>Certificates</a>}>
      {certificates.filter((it) => it.status === "pending").map((it) => (
        <div key={`${it.name} ${it.secret}`} class="notice">
          <Icon name="warn" />
          <p><strong>The certificate of {it.name} is {it.status}.</strong> <Message text={certificateNote(it)} /></p>
          <Renew of={it} />
        </div>
      ))}
      <RouteTable routes={routes} showsApp={false} />
    </Card>
  );
}
